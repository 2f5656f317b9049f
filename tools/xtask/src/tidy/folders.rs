//! `docs/where-is-what.md` has one line for each folder of the libraries, with the first paragraph of its `mod.rs`.

use super::Finding;
use super::tree::{LIBRARIES, Tree};

const PAGE: &str = "docs/where-is-what.md";

pub(super) fn findings(tree: &Tree) -> Vec<Finding> {
    let page = tree.get(PAGE).map_or("", |file| file.text.as_str());
    let mut rows: Vec<&str> = page.lines().filter(|line| line.starts_with("| `")).collect();
    let mut findings = Vec::new();
    for file in tree.rust().filter(|file| LIBRARIES.iter().any(|library| file.path.starts_with(library))) {
        let Some(folder) = file.path.strip_suffix("/mod.rs").filter(|folder| !folder.ends_with("/tests"))
        else {
            continue;
        };
        let row = format!("| `{folder}/` | {} |", first_paragraph(&file.text));
        match rows.iter().position(|known| *known == row) {
            Some(at) => drop(rows.remove(at)),
            None => findings.push(Finding::new(&file.path, 1, format!("{PAGE} lacks this line: {row}"))),
        }
    }
    findings
        .extend(rows.iter().map(|row| Finding::new(PAGE, None, format!("no folder has this line: {row}"))));
    findings
}

/// The first paragraph of the module's documentation, on one line.
fn first_paragraph(text: &str) -> String {
    let lines = text.lines().map_while(|line| line.strip_prefix("//! "));
    lines.collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_without_its_line_and_a_line_without_its_folder_are_found() {
        let page = "| `store/src/a/` | What a is. |\n| `store/src/gone/` | What it was. |\n";
        let tree = Tree::of(&[
            (PAGE, page),
            ("store/src/a/mod.rs", "//! What a\n//! is.\n//!\n//! More of it.\n"),
            ("store/src/b/mod.rs", "//! What b is.\n"),
        ]);
        let paths: Vec<String> = findings(&tree).into_iter().map(|finding| finding.path).collect();
        assert_eq!(paths, ["store/src/b/mod.rs", PAGE]);
    }
}
