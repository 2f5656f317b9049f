//! `cargo xtask check`: all checks, the fastest first.

use std::time::Instant;

use crate::{links, step, tidy};

/// One check: its name and its function.
type Check = (&'static str, fn() -> Result<(), String>);

const CHECKS: &[Check] = &[
    ("tidy", tidy::run),
    ("format", format),
    ("dependencies", dependencies),
    ("lints", lints),
    ("documentation", documentation),
];

/// The slow checks of `benches/compare`, a workspace of its own: its dependencies take minutes to build. Its
/// format and dependencies are always checked.
const COMPARISON: &[Check] =
    &[("lints of the comparison", compare_lints), ("tests of the comparison", compare_tests)];

/// The manifest of `benches/compare`.
pub(crate) const COMPARE: &str = "benches/compare/Cargo.toml";

/// Runs every check even when one has failed, so that one run reports all problems.
pub(crate) fn run(arguments: &[&str]) -> Result<(), String> {
    let more = match arguments {
        [] => &[][..],
        ["--compare"] => COMPARISON,
        other => return Err(format!("check takes --compare or nothing, not {}", other.join(" "))),
    };
    let mut failed = Vec::new();
    for (name, check) in CHECKS.iter().chain(more) {
        let started = Instant::now();
        eprintln!("== {name}");
        if !step::report(name, started, check()) {
            failed.push(*name);
        }
    }
    if failed.is_empty() { Ok(()) } else { Err(format!("failed: {}", failed.join(", "))) }
}

fn format() -> Result<(), String> {
    step::run(&mut step::cargo(&["fmt", "--all", "--", "--check"]))
        .and_then(|()| {
            step::run(&mut step::cargo(&["fmt", "--all", "--manifest-path", COMPARE, "--", "--check"]))
        })
        .map_err(|problem| format!("{problem}; `cargo xtask fix` formats"))
}

/// Licences, duplicate versions and sources. Advisories are left out: they change independently of this
/// repository, and a check must give the same result for the same commit.
fn dependencies() -> Result<(), String> {
    let check = ["check", "--hide-inclusion-graph", "licenses", "bans", "sources"];
    // It finds `deny.toml` in the folders above the manifest.
    let compare = ["deny", "--manifest-path", COMPARE];
    step::run(step::cargo(&["deny"]).args(check))
        .and_then(|()| step::run(step::cargo(&compare).args(check)))
        .map_err(|problem| {
            format!("{problem}; if cargo-deny is missing: `cargo install cargo-deny --locked`")
        })
}

fn lints() -> Result<(), String> {
    // The workspace as a whole has the features that the tests need; the released programs are compiled without them.
    let mut released =
        step::cargo(&["clippy", "--locked", "--package=store-admin", "--package=tabularaft-broker"]);
    step::run(released.args(["--", "-D", "warnings"])).and_then(|()| clippy(&[]))
}

fn clippy(of: &[&str]) -> Result<(), String> {
    let mut command = step::cargo(&["clippy", "--locked", "--workspace", "--all-targets"]);
    step::run(command.args(of).args(["--", "-D", "warnings"]))
}

fn compare_lints() -> Result<(), String> {
    clippy(&["--manifest-path", COMPARE])
}

fn compare_tests() -> Result<(), String> {
    step::run(&mut step::cargo(&["test", "--locked", "--workspace", "--manifest-path", COMPARE]))
}

fn documentation() -> Result<(), String> {
    let mut command = step::cargo(&["doc", "--locked", "--workspace", "--no-deps"]);
    step::run(command.env("RUSTDOCFLAGS", "-D warnings"))?;
    // Rustdoc checks that a linked module exists, but no anchor.
    links::check(&[step::target_folder().join("doc/tabularaft/guide")])
}
