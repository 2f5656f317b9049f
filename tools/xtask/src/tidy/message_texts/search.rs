//! Finds the places where code looks into a message, compares a message, or matches a message against a text.

use std::collections::BTreeMap;

use super::operand::{Names, Operand, first_expression, last_expression};
use crate::tidy::tokens::{Kind, Token, visit_all};

const SEARCHES: [&str; 14] = [
    "contains",
    "ends_with",
    "find",
    "match_indices",
    "matches",
    "rfind",
    "rsplit_once",
    "split",
    "split_once",
    "starts_with",
    "strip_prefix",
    "strip_suffix",
    "trim_end_matches",
    "trim_start_matches",
];
const COMPARISONS: [&str; 3] = ["eq", "eq_ignore_ascii_case", "ne"];
/// The one value in a variant of such a name is a message, whatever the value is called.
const FAILURE_VARIANTS: [&str; 9] =
    ["Busy", "Err", "Failed", "Invalid", "NotDone", "NotUnderstood", "Refused", "Said", "Unavailable"];

/// A decision on a text.
pub(super) struct Reading<'t> {
    pub(super) function: &'t str,
    pub(super) line: usize,
}

/// Adds the constants that have string literals.
pub(super) fn add_constants<'t>(code: &'t [Token], constants: &mut BTreeMap<&'t str, Operand>) {
    visit_all(code, &mut |from| {
        if let [keyword, name, colon, rest @ ..] = from
            && (keyword.is("const") || keyword.is("static"))
            && colon.is(":")
            && let Some(name) = name.word()
        {
            let value = Operand::of_literals(until(rest, ";"));
            // Two files may have constants of one name.
            let known = constants.entry(name).or_insert(value);
            known.is_text |= value.is_text;
            known.is_phrase &= value.is_phrase;
        }
    });
}

pub(super) fn readings<'t>(code: &'t [Token], constants: &'t BTreeMap<&'t str, Operand>) -> Vec<Reading<'t>> {
    let names = Names { constants, variables: BTreeMap::new() };
    let mut search = Search { names, function: "", found: Vec::new() };
    search.walk(code);
    search.found.dedup_by_key(|reading| reading.line);
    search.found
}

struct Search<'t> {
    names: Names<'t>,
    /// The function that has begun last.
    function: &'t str,
    found: Vec<Reading<'t>>,
}

impl<'t> Search<'t> {
    fn walk(&mut self, tokens: &'t [Token]) {
        for (at, token) in tokens.iter().enumerate() {
            let (before, from) = tokens.split_at(at);
            self.learn(before, from);
            if self.is_reading(before, from) {
                self.found.push(Reading { function: self.function, line: token.line });
            }
            self.walk(token.content());
        }
    }

    /// Follows a message into the variables that get it.
    fn learn(&mut self, before: &'t [Token], from: &'t [Token]) {
        let (name, value) = match from {
            [keyword, name, ..] if keyword.is("fn") => {
                self.function = name.word().unwrap_or(self.function);
                return self.names.variables.clear();
            }
            [keyword, rest @ ..] if keyword.is("let") => {
                let Some((pattern, value)) = assignment(rest) else { return };
                (bound_by(until(pattern, ":")), self.names.operand(first_expression(value)))
            }
            [keyword, name, _, rest @ ..] if keyword.is("for") => {
                (name.word(), element_of(self.names.operand(first_expression(rest))))
            }
            [variant, value, ..] if FAILURE_VARIANTS.iter().any(|name| variant.is(name)) => {
                (value.group('(').and_then(bound_by), Operand::MESSAGE)
            }
            [of, path, _, value, ..] if path.is("::") && of.word().is_some_and(is_failure_type) => (
                value.group('(').and_then(bound_by).filter(|name| !Operand::named(name).is_name),
                Operand::MESSAGE,
            ),
            [dot, method, call, ..] if dot.is(".") => {
                let Some([bar, closure @ ..]) = call.group('(') else { return };
                let value = match method.is("is_err_and") || method.is("map_err") {
                    true => Operand::MESSAGE,
                    false => element_of(self.names.operand(last_expression(before))),
                };
                (bound_by(until(closure, "|")).filter(|_| bar.is("|")), value)
            }
            _ => return,
        };
        self.names.variables.extend(name.map(|name| (name, value)));
    }

    fn is_reading(&self, before: &[Token], from: &[Token]) -> bool {
        let left = || self.names.operand(last_expression(before));
        let operand = |tokens| self.names.operand(first_expression(tokens));
        match from {
            [sign, right @ ..] if sign.is("==") || sign.is("!=") => compares_text(left(), operand(right)),
            [dot, method, call, ..] if dot.is(".") && COMPARISONS.iter().any(|name| method.is(name)) => {
                compares_text(left(), operand(call.content()))
            }
            [dot, method, call, ..] if dot.is(".") && SEARCHES.iter().any(|name| method.is(name)) => {
                may_be_words(call.content()) && searches_text(left(), operand(call.content()))
            }
            [keyword, rest @ ..] if keyword.is("match") => {
                let arms = rest.iter().find_map(|token| token.group('{')).unwrap_or_default();
                patterns(arms).any(|pattern| self.matches_text(operand(rest), pattern))
            }
            [name, _, call, ..] if name.is("matches") => {
                let mut arguments = call.content().splitn(2, |token| token.is(","));
                let subject = operand(arguments.next().unwrap_or_default());
                arguments.any(|pattern| self.matches_text(subject, pattern))
            }
            [keyword, rest @ ..] if keyword.is("let") => {
                assignment(rest).is_some_and(|(pattern, value)| self.matches_text(operand(value), pattern))
            }
            [path, name, ..] => path.is("::") && name.is("told_by"),
            _ => false,
        }
    }

    fn matches_text(&self, subject: Operand, pattern: &[Token]) -> bool {
        let mut is_found = false;
        visit_all(until(pattern, "if"), &mut |from| {
            let part = match from.first().map(|first| (first.word(), first)) {
                Some((Some(word), _)) => self.names.constants.get(word).copied().unwrap_or_default(),
                Some((None, first)) if first.content().is_empty() => {
                    Operand::of_literals(std::slice::from_ref(first))
                }
                _ => return,
            };
            is_found |= part.is_phrase || (subject.is_message && part.is_text);
        });
        is_found
    }
}

fn compares_text(left: Operand, right: Operand) -> bool {
    let one_way = |one: Operand, other: Operand| {
        (one.is_phrase && !other.is_name)
            || (one.is_message && (other.is_text || one.is_printed))
            || (one.is_printed && other.is_text)
    };
    one_way(left, right) || one_way(right, left)
}

fn searches_text(subject: Operand, wanted: Operand) -> bool {
    let is_list_of_texts = subject.is_text && wanted.is_message;
    subject.is_message
        || subject.is_printed
        || wanted.is_phrase
        || is_list_of_texts
        || (wanted.is_message && wanted.is_printed)
}

/// A search for a character, for bytes or with a closure lays a message out, or is no search in a text.
fn may_be_words(arguments: &[Token]) -> bool {
    let first = arguments.first().map(|first| first.group('[').and_then(<[Token]>::first).unwrap_or(first));
    first.is_some_and(|first| first.kind != Kind::OtherLiteral && !first.is("|") && !first.is("char"))
}

fn is_failure_type(name: &str) -> bool {
    ["Error", "Failure", "Refusal", "Rejection"].iter().any(|end| name.ends_with(end))
}

/// What a closure or a loop gets from an option or a collection.
fn element_of(whole: Operand) -> Operand {
    Operand { is_message: whole.is_message || whole.has_messages, has_messages: false, ..whole }
}

/// The pattern and the value that follow a `let`.
fn assignment(tokens: &[Token]) -> Option<(&[Token], &[Token])> {
    let mut sides = until(tokens, ";").splitn(2, |token| token.is("="));
    sides.next().zip(sides.next())
}

/// The variable of a pattern such as `text`, `mut text` or `Some(text)`.
fn bound_by(pattern: &[Token]) -> Option<&str> {
    match pattern {
        [name] => name.word(),
        [first, rest @ ..] if first.is("mut") || first.is("ref") || first.is("&") => bound_by(rest),
        [wrapper, content] if wrapper.is("Some") => bound_by(content.content()),
        _ => None,
    }
}

/// The patterns of the arms of a `match`.
fn patterns(arms: &[Token]) -> impl Iterator<Item = &[Token]> {
    let parts = arms
        .split_inclusive(|token| token.is("=>"))
        .filter(|part| part.last().is_some_and(|last| last.is("=>")));
    // The body of the arm before ends with a comma, or is a block.
    parts.enumerate().map(|(number, part)| match part {
        [body, pattern @ ..] if number > 0 && body.group('{').is_some() => pattern,
        _ => part.rsplit(|token| token.is(",")).next().unwrap_or_default(),
    })
}

fn until<'t>(tokens: &'t [Token], end: &str) -> &'t [Token] {
    tokens.split(|token| token.is(end)).next().unwrap_or_default()
}
