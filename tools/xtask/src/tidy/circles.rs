//! Files that import from each other in a cycle can only be understood together. A cycle of two files in one
//! folder is allowed; larger cycles, and cycles across folders, are not.

use std::collections::{BTreeMap, BTreeSet};

use super::Finding;
use super::imports::{Imports, imports};
use super::tree::Tree;

pub(super) fn findings(tree: &Tree) -> Vec<Finding> {
    let finding = |(from, to): (&str, &str)| {
        let message =
            format!("the import from {to} closes a circle of files: move what both need below them");
        Finding::new(from, None, message)
    };
    in_circles(&imports(tree)).into_iter().map(finding).collect()
}

/// The folders, each with those from which its files import.
pub(super) fn folders(tree: &Tree) -> String {
    let mut graph: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for (from, to) in imports(tree) {
        let others = to.into_iter().map(folder).filter(|other| *other != folder(from));
        graph.entry(folder(from)).or_default().extend(others);
    }
    let line = |(folder, others): (&str, BTreeSet<&str>)| {
        format!("{folder} -> {}\n", others.into_iter().collect::<Vec<_>>().join(", "))
    };
    graph.into_iter().map(line).collect()
}

fn folder(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |(folder, _)| folder)
}

/// The imports between files that reach each other, except in pairs of one folder.
fn in_circles<'t>(imports: &Imports<'t>) -> Vec<(&'t str, &'t str)> {
    let reached: BTreeMap<&str, BTreeSet<&str>> =
        imports.keys().map(|file| (*file, reached_from(file, imports))).collect();
    let reaches = |from: &str, to: &str| reached.get(from).is_some_and(|files| files.contains(to));
    let is_pair = |one: &str, other: &str| {
        let circle = imports.keys().filter(|file| reaches(one, file) && reaches(file, one)).count();
        circle == 2 && folder(one) == folder(other)
    };
    let all = imports.iter().flat_map(|(from, to)| to.iter().map(|to| (*from, *to)));
    all.filter(|(from, to)| reaches(to, from) && !is_pair(from, to)).collect()
}

fn reached_from<'t>(file: &'t str, imports: &Imports<'t>) -> BTreeSet<&'t str> {
    let mut reached = BTreeSet::new();
    let mut open: Vec<&str> = vec![file];
    while let Some(next) = open.pop() {
        let new = imports.get(next).into_iter().flatten().filter(|other| reached.insert(**other));
        open.extend(new);
    }
    reached
}

#[cfg(test)]
mod tests {
    use super::*;

    const CIRCLE: [(&str, &str); 2] =
        [("store/src/a/x.rs", "use crate::b::y;\n"), ("store/src/b/y.rs", "use crate::a::x::X;\n")];
    // Modules are found through the files of their folders.
    const FOLDERS: [(&str, &str); 2] = [("store/src/a/mod.rs", ""), ("store/src/b/mod.rs", "")];

    fn violations(files: &[(&str, &str)]) -> Vec<String> {
        let files = [files, &FOLDERS].concat();
        findings(&Tree::of(&files)).into_iter().map(|finding| finding.path).collect()
    }

    #[test]
    fn a_circle_over_two_folders_and_one_of_three_files_are_found() {
        assert_eq!(violations(&CIRCLE), ["store/src/a/x.rs", "store/src/b/y.rs"]);
        let three = [
            ("store/src/a/x.rs", "use super::y;\n"),
            ("store/src/a/y.rs", "use super::z;\n"),
            ("store/src/a/z.rs", "use super::x;\n"),
        ];
        assert_eq!(violations(&three).len(), 3);
        assert_eq!(
            violations(&[three[0], ("store/src/a/y.rs", "use super::x;\n")]).len(),
            0,
            "a pair of one folder"
        );
    }

    #[test]
    fn the_graph_of_folders_has_a_line_for_each() {
        let tree = Tree::of(&[FOLDERS[0], FOLDERS[1], CIRCLE[0], ("store/src/b/y.rs", "")]);
        assert_eq!(folders(&tree), "store/src/a -> store/src/b\nstore/src/b -> \n");
    }
}
