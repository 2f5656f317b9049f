//! `cargo xtask trials`: the long tests, which `cargo test` ignores.

use crate::step;

/// A test with this attribute is a trial, in whichever test program it is.
const MARK: &str = "#[ignore = \"`cargo xtask trials` runs it\"]";

/// Runs the trials whose names contain one of `words`, or all of them, with the build of `cargo test --workspace`.
pub(crate) fn run(words: &[&str]) -> Result<(), String> {
    let found = step::git(&step::root(), &["grep", "--untracked", "-hF", "-A1", MARK, "--", "*.rs"])?;
    let mut names = names(&found)?;
    names.retain(|name| words.is_empty() || words.iter().any(|word| name.contains(word)));
    if names.is_empty() {
        return Err(format!("no trial has {} in its name", words.join(" or ")));
    }
    step::run(
        step::cargo(&["test", "--workspace", "--tests", "--no-fail-fast", "--", "--ignored"]).args(names),
    )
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
    fn a_trial_is_found_by_its_mark_and_never_silently_left_out() {
        let source = format!("{MARK}\nfn first() {{\n--\n    {MARK}\n    async fn second() -> Outcome {{\n");
        assert_eq!(names(&source).unwrap(), ["first", "second"]);
        assert!(names(&format!("{MARK}\n#[test]\n")).unwrap_err().contains("directly above"));
    }
}
