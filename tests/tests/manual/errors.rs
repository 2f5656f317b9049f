//! `docs/reference/errors.md` has a section for each public error enum, and names each of its variants once.

use std::fs;
use std::path::{Path, PathBuf};

/// Users meet these only inside another error, whose row covers them.
const NESTED: &[&str] = &["ConnectError", "TransportError"];

/// The name of an enum, and its variants in alphabetical order.
type Variants = (String, Vec<String>);

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

fn identifier(text: &str) -> String {
    text.chars().take_while(char::is_ascii_alphanumeric).collect()
}

/// The public enums of a file. It relies on rustfmt, which indents a variant by four spaces.
fn enums_of(source: &str) -> Vec<Variants> {
    let parse = |definition: &str| {
        let body = definition.lines().take_while(|line| *line != "}");
        let mut variants: Vec<String> = body
            .filter_map(|line| line.strip_prefix("    "))
            .filter(|line| line.starts_with(|c: char| c.is_ascii_uppercase()))
            .map(identifier)
            .collect();
        variants.sort();
        (identifier(definition), variants)
    };
    source.split("\npub enum ").skip(1).map(parse).collect()
}

fn enums_below(folder: &Path) -> Vec<Variants> {
    let mut enums = Vec::new();
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            enums.extend(enums_below(&path));
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            enums.extend(enums_of(&fs::read_to_string(&path).unwrap()));
        }
    }
    enums
}

/// A section has an enum's name as its heading, and the first cell of each row names variants.
fn documented() -> Vec<Variants> {
    let page = fs::read_to_string(root().join("docs/reference/errors.md")).unwrap();
    let parse = |section: &str| {
        let mut variants: Vec<String> = section
            .lines()
            .filter_map(|line| line.strip_prefix("| ")?.split('|').next())
            .flat_map(|cell| cell.split('`').skip(1).step_by(2))
            .map(str::to_owned)
            .collect();
        variants.sort();
        (identifier(section), variants)
    };
    page.split("\n## `").skip(1).map(parse).collect()
}

#[test]
fn each_section_has_the_variants_of_its_enum() {
    let enums = enums_below(&root().join("cluster/src"));
    for (name, listed) in documented() {
        let definitions: Vec<&Variants> = enums.iter().filter(|(other, _)| *other == name).collect();
        assert_eq!(definitions.len(), 1, "the number of public enums named {name}");
        assert_eq!(listed, definitions[0].1, "the variants of {name}, on the page and in the code");
    }
}

#[test]
fn each_public_error_enum_has_a_section() {
    let documented = documented();
    assert!(documented.len() > 10, "the page has only {} sections", documented.len());
    for (name, _) in enums_below(&root().join("cluster/src")) {
        if name.ends_with("Error") && !NESTED.contains(&name.as_str()) {
            assert!(documented.iter().any(|(other, _)| *other == name), "the page lacks {name}");
        }
    }
}
