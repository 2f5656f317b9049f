//! Our crates depend on each other in one exact version. They share hidden API that changes between patch releases,
//! so a program that got `tabularaft` 0.1.4 with `tabularaft-http` 0.1.3 might not compile.

use toml::{Table, Value};

use super::Finding;
use super::tree::Tree;

pub(super) fn findings(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for file in tree.files().filter(|file| file.path.rsplit('/').next() == Some("Cargo.toml")) {
        let manifest: Table = file.text.parse().unwrap_or_default();
        for name in loose_dependencies(&manifest) {
            let message = format!("`{name}` is one of our crates: pin it with `version = \"=X.Y.Z\"`");
            findings.push(Finding::new(&file.path, None, message));
        }
    }
    findings
}

/// The dependencies, in any section, that have a path and accept several versions. Cargo itself refuses a version
/// that differs from the crate's, and refuses to package a dependency without a version.
fn loose_dependencies(section: &Table) -> Vec<&str> {
    let mut loose = Vec::new();
    for (name, value) in section {
        let Some(table) = value.as_table() else { continue };
        let version = table.get("version").and_then(Value::as_str);
        if table.contains_key("path") && version.is_some_and(|version| !is_exact(version)) {
            loose.push(name.as_str());
        }
        loose.extend(loose_dependencies(table));
    }
    loose
}

/// `=0.1` still accepts each patch release.
fn is_exact(version: &str) -> bool {
    version.starts_with('=') && version.split('.').count() >= 3
}

#[cfg(test)]
mod tests {
    use super::*;

    fn violations(manifest: &str) -> usize {
        findings(&Tree::of(&[("a/Cargo.toml", manifest)])).len()
    }

    #[test]
    fn one_of_our_crates_in_a_range_of_versions_is_found() {
        assert_eq!(violations("[workspace.dependencies]\nb = { path = 'b', version = '0.1.3' }"), 1);
        assert_eq!(violations("[dependencies]\nb = { path = '../b', version = '=0.1' }"), 1);
    }

    #[test]
    fn a_pinned_crate_an_unpublished_crate_and_the_crates_of_others_are_fine() {
        let manifest =
            "[dependencies]\nb = { path = 'b', version = '=0.1.3' }\nc.path = 'c'\nd.version = '1'";
        assert_eq!(violations(manifest), 0);
    }
}
