//! The house rules that neither the compiler nor Clippy can check, one file for each.
//!
//! A rule gets the whole [`Tree`] and returns its violations. Each has tests in which it rejects a bad sample: a
//! rule that has never failed may not work.
//!
//! # Invariants
//!
//! - Only `cluster/engine/src/raft/` names the Raft library (`raft_adapter.rs`; decision 0001).
//! - Every queue has a limit. Time and randomness come through `cluster/engine/src/base/runtime.rs`, and tasks
//!   through `cluster/engine/src/base/executor.rs`. Clippy checks these rules with `cluster/clippy.toml`.
//! - There is no unsafe code. The lints in the workspace's `Cargo.toml` check this rule.
//! - The links of the book work (`links.rs`), and the published packages are complete (`package.rs`).

mod cancel;
mod circles;
mod cluster_layers;
mod code;
mod contents;
mod fixtures;
mod imports;
mod inheritance;
mod layers;
mod length;
mod log_targets;
mod one_home;
mod pins;
mod raft_adapter;
mod root_imports;
mod tokens;
mod tree;
mod words;

use std::fmt;

use tree::Tree;

use crate::step;

/// One violation of one rule.
#[derive(Debug, PartialEq, Eq)]
struct Finding {
    /// Path from the root of the repository, with `/`.
    path: String,
    /// Counted from 1; `None` when the whole file is meant.
    line: Option<usize>,
    /// What is wrong and what to do instead.
    message: String,
}

impl Finding {
    fn new(path: &str, line: impl Into<Option<usize>>, message: impl Into<String>) -> Self {
        Self { path: path.to_owned(), line: line.into(), message: message.into() }
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.line {
            Some(line) => write!(f, "{}:{line}: {}", self.path, self.message),
            None => write!(f, "{}: {}", self.path, self.message),
        }
    }
}

type Rule = fn(&Tree) -> Vec<Finding>;

const RULES: &[Rule] = &[
    length::findings,
    words::findings,
    layers::findings,
    cluster_layers::findings,
    inheritance::findings,
    pins::findings,
    log_targets::findings,
    raft_adapter::findings,
    cancel::findings,
    circles::findings,
    root_imports::findings,
    contents::findings,
    one_home::findings,
];

/// Applies every rule to the repository.
pub(crate) fn run() -> Result<(), String> {
    let tree = Tree::of_repository(&step::root())?;
    let findings = RULES.iter().flat_map(|rule| rule(&tree));
    report(&findings.chain(fixtures::findings(&step::root())?).collect::<Vec<_>>())
}

fn report(findings: &[Finding]) -> Result<(), String> {
    for finding in findings {
        eprintln!("{finding}");
    }
    match findings.len() {
        0 => Ok(()),
        count => Err(format!("{count} breach(es) of the house rules")),
    }
}

/// Prints which layer of `cluster/src` imports from which, and the same for the folders of the other libraries.
pub(crate) fn print_folders() -> Result<(), String> {
    let tree = Tree::of_repository(&step::root())?;
    circles::folders(&tree)
        .lines()
        .filter(|line| !line.starts_with("cluster/src"))
        .for_each(|line| println!("{line}"));
    print!("{}", cluster_layers::overview(&tree));
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_finding_reads_like_a_compiler_message() {
        assert_eq!(Finding::new("a/b.rs", 3, "is wrong").to_string(), "a/b.rs:3: is wrong");
        assert_eq!(Finding::new("a/b.rs", None, "is wrong").to_string(), "a/b.rs: is wrong");
    }
}
