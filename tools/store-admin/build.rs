//! Finds the commit for `--version`. A build outside of git, as in a container, takes it from `TABULARAFT_COMMIT`.

use std::process::Command;

/// The script runs again only when these change, so a new commit alone rebuilds nothing.
const SOURCES: [&str; 8] = [
    "src",
    "../http/src",
    "../../cluster/src",
    "../../cluster/discovery/src",
    "../../cluster/engine/src",
    "../../cluster/shards/src",
    "../../store/src",
    "../../schema/src",
];

fn main() {
    println!("cargo::rerun-if-env-changed=TABULARAFT_COMMIT");
    for folder in SOURCES.into_iter().filter(|folder| std::fs::metadata(folder).is_ok()) {
        println!("cargo::rerun-if-changed={folder}");
    }
    let given = std::env::var("TABULARAFT_COMMIT").ok().filter(|commit| !commit.is_empty());
    println!(
        "cargo::rustc-env=BUILT_FROM={}",
        given.or_else(from_git).as_deref().unwrap_or("unknown commit")
    );
}

fn from_git() -> Option<String> {
    let git = |arguments: &[&str]| {
        let output = Command::new("git").arg("--no-optional-locks").args(arguments).output().ok()?;
        output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
    };
    // A copy of this package may be inside of another project's repository.
    git(&["rev-parse", "--show-prefix"]).filter(|prefix| prefix == "tools/store-admin/")?;
    let is_modified = !git(&["status", "--porcelain", "--untracked-files=no"])?.is_empty();
    Some(git(&["rev-parse", "--short=12", "HEAD"])? + if is_modified { ", modified" } else { "" })
}
