//! Rust source as a row of tokens, for rules that have to look beyond one line.

use proc_macro2::{Delimiter, TokenStream, TokenTree};

use super::tree::{LIBRARIES, SourceFile};

/// The source folders of the product, besides those of the libraries.
const PROGRAMS: [&str; 4] =
    ["schema/derive/src", "tools/store-admin/src", "tools/http/src", "tools/broker/src"];
const TEST_ATTRIBUTES: [&str; 3] = ["cfg(test)", "test", "tokio::test"];

#[derive(Debug)]
pub(super) struct Token {
    /// As it is written. A bracket is a token of its own.
    text: String,
    /// Counted from 1.
    pub(super) line: usize,
}

impl PartialEq for Token {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

/// The code that users run. It is empty for a file that has no such code.
pub(super) fn product_code(file: &SourceFile) -> Vec<Token> {
    let is_product = LIBRARIES.iter().chain(&PROGRAMS).any(|folder| file.path.starts_with(folder));
    let is_test = file.path.contains("/tests/") || file.path.ends_with("tests.rs");
    if is_product && !is_test { tokens_of(&file.text) } else { Vec::new() }
}

/// Without comments, attributes and tests. The compiler reports source that has no tokens.
pub(super) fn tokens_of(source: &str) -> Vec<Token> {
    flattened(source.parse().unwrap_or_default())
}

fn flattened(stream: TokenStream) -> Vec<Token> {
    let mut tokens = Vec::new();
    let mut trees = stream.into_iter().peekable();
    while let Some(tree) = trees.next() {
        if is_sign(&tree, '#') {
            trees.next_if(|next| is_sign(next, '!'));
            if trees.next().is_some_and(|attribute| marks_test(&attribute)) {
                trees.find(|end| is_sign(end, ';') || is_sign(end, ',') || is_block(end));
            }
            continue;
        }

        let token = |text: String| Token { text, line: tree.span().start().line };
        match &tree {
            TokenTree::Group(group) => {
                tokens.push(token(format!("open {:?}", group.delimiter())));
                tokens.extend(flattened(group.stream()));
                tokens.push(token("close".to_owned()));
            }
            other => tokens.push(token(other.to_string())),
        }
    }
    tokens
}

fn is_sign(tree: &TokenTree, sign: char) -> bool {
    matches!(tree, TokenTree::Punct(punct) if punct.as_char() == sign)
}

fn is_block(tree: &TokenTree) -> bool {
    matches!(tree, TokenTree::Group(group) if group.delimiter() == Delimiter::Brace)
}

fn marks_test(attribute: &TokenTree) -> bool {
    let TokenTree::Group(group) = attribute else { return false };
    let text = group.stream().to_string().replace(' ', "");
    TEST_ATTRIBUTES.iter().any(|mark| text.starts_with(mark))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn comments_tests_and_attributes_are_left_out() {
        let source = "//! a\n#[cfg(test)] mod a; /// b\n#[must_use] fn b() {} #[cfg(test)] mod c { fn d() {} }\nfn e() {}";
        assert_eq!(tokens_of(source), tokens_of("fn b() {} fn e() {}"));
        assert_eq!(tokens_of(source).last().unwrap().line, 4);
    }
}
