//! Rust source as a tree of tokens, for rules that have to look beyond one line.

use super::tree::{LIBRARIES, SourceFile};

/// The source folders of the product, besides those of the libraries.
const PROGRAMS: [&str; 4] =
    ["schema/derive/src", "tools/store-admin/src", "tools/http/src", "tools/broker/src"];
const PAIRED_SIGNS: [&str; 10] = ["==", "!=", "<=", ">=", "=>", "->", "::", "&&", "||", ".."];

#[derive(Debug)]
pub(super) struct Token {
    pub(super) kind: Kind,
    /// Counted from 1.
    pub(super) line: usize,
}

#[derive(Debug, PartialEq)]
pub(super) enum Kind {
    /// A name, a keyword or a number.
    Word(String),
    /// A string literal, with its escapes as they are written.
    Text(String),
    /// A literal of a character or of bytes, or a lifetime.
    OtherLiteral,
    Sign(String),
    /// The opening bracket, and what stands between the brackets.
    Group(char, Vec<Token>),
}

impl PartialEq for Token {
    fn eq(&self, other: &Self) -> bool {
        self.kind == other.kind
    }
}

impl Token {
    /// Whether the token is this word or this sign.
    pub(super) fn is(&self, spelling: &str) -> bool {
        matches!(&self.kind, Kind::Word(own) | Kind::Sign(own) if own == spelling)
    }

    /// The content of a group with this opening bracket.
    pub(super) fn group(&self, bracket: char) -> Option<&[Self]> {
        match &self.kind {
            Kind::Group(own, content) if *own == bracket => Some(content),
            _ => None,
        }
    }

    /// The content of any group; nothing for another token.
    pub(super) fn content(&self) -> &[Self] {
        if let Kind::Group(_, content) = &self.kind { content } else { &[] }
    }
}

/// The code that users run, without comments, attributes and tests. `None` for a file that has no such code.
pub(super) fn product_code(file: &SourceFile) -> Option<Vec<Token>> {
    let is_product = LIBRARIES.iter().chain(&PROGRAMS).any(|folder| file.path.starts_with(folder));
    let is_test = file.path.contains("/tests/") || file.path.ends_with("tests.rs");
    (is_product && !is_test).then(|| without_tests(tokens_of(&file.text)))
}

pub(super) fn tokens_of(source: &str) -> Vec<Token> {
    Lexer { rest: source, line: 1 }.until_closing_bracket()
}

/// Calls `visit` with each token at any depth, followed by the later tokens of its group.
pub(super) fn visit_all<'t>(tokens: &'t [Token], visit: &mut dyn FnMut(&'t [Token])) {
    let mut rest = tokens;
    while let [first, later @ ..] = rest {
        visit(rest);
        visit_all(first.content(), visit);
        rest = later;
    }
}

fn without_tests(tokens: Vec<Token>) -> Vec<Token> {
    let mut kept = Vec::new();
    let mut tokens = tokens.into_iter().peekable();
    while let Some(mut token) = tokens.next() {
        if token.is("#")
            && let Some(attribute) = tokens.next_if(|next| next.group('[').is_some())
        {
            if ["cfg(test)", "test", "tokio::test"]
                .iter()
                .any(|mark| attribute.content().starts_with(&tokens_of(mark)))
            {
                tokens.find(|end| end.is(";") || end.is(",") || end.group('{').is_some());
            }
            continue;
        }

        if let Kind::Group(_, content) = &mut token.kind {
            *content = without_tests(std::mem::take(content));
        }
        kept.push(token);
    }
    kept
}

struct Lexer<'s> {
    rest: &'s str,
    line: usize,
}

impl<'s> Lexer<'s> {
    fn until_closing_bracket(&mut self) -> Vec<Token> {
        let mut tokens = Vec::new();
        loop {
            self.skip_blanks_and_comments();
            let line = self.line;
            let Some(first) = self.rest.chars().next() else { return tokens };
            let kind = match first {
                ')' | ']' | '}' => {
                    self.take(1);
                    return tokens;
                }
                '(' | '[' | '{' => {
                    self.take(1);
                    Kind::Group(first, self.until_closing_bracket())
                }
                '"' => Kind::Text(self.string().to_owned()),
                '\'' => self.character_or_lifetime(),
                _ if is_of_word(first) => self.word_or_prefixed_literal(),
                _ => {
                    let is_paired = PAIRED_SIGNS.iter().any(|sign| self.rest.starts_with(sign));
                    Kind::Sign(self.take(if is_paired { 2 } else { first.len_utf8() }).to_owned())
                }
            };
            tokens.push(Token { kind, line });
        }
    }

    fn skip_blanks_and_comments(&mut self) {
        loop {
            self.take_while(char::is_whitespace);
            match self.rest.get(..2) {
                Some("//") => self.take_through("\n"),
                Some("/*") => self.take_through("*/"),
                _ => return,
            };
        }
    }

    fn word_or_prefixed_literal(&mut self) -> Kind {
        let word = self.take_while(is_of_word);
        let is_raw = self.rest.trim_start_matches('#').starts_with('"');
        match word {
            "r" if is_raw => Kind::Text(self.raw_string().to_owned()),
            "br" if is_raw => {
                self.raw_string();
                Kind::OtherLiteral
            }
            "b" if self.rest.starts_with('"') => {
                self.string();
                Kind::OtherLiteral
            }
            "b" if self.rest.starts_with('\'') => self.character_or_lifetime(),
            _ => Kind::Word(word.to_owned()),
        }
    }

    fn string(&mut self) -> &'s str {
        self.take(1);
        let mut is_escaped = false;
        let content = self.take_while(|letter| {
            let goes_on = is_escaped || letter != '"';
            is_escaped = !is_escaped && letter == '\\';
            goes_on
        });
        self.take(1);
        content
    }

    fn raw_string(&mut self) -> &'s str {
        let end = format!("\"{}", self.take_while(|letter| letter == '#'));
        self.take(1);
        self.take_through(&end)
    }

    fn character_or_lifetime(&mut self) -> Kind {
        self.take(1);
        if self.rest.starts_with('\\') {
            self.take(2);
            self.take_through("'");
        } else if self.rest.chars().nth(1) == Some('\'') {
            self.take_through("'");
        } else {
            self.take_while(is_of_word);
        }
        Kind::OtherLiteral
    }

    /// Returns what stands before `end`.
    fn take_through(&mut self, end: &str) -> &'s str {
        let before = self.take(self.rest.find(end).unwrap_or(self.rest.len()));
        self.take(end.len());
        before
    }

    fn take_while(&mut self, mut goes_on: impl FnMut(char) -> bool) -> &'s str {
        self.take(self.rest.find(|letter| !goes_on(letter)).unwrap_or(self.rest.len()))
    }

    fn take(&mut self, bytes: usize) -> &'s str {
        let (taken, rest) = self.rest.split_at_checked(bytes).unwrap_or((self.rest, ""));
        self.rest = rest;
        self.line += taken.matches('\n').count();
        taken
    }
}

fn is_of_word(letter: char) -> bool {
    letter.is_alphanumeric() || letter == '_'
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bracket_in_a_literal_or_a_comment_opens_no_group() {
        let source = "f::<'a>('(', '\\'', b'\"', \"\\\"(// \", r#\"\"{\"#) /* ( */ // [\n== x";
        let tokens = tokens_of(source);
        let [.., call, equals, last] = tokens.as_slice() else { panic!("{tokens:?}") };
        assert_eq!(call.content().len(), 9, "{call:?}");
        assert!(equals.is("==") && last.is("x") && last.line == 2);
    }

    #[test]
    fn tests_and_attributes_are_left_out() {
        let source = "#[cfg(test)] mod a; #[must_use] fn b() {} #[cfg(test)] mod c { fn d() {} } fn e() {}";
        assert_eq!(without_tests(tokens_of(source)), tokens_of("fn b() {} fn e() {}"));
    }
}
