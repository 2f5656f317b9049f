//! Each page is in the lists through which readers find it: the book's table of contents, the list of decisions, and
//! the module that runs the programs of the guide.

use super::Finding;
use super::tree::{SourceFile, Tree};
use crate::markdown::linked_paths;

/// A folder, and the page that must link to each page below the folder.
const LISTS: [(&str, &str); 2] =
    [("docs/", "docs/SUMMARY.md"), ("docs/decisions/", "docs/decisions/README.md")];
const GUIDE: &str = "docs/guide/";
const GUIDE_MODULE: &str = "cluster/src/guide.rs";

pub(super) fn findings(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (folder, list) in LISTS {
        let listed = linked_paths(list, text_of(tree, list));
        for page in pages(tree, folder).filter(|page| page.path != list && !listed.contains(&page.path)) {
            findings.push(Finding::new(&page.path, None, format!("add a link to this page to {list}")));
        }
    }

    for page in pages(tree, GUIDE) {
        let name = page.path.trim_start_matches(GUIDE);
        if !text_of(tree, GUIDE_MODULE).contains(&format!("\"{name}\"")) {
            findings.push(Finding::new(&page.path, None, format!("add this chapter to {GUIDE_MODULE}")));
        }
    }
    findings
}

fn pages<'a>(tree: &'a Tree, folder: &'a str) -> impl Iterator<Item = &'a SourceFile> {
    tree.files().filter(move |file| file.path.starts_with(folder) && file.path.ends_with(".md"))
}

fn text_of<'a>(tree: &'a Tree, path: &str) -> &'a str {
    tree.get(path).map_or("", |file| &file.text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_is_found_for_each_list_that_lacks_it() {
        let summary = "[a](guide/a.md) [b](guide/b.md) [d](decisions/README.md) [1](decisions/1.md)";
        let tree = Tree::of(&[
            ("docs/SUMMARY.md", summary),
            ("docs/decisions/README.md", ""),
            ("docs/decisions/1.md", ""),
            ("docs/guide/a.md", ""),
            ("docs/guide/b.md", ""),
            ("docs/c.md", ""),
            (GUIDE_MODULE, "chapter!(a, \"a.md\");"),
        ]);
        let paths: Vec<String> = findings(&tree).into_iter().map(|finding| finding.path).collect();
        assert_eq!(paths, ["docs/c.md", "docs/decisions/1.md", "docs/guide/b.md"]);
    }
}
