//! The engine logs through `base/logging.rs`. A plain macro of tracing would log under the name of the engine's crate, which
//! users' filters, such as `tabularaft::engine::raft=debug`, do not name.

use super::Finding;
use super::code::{code_of, names};
use super::tree::Tree;

const LEVELS: [&str; 5] = ["trace", "debug", "info", "warn", "error"];

pub(super) fn findings(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for file in tree.rust().filter(|file| file.path.starts_with("cluster/engine/src/")) {
        for (line, _) in file.numbered().filter(|(_, text)| logs_without_target(code_of(text))) {
            findings.push(Finding::new(&file.path, line, "log with a macro of `base::logging`"));
        }
    }
    findings
}

fn logs_without_target(code: &str) -> bool {
    let logs = LEVELS
        .iter()
        .any(|level| names(code, &format!("{level}!(")) || names(code, &format!("{level}_span!(")));
    logs && !code.contains("logging::") && !code.contains("target: ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plain_macro_of_tracing_is_found_in_the_engine_alone() {
        let text =
            "tracing::warn!(a);\nlogging::warn!(a);\ndebug_span!(a);\nimpl_debug!(A);\ninfo!(target: T, a);";
        let tree = Tree::of(&[("cluster/engine/src/a.rs", text), ("cluster/src/a.rs", text)]);

        let lines: Vec<_> = findings(&tree).into_iter().map(|finding| finding.line).collect();
        assert_eq!(lines, [Some(1), Some(3)]);
    }
}
