//! Words that are fine in a sentence, but had several meanings as the name of a type, a module or a function.

use super::Finding;
use super::code::code_of;
use super::tree::Tree;

/// Whole names, in lower case. A longer name that contains one is allowed.
const RETIRED: &[&str] = &["memory", "found", "turn", "claim", "image", "life", "place", "settle", "moved"];

const KEYWORDS: &[&str] = &["struct", "enum", "trait", "type", "union", "mod", "fn"];

pub(super) fn findings(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for file in tree.rust().filter(|file| !file.is_rule()) {
        for (line, text) in file.numbered() {
            let name = defined_name(code_of(text));
            if let Some(name) = name.filter(|name| RETIRED.contains(&name.to_lowercase().as_str())) {
                let message = format!("`{name}` is retired as a name: say what it holds or does");
                findings.push(Finding::new(&file.path, line, message));
            }
        }
    }
    findings
}

/// The type, module or function that is defined on this line.
fn defined_name(code: &str) -> Option<&str> {
    let mut words = code.split('"').next()?.split_whitespace();
    words.find(|word| KEYWORDS.contains(word))?;
    words.next()?.split(|c: char| !c.is_alphanumeric() && c != '_').next()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_retired_name_is_found_where_it_is_defined_and_only_as_a_whole() {
        let violations = |text: &str| findings(&Tree::of(&[("a.rs", text)])).len();
        assert_eq!(violations("pub mod memory;\nenum Found<'a> {\npub(crate) async fn turn(&self) {"), 3);
        assert_eq!(violations("struct MemoryTable;\nlet found = 1;\n// fn life\nf(\"no type found\");"), 0);
    }
}
