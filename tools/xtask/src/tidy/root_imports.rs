//! Inside a library a name is imported from the module that defines it, not through the re-exports of `lib.rs`.
//! Otherwise every file depends on `lib.rs`, and the imports no longer show which parts depend on each other.

use super::Finding;
use super::imports::imports;
use super::tree::Tree;

pub(super) fn findings(tree: &Tree) -> Vec<Finding> {
    let message = "imports a name through lib.rs: import it from the module that defines it";
    imports(tree)
        .into_iter()
        .filter(|(_, sources)| sources.iter().any(|source| source.ends_with("/lib.rs")))
        .map(|(path, _)| Finding::new(path, None, message))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_import_of_a_re_export_of_the_root_is_found() {
        let violations = |text: &str| {
            let files = [("store/src/lib.rs", ""), ("store/src/view.rs", ""), ("store/src/a.rs", text)];
            findings(&Tree::of(&files)).len()
        };
        assert_eq!(violations("use crate::View;"), 1);
        assert_eq!(violations("use super::{view::View, Store};"), 1);
        assert_eq!(violations("use crate::view::View;"), 0);
        assert_eq!(violations("use crate::{view,};"), 0);
    }
}
