//! What the spelling of an expression tells about its value. The rule has no types, so it goes by names and literals.

use std::collections::BTreeMap;

use crate::tidy::tokens::{Kind, Token, visit_all};

/// A value with one of these words at the end of its name is a message, or is printed as a message.
const MESSAGE_WORDS: [&str; 18] = [
    "advice",
    "cause",
    "complaint",
    "detail",
    "err",
    "error",
    "explanation",
    "failure",
    "fault",
    "message",
    "msg",
    "problem",
    "reason",
    "refusal",
    "rejection",
    "said",
    "warning",
    "why",
];
/// These words may follow, as in `error_text`.
const TEXT_WORDS: [&str; 5] = ["line", "str", "string", "text", "words"];
/// Methods whose result has the same words as their receiver.
const TRANSPARENT_METHODS: [&str; 25] = [
    "as_bytes",
    "as_deref",
    "as_ref",
    "as_str",
    "clone",
    "cloned",
    "expect",
    "first",
    "into_iter",
    "iter",
    "last",
    "lines",
    "lock",
    "get",
    "split",
    "map_err",
    "next",
    "to_ascii_lowercase",
    "to_lowercase",
    "to_owned",
    "trim",
    "trim_end",
    "trim_start",
    "unwrap",
    "unwrap_or_default",
];
const KEYWORDS: [&str; 8] = ["else", "if", "in", "let", "match", "mut", "return", "while"];

/// What is known of a value.
#[derive(Clone, Copy, Default)]
pub(super) struct Operand {
    /// An error, or its text.
    pub(super) is_message: bool,
    /// A collection of such values.
    pub(super) has_messages: bool,
    /// The name of something, which may have several words too.
    pub(super) is_name: bool,
    /// Certainly a string, and no enum.
    pub(super) is_text: bool,
    /// Made by `to_string` or `format!`.
    pub(super) is_printed: bool,
    /// A literal of several words.
    pub(super) is_phrase: bool,
}

impl Operand {
    pub(super) const MESSAGE: Self = Self {
        is_message: true,
        has_messages: false,
        is_name: false,
        is_text: false,
        is_printed: false,
        is_phrase: false,
    };

    /// The string literals among the tokens, at any depth.
    pub(super) fn of_literals(tokens: &[Token]) -> Self {
        let mut all = Self::default();
        visit_all(tokens, &mut |from| {
            if let [Token { kind: Kind::Text(text), .. }, ..] = from {
                all.is_text |= !text.is_empty();
                all.is_phrase |= is_phrase(text);
            }
        });
        all
    }

    pub(super) fn named(name: &str) -> Self {
        let mut words: Vec<_> = name.split('_').collect();
        let has_text_word = words.pop_if(|last| TEXT_WORDS.contains(last)).is_some();
        let last = words.last().copied().unwrap_or_default();
        let is_message = words.first() == Some(&"why") || MESSAGE_WORDS.contains(&last);
        Self {
            is_message,
            has_messages: last.strip_suffix('s').is_some_and(|singular| MESSAGE_WORDS.contains(&singular)),
            is_text: is_message && has_text_word,
            is_name: ["file", "key", "name", "path", "table"].contains(&last),
            ..Self::default()
        }
    }

    /// A field, or the result of a method. A variable that is called `message` may be a packet instead.
    fn of_member(name: &str) -> Self {
        let named = Self::named(name);
        Self { is_text: named.is_text || name == "message", ..named }
    }
}

/// The constants of the whole product, and the variables of one function.
pub(super) struct Names<'t> {
    pub(super) constants: &'t BTreeMap<&'t str, Operand>,
    pub(super) variables: BTreeMap<&'t str, Operand>,
}

impl Names<'_> {
    /// `expression` is a path with its calls, such as `error.to_string().trim()`.
    pub(super) fn operand(&self, expression: &[Token]) -> Operand {
        match expression {
            [sign, rest @ ..] if sign.is("&") || sign.is("*") || sign.is("!") => self.operand(rest),
            [rest @ .., sign] if sign.is("?") => self.operand(rest),
            [rest @ .., dot, word] if dot.is(".") && word.is("await") => self.operand(rest),
            [Token { kind: Kind::Text(_) | Kind::Group('[', _), .. }] => Operand::of_literals(expression),
            [Token { kind: Kind::Group('(', content), .. }] => self.operand(first_expression(content)),
            [wrapper, Token { kind: Kind::Group('(', content), .. }]
                if wrapper.is("Some") || wrapper.is("Err") =>
            {
                self.operand(content)
            }
            [name, _, arguments] if name.is("format") => self.formatted(arguments.content()),
            [receiver @ .., dot, method, call] if dot.is(".") && call.group('(').is_some() => {
                self.result_of(receiver, method.word().unwrap_or_default(), call.content())
            }
            [.., function, call] if call.group('(').is_some() => {
                Operand::named(function.word().unwrap_or_default())
            }
            [whole @ .., index] if index.group('[').is_some() => self.operand(whole),
            [whole @ .., dot, field] if dot.is(".") && field.is("text") => {
                Operand { is_text: true, ..self.operand(whole) }
            }
            [.., dot, field] if dot.is(".") => Operand::of_member(field.word().unwrap_or_default()),
            [.., name] => name.word().map(|name| self.of_name(name)).unwrap_or_default(),
            [] => Operand::default(),
        }
    }

    fn of_name(&self, name: &str) -> Operand {
        let known =
            self.variables.get(name).or_else(|| self.constants.get(name)).copied().unwrap_or_default();
        let named = Operand::named(name);
        Operand {
            is_message: known.is_message || named.is_message,
            has_messages: known.has_messages || named.has_messages,
            is_text: known.is_text || named.is_text,
            is_name: named.is_name,
            ..known
        }
    }

    fn result_of(&self, receiver: &[Token], method: &str, arguments: &[Token]) -> Operand {
        let of = self.operand(receiver);
        match method {
            "to_string" => Operand { is_text: true, is_printed: !of.is_phrase, ..of },
            "map" if arguments.iter().rev().take(2).any(|last| last.is("to_string")) => {
                Operand { is_text: true, is_printed: true, ..of }
            }
            "as_str" => Operand { is_text: true, ..of },
            "unwrap_err" | "expect_err" => Operand::MESSAGE,
            "words" => Operand { is_text: true, is_phrase: true, ..Operand::default() },
            _ if TRANSPARENT_METHODS.contains(&method) => of,
            _ => Operand::of_member(method),
        }
    }

    fn formatted(&self, arguments: &[Token]) -> Operand {
        let mut is_message = false;
        for argument in arguments.split(|token| token.is(",")) {
            is_message |= match argument {
                [Token { kind: Kind::Text(format), .. }] => {
                    let mut inlined =
                        format.split('{').skip(1).filter_map(|rest| rest.split([':', '}']).next());
                    inlined.any(|name| self.of_name(name).is_message)
                }
                other => self.operand(other).is_message,
            };
        }
        Operand { is_message, is_printed: true, ..Operand::of_literals(arguments) }
    }
}

/// The expression with which the tokens end.
pub(super) fn last_expression(tokens: &[Token]) -> &[Token] {
    tokens.rsplit(|token| !is_of_path(token)).next().unwrap_or_default()
}

/// The expression with which the tokens begin.
pub(super) fn first_expression(tokens: &[Token]) -> &[Token] {
    match tokens {
        [sign, rest @ ..] if sign.is("&") || sign.is("*") => first_expression(rest),
        _ => tokens.split(|token| !is_of_path(token)).next().unwrap_or_default(),
    }
}

fn is_of_path(token: &Token) -> bool {
    match &token.kind {
        Kind::Word(word) => !KEYWORDS.contains(&word.as_str()),
        Kind::Sign(sign) => [".", "::", "?", "!"].contains(&sign.as_str()),
        Kind::Group(bracket, _) => *bracket != '{',
        Kind::Text(_) | Kind::OtherLiteral => true,
    }
}

/// Whether two words with a space between them stand in the text.
fn is_phrase(text: &str) -> bool {
    let is_word =
        |part: &&str| part.chars().filter(char::is_ascii_alphabetic).count() > 1 && !part.contains('{');
    text.split(' ').filter(is_word).count() > 1
}
