//! At most 8 files stand directly in the `src` of a crate, `lib.rs` included. The others belong to a concept, and
//! a concept has a folder.

use std::collections::BTreeMap;

use super::Finding;
use super::tree::Tree;

const FILES_MAX: usize = 8;

pub(super) fn findings(tree: &Tree) -> Vec<Finding> {
    let mut files = BTreeMap::<&str, usize>::new();
    for (folder, _) in tree.rust().filter_map(|file| file.path.rsplit_once('/')) {
        *files.entry(folder).or_default() += 1;
    }
    files.retain(|folder, count| folder.ends_with("/src") && *count > FILES_MAX);
    let message = |count| format!("{count} files outside of folders, at most {FILES_MAX}: move some");
    files.into_iter().map(|(folder, count)| Finding::new(folder, None, message(count))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_ninth_loose_file_is_one_too_many() {
        let violations = |folder: &str, count: usize| {
            let paths: Vec<String> = (0..count).map(|number| format!("{folder}/f{number}.rs")).collect();
            let files: Vec<_> = paths.iter().map(|path| (path.as_str(), "")).collect();
            findings(&Tree::of(&files)).len()
        };
        assert_eq!(violations("store/src", 9), 1);
        assert_eq!(violations("tools/xtask/src", 9), 1);
        assert_eq!(violations("store/src", 8), 0);
        assert_eq!(violations("store/src/log", 9), 0);
    }
}
