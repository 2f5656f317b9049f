//! Which file of a library imports from which other one, read from its paths `crate::…`, `super::…` and `self::…`.
//! A name that a `mod.rs` exports again leads to the file that defines it.

use std::collections::{BTreeMap, BTreeSet};

use super::code::code_of;
use super::tree::{LIBRARIES, SourceFile, Tree};

/// The files from which each file imports. Tests are left out.
pub(super) type Imports<'t> = BTreeMap<&'t str, BTreeSet<&'t str>>;

pub(super) fn imports(tree: &Tree) -> Imports<'_> {
    let is_test = |path: &str| path.contains("/tests/") || path.ends_with("tests.rs");
    let library = |file: &SourceFile| LIBRARIES.into_iter().find(|library| file.path.starts_with(library));
    let files = || tree.rust().filter(|file| !is_test(&file.path));
    // Files by the path of their module: `cluster/src/node` for `cluster/src/node/mod.rs`.
    let mut modules: BTreeMap<String, &str> = files()
        .filter(|file| library(file).is_some())
        .map(|file| (module(&file.path).to_owned(), &*file.path))
        .collect();
    for file in files().filter(|file| file.path.ends_with("/mod.rs")) {
        let folder = module(&file.path);
        for path in paths(file) {
            let defining = resolve(&format!("self::{path}"), folder, "", &modules);
            if let (Some(defining), Some(name)) = (defining, path.rsplit([':', ' ']).next()) {
                modules.entry(format!("{folder}/{name}")).or_insert(defining);
            }
        }
    }
    let of = |file| library(file).map(|library| (file.path.as_str(), of_file(file, library, &modules)));
    files().filter_map(of).collect()
}

fn module(path: &str) -> &str {
    let path = path.strip_suffix(".rs").unwrap_or(path);
    path.strip_suffix("/mod").or_else(|| path.strip_suffix("/lib")).unwrap_or(path)
}

fn of_file<'t>(file: &SourceFile, library: &str, modules: &BTreeMap<String, &'t str>) -> BTreeSet<&'t str> {
    let imported =
        paths(file).into_iter().filter_map(|path| resolve(&path, module(&file.path), library, modules));
    imported.filter(|other| *other != file.path).collect()
}

/// The paths that a file imports, and those in its expressions and types that begin outside of it.
fn paths(file: &SourceFile) -> Vec<String> {
    let code: Vec<&str> = file.text.lines().take_while(|line| *line != "mod tests {").map(code_of).collect();
    let code = code.join(" ");
    let uses =
        code.match_indices("use ").filter_map(|(at, word)| code.get(at + word.len()..)?.split(';').next());
    let mut paths = Vec::new();
    uses.for_each(|tree| expand("", tree, &mut paths));
    let words = code.split(|c: char| !c.is_alphanumeric() && !matches!(c, '_' | ':' | '$'));
    let is_path =
        |word: &&str| (word.starts_with("crate::") || word.starts_with("super::")) && !word.ends_with(':');
    // A path through an imported module: `changes::join`, after `use crate::changes`.
    let through_import = |word: &str| {
        let (first, rest) = word.split_once("::")?;
        let mut imported = paths.iter().map(|path| path.trim_end_matches("::self"));
        let module = imported.find(|path| path.rsplit("::").next() == Some(first))?;
        Some(format!("{module}::{rest}"))
    };
    let indirect: Vec<String> = words.clone().filter_map(through_import).collect();
    paths.extend(indirect);
    paths.extend(words.filter(is_path).map(str::to_owned));
    paths
}

/// The paths of a `use` with braces.
fn expand(before: &str, tree: &str, into: &mut Vec<String>) {
    let Some((prefix, rest)) = tree.split_once('{') else {
        // Nothing follows a trailing comma.
        if !tree.trim().is_empty() {
            into.push(format!("{before}{}", tree.trim()));
        }
        return;
    };
    let (before, inner) = (format!("{before}{}", prefix.trim()), rest.trim_end().trim_end_matches(' '));
    let inner = inner.strip_suffix('}').unwrap_or(inner);
    let (mut depth, mut start) = (0_i32, 0);
    for (at, c) in inner.char_indices().chain([(inner.len(), ',')]) {
        match c {
            '{' => depth += 1,
            '}' => depth -= 1,
            ',' if depth == 0 => {
                expand(&before, inner.get(start..at).unwrap_or_default(), into);
                start = at + 1;
            }
            _ => {}
        }
    }
}

/// The file of the innermost module that a path names.
fn resolve<'t>(
    path: &str,
    from: &str,
    library: &str,
    modules: &BTreeMap<String, &'t str>,
) -> Option<&'t str> {
    let mut words = path.split("::").map(str::trim).peekable();
    let mut at = match *words.peek()? {
        "crate" => library.to_owned(),
        "super" | "self" => from.to_owned(),
        _ => return None,
    };
    let mut found = None;
    for word in words {
        match word {
            "crate" | "self" => {}
            "super" => at = at.rsplit_once('/')?.0.to_owned(),
            _ => at = format!("{at}/{word}"),
        }
        match modules.get(at.as_str()) {
            Some(file) => found = Some(*file),
            None if matches!(word, "crate" | "self" | "super") => {}
            None => break,
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn neither_an_export_of_a_folder_nor_a_path_in_an_expression_hides_an_import() {
        let tree = Tree::of(&[
            ("cluster/src/x.rs", "use crate::a::B;\nfn f() { crate::a::begin(); }\n"),
            ("cluster/src/a/mod.rs", "pub(crate) use b::B;\npub(crate) use c::run as begin;\n"),
            ("cluster/src/a/b.rs", ""),
            ("cluster/src/a/c.rs", ""),
        ]);
        assert_eq!(imports(&tree)["cluster/src/x.rs"], ["cluster/src/a/b.rs", "cluster/src/a/c.rs"].into());
    }

    #[test]
    fn a_path_through_an_imported_folder_is_an_import() {
        let tree = Tree::of(&[
            ("cluster/src/x.rs", "use crate::a::{self};\nfn f() { a::run(); }\n"),
            ("cluster/src/a/mod.rs", "pub(crate) use b::run;\n"),
            ("cluster/src/a/b.rs", ""),
        ]);
        assert!(imports(&tree)["cluster/src/x.rs"].contains("cluster/src/a/b.rs"));
    }

    #[test]
    fn imports_lead_to_the_file_that_defines_the_module() {
        let text = "use super::{c, d::{E, F as G}};\nuse crate::node::shared::Node; // use crate::x\n\
                    use std::fmt;\n\nmod tests {\n    use crate::x;\n";
        let tree = Tree::of(&[
            ("cluster/src/a/b.rs", text),
            ("cluster/src/a/c.rs", ""),
            ("cluster/src/a/d/mod.rs", ""),
            ("cluster/src/node/shared.rs", "use super::super::x::X;\n"),
            ("cluster/src/node/mod.rs", ""),
            ("cluster/src/x.rs", ""),
        ]);
        let imports = imports(&tree);
        let of = |path: &str| imports[path].iter().copied().collect::<Vec<_>>();
        let wanted = ["cluster/src/a/c.rs", "cluster/src/a/d/mod.rs", "cluster/src/node/shared.rs"];
        assert_eq!(of("cluster/src/a/b.rs"), wanted);
        assert_eq!(of("cluster/src/node/shared.rs"), ["cluster/src/x.rs"]);
    }
}
