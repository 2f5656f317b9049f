//! At most 8 files stand directly in the `src` of a library, `lib.rs` included. The others belong to a concept, and
//! a concept has a folder.

use super::Finding;
use super::tree::{LIBRARIES, Tree};

const FILES_MAX: usize = 8;

pub(super) fn findings(tree: &Tree) -> Vec<Finding> {
    let of_library = |library: &str| {
        let folders = tree.rust().filter_map(|file| file.path.rsplit_once('/'));
        let loose = folders.filter(|(folder, _)| *folder == library).count();
        let message = format!("{loose} files outside of folders, at most {FILES_MAX}: move some");
        (loose > FILES_MAX).then(|| Finding::new(library, None, message))
    };
    LIBRARIES.into_iter().filter_map(of_library).collect()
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
        assert_eq!(violations("store/src", 8), 0);
        assert_eq!(violations("store/src/log", 9), 0);
    }
}
