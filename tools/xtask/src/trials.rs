//! `cargo xtask sim`, `chaos`, `form`, `soak` and `services`: seeds of simulated clusters and faults on real ones,
//! optimised, since a run is mostly computing, and with overflow checks and assertions.
//! And `cargo xtask trials`: the long tests, which `cargo test` ignores.

use crate::{files, step};

/// A test with this attribute is a trial, in whichever test program it is.
const MARK: &str = "#[ignore = \"`cargo xtask trials` runs it\"]";

/// Passes the arguments on to a command of the program `trial`, which documents them.
pub(crate) fn run(command: &str, words: &[&str]) -> Result<(), String> {
    let run =
        ["run", "--quiet", "--profile", "simulation", "--package", "tabularaft-tests", "--bin", "trial"];
    step::run(step::cargo(&run).args(["--", command]).args(words))
}

/// The broker's trial is a program of its own, because each node of a program gets the tables of all linked modules.
pub(crate) fn simulate(words: &[&str]) -> Result<(), String> {
    if !words.contains(&"--trial=broker") && !words.windows(2).any(|pair| pair == ["--trial", "broker"]) {
        return run("sim", words);
    }

    let run = ["run", "--quiet", "--profile", "simulation", "--package", "tabularaft-broker-sim", "--"];
    step::run(step::cargo(&run).args(words))
}

/// The command `form` starts `store-admin-under-test`, which `cargo run` would not build.
pub(crate) fn form(words: &[&str]) -> Result<(), String> {
    let build = ["build", "--quiet", "--profile", "simulation", "--package", "tabularaft-tests"];
    step::run(step::cargo(&build).args(["--bin", "store-admin-under-test", "--bin", "trial"]))?;
    run("form", words)
}

/// Runs the trials whose names contain one of `words`, or all of them, with the build of `cargo test --workspace`.
pub(crate) fn long_tests(words: &[&str]) -> Result<(), String> {
    let found = step::git(&step::root(), &["grep", "--untracked", "-hF", "-A1", MARK, "--", "*.rs"])?;
    let names = select(names(&found)?, words)?;

    // The tutorial's trial compiles a program against the libraries that the messages of the build name.
    let tests = ["test", "--workspace", "--tests"];
    let mut build = step::cargo(&tests);
    let messages = step::output(build.args(["--no-run", "--message-format=json-render-diagnostics"]))?;
    let messages_file = step::target_folder().join("build-messages.json");
    files::write(&messages_file, messages)?;

    let mut cargo = step::cargo(&tests);
    cargo.env("TABULARAFT_BUILD_MESSAGES", messages_file);
    step::run(cargo.args(["--no-fail-fast", "--", "--ignored"]).args(names))
}

/// Each word must find a trial, so that a renamed trial does not drop out of CI.
fn select<'a>(mut names: Vec<&'a str>, words: &[&str]) -> Result<Vec<&'a str>, String> {
    if let Some(word) = words.iter().find(|word| !names.iter().any(|name| name.contains(**word))) {
        return Err(format!("no trial has {word} in its name"));
    }

    names.retain(|name| words.is_empty() || words.iter().any(|word| name.contains(word)));
    Ok(names)
}

/// The names of the functions that follow the mark.
fn names(source: &str) -> Result<Vec<&str>, String> {
    let lines = source.split(MARK).skip(1).map(|rest| rest.lines().nth(1).unwrap_or_default());
    lines
        .map(|line| {
            let name = line.split_once("fn ").and_then(|(_, rest)| rest.split_once('('));
            name.map(|(name, _)| name)
                .ok_or_else(|| format!("{MARK} must stand directly above a function: {line}"))
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_word_must_select_a_trial() {
        assert_eq!(select(vec!["first", "second"], &["sec"]).unwrap(), ["second"]);
        assert!(select(vec!["first", "second"], &["sec", "third"]).unwrap_err().contains("third"));
    }

    #[test]
    fn a_trial_is_found_by_its_mark_and_never_silently_left_out() {
        let source = format!("{MARK}\nfn first() {{\n--\n    {MARK}\n    async fn second() -> Outcome {{\n");
        assert_eq!(names(&source).unwrap(), ["first", "second"]);
        assert!(names(&format!("{MARK}\n#[test]\n")).unwrap_err().contains("directly above"));
    }
}
