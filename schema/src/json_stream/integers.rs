//! Integers for clients that would round them, as JavaScript does beyond 2^53.

use serde::{Deserialize, Serialize};
use serde_json::{Number, Value as Json};

use crate::record::json_text::tokens;

/// JSON without a type could not tell an integer in a string from text, so there the string is the only member of an object.
pub(super) const MARKER: &str = "$tabularaft:integer";
const SAFE_MAX: u128 = (1 << 53) - 1;

/// How integers of 64 bits are written. Both forms are always read.
// Wire format: add, never change or reuse a variant.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Integers {
    /// As numbers.
    #[default]
    Number,
    /// As decimal strings.
    String,
}

fn is_unsafe(digits: &str) -> bool {
    digits.parse::<i128>().is_ok_and(|number| number.unsigned_abs() > SAFE_MAX)
}

/// Copies JSON text, with a marker in place of each integer beyond 2^53.
pub(super) fn write_marked(text: &str, out: &mut Vec<u8>) {
    for token in tokens(text.as_bytes()) {
        match std::str::from_utf8(token) {
            Ok(digits) if is_unsafe(digits) => out.extend(format!(r#"{{"{MARKER}":"{digits}"}}"#).bytes()),
            _ => out.extend_from_slice(token),
        }
    }
}

/// The reverse of [`write_marked`].
pub(super) fn unmark(json: &mut Json) {
    let digits = json.get(MARKER).and_then(Json::as_str).filter(|digits| is_unsafe(digits));
    let number = digits.and_then(|digits| Number::from_i128(digits.parse().ok()?));
    match (&mut *json, number) {
        (Json::Object(members), Some(number)) if members.len() == 1 => *json = number.into(),
        (Json::Object(members), _) => members.values_mut().for_each(unmark),
        (Json::Array(items), _) => items.iter_mut().for_each(unmark),
        _ => {}
    }
}
