//! The documentation of every public async function says what happens to its work when its future is dropped.

use super::Finding;
use super::tree::Tree;

const SECTION: &str = "# Cancel safety";

pub(super) fn findings(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for file in tree.rust().filter(|file| file.path.starts_with("cluster/src/")) {
        let mut said = false;
        for (line, text) in file.numbered() {
            let text = text.trim_start();
            if text.starts_with("///") {
                said |= text.contains(SECTION);
            } else if !text.starts_with("#[") {
                if let Some(rest) = text.strip_prefix("pub async fn ").filter(|_| !said) {
                    let name: String =
                        rest.chars().take_while(|c| c.is_alphanumeric() || *c == '_').collect();
                    let message =
                        format!("`{name}` is public and async, and its docs have no section `{SECTION}`");
                    findings.push(Finding::new(&file.path, line, message));
                }
                said = false;
            }
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_public_future_without_a_word_on_cancel_safety_is_found() {
        let silent = "/// Joins.\n#[must_use]\npub async fn join(&self) {}\n";
        assert_eq!(findings(&Tree::of(&[("cluster/src/node/handle.rs", silent)])).len(), 1);
        let other = "/// # Cancel safety\n///\n/// Safe.\npub async fn a() {}\n/// B.\npub async fn b() {}\n";
        assert_eq!(findings(&Tree::of(&[("cluster/src/node/handle.rs", other)])).len(), 1);
    }

    #[test]
    fn one_that_says_so_and_one_that_is_not_public_are_fine() {
        let said = "/// Joins.\n///\n/// # Cancel safety\n///\n/// Safe.\n#[must_use]\npub async fn join(&self) {}\n";
        let inner = "pub(crate) async fn join(&self) {}\nasync fn go() {}\n";
        for text in [said, inner] {
            assert!(findings(&Tree::of(&[("cluster/src/node/handle.rs", text)])).is_empty(), "{text}");
        }
    }
}
