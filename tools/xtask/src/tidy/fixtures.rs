//! A fixture that was part of a release never changes and is never deleted: it proves that the bytes which that
//! release wrote can still be read. Before the first release tag this rule has nothing to check.

use super::Finding;
use super::tree::Tree;

const FOLDER: &str = "tests/fixtures/";

pub(super) fn findings(tree: &Tree) -> Vec<Finding> {
    let finding = |(path, tag): &(String, String)| {
        Finding::new(
            path,
            None,
            format!("was released in {tag}: restore it, and add a fixture for the new format"),
        )
    };
    tree.changed_since_release.iter().filter(|(path, _)| path.starts_with(FOLDER)).map(finding).collect()
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::super::tree::git;
    use super::*;

    #[test]
    fn from_the_first_release_on_fixtures_may_only_be_added() {
        let root = tempfile::tempdir().unwrap();
        let run = |line: &str| git(root.path(), &line.split(' ').collect::<Vec<_>>()).unwrap();
        let check = || findings(&Tree::of_repository(root.path()).unwrap());
        let folder = root.path().join(FOLDER);
        fs::create_dir_all(&folder).unwrap();
        for name in ["changed", "deleted", "kept", "../other"] {
            fs::write(folder.join(name), b"\0old").unwrap();
        }
        run("init");
        run("add --all");
        run("-c user.name=test -c user.email=test@example.org commit --no-gpg-sign -m first");
        for name in ["changed", "added", "../other"] {
            fs::write(folder.join(name), b"\0new").unwrap();
        }
        fs::remove_file(folder.join("deleted")).unwrap();
        run("add --all");
        run("tag --no-sign experiment");
        assert_eq!(check(), []);

        run("tag --no-sign v0.1.0");
        let paths: Vec<String> = check().into_iter().map(|finding| finding.path).collect();
        assert_eq!(paths, ["tests/fixtures/changed", "tests/fixtures/deleted"]);
    }
}
