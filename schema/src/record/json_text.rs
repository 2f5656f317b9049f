//! JSON text, read strictly: rejects what a lenient reader silently drops or rounds.

use std::cell::Cell;
use std::fmt;

use serde::de::{DeserializeSeed, Error as _, MapAccess, SeqAccess, Visitor};
use serde_json::map::Entry;
use serde_json::{Error, Map, Value as Json};

use crate::error::shortened;

/// The one text of a JSON value.
pub(crate) fn json_text(mut json: Json) -> String {
    json.sort_all_objects();
    json.to_string()
}

/// What some editors write before text in UTF-8.
pub(crate) const UTF8_MARK: &[u8] = b"\xef\xbb\xbf";

/// The least size of a number that may have been an integer beyond 64 bits: 2^63.
const BEYOND_INTEGERS: f64 = 9_223_372_036_854_775_808.0;

/// Reads one JSON value. Skips a byte-order mark before it.
///
/// ```
/// use tabularaft_schema::read_json;
///
/// assert_eq!(read_json(b"\xef\xbb\xbf{\"a\":1}").unwrap()["a"], 1);
/// assert!(read_json(br#"{"a":1,"a":2}"#).unwrap_err().to_string().contains("`a` is given twice"));
/// ```
///
/// # Errors
/// The text is no JSON, is not UTF-8, names a field twice, or has an integer that would be rounded.
pub fn read_json(text: &[u8]) -> serde_json::Result<Json> {
    let text = text.strip_prefix(UTF8_MARK).unwrap_or(text);
    let has_large = Cell::new(false);
    let mut reader = serde_json::Deserializer::from_slice(text);
    let read = Strict { has_large: &has_large }.deserialize(&mut reader);
    let json = read.and_then(|json| reader.end().map(|()| json))?;
    match has_large.get().then(|| rounded_integer(text)).flatten() {
        Some((integer, nearest)) => Err(Error::custom(format_args!(
            "no number type holds the integer {integer}, the nearest is {nearest}: write that, or a string"
        ))),
        None => Ok(json),
    }
}

/// The first integer that is longer than 64 bits and that no floating-point number is equal to, and the nearest one.
fn rounded_integer(text: &[u8]) -> Option<(String, String)> {
    tokens(text).filter(|token| matches!(token, [b'-' | b'0'..=b'9', ..])).find_map(|number| {
        let number = String::from_utf8_lossy(number);
        let is_integer = number.trim_start_matches('-').bytes().all(|byte| byte.is_ascii_digit());
        let nearest = number.parse::<f64>().map(|nearest| format!("{nearest:.0}")).unwrap_or_default();
        let fits = number.parse::<u64>().is_ok() || number.parse::<i64>().is_ok();
        (is_integer && !fits && nearest != number).then(|| (shortened(&number), nearest))
    })
}

/// All of the text: each string with its quotes, each number, and each other byte alone.
pub(crate) fn tokens(mut rest: &[u8]) -> impl Iterator<Item = &[u8]> {
    let is_in_number = |byte: &u8| byte.is_ascii_alphanumeric() || b"+-.".contains(byte);
    std::iter::from_fn(move || {
        let length = match rest.split_first()? {
            (b'"', after) => rest.len() - after_string(after).len(),
            (b'-' | b'0'..=b'9', _) => rest.iter().position(|byte| !is_in_number(byte)).unwrap_or(rest.len()),
            _ => 1,
        };
        rest.split_off(..length)
    })
}

fn after_string(mut rest: &[u8]) -> &[u8] {
    loop {
        rest = match rest {
            [b'\\', _, after @ ..] => after,
            [b'"', after @ ..] => return after,
            [_, after @ ..] => after,
            [] => return rest,
        }
    }
}

#[derive(Clone, Copy)]
struct Strict<'a> {
    /// A number was seen that may stand for an integer beyond 64 bits.
    has_large: &'a Cell<bool>,
}

impl<'de> DeserializeSeed<'de> for Strict<'_> {
    type Value = Json;

    fn deserialize<D: serde::Deserializer<'de>>(self, deserializer: D) -> Result<Json, D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Strict<'_> {
    type Value = Json;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON value")
    }

    fn visit_unit<E>(self) -> Result<Json, E> {
        Ok(Json::Null)
    }

    fn visit_bool<E>(self, value: bool) -> Result<Json, E> {
        Ok(Json::from(value))
    }

    fn visit_u64<E>(self, value: u64) -> Result<Json, E> {
        Ok(Json::from(value))
    }

    fn visit_i64<E>(self, value: i64) -> Result<Json, E> {
        Ok(Json::from(value))
    }

    fn visit_f64<E>(self, value: f64) -> Result<Json, E> {
        if value.abs() >= BEYOND_INTEGERS {
            self.has_large.set(true);
        }
        Ok(Json::from(value))
    }

    fn visit_str<E>(self, value: &str) -> Result<Json, E> {
        Ok(Json::from(value))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Json, A::Error> {
        let mut list = Vec::new();
        while let Some(item) = items.next_element_seed(self)? {
            list.push(item);
        }
        // A list of one item would keep room for four.
        list.shrink_to_fit();
        Ok(Json::Array(list))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<Json, A::Error> {
        let mut object = Map::new();
        while let Some(name) = fields.next_key::<String>()? {
            match object.entry(name) {
                Entry::Vacant(place) => drop(place.insert(fields.next_value_seed(self)?)),
                Entry::Occupied(place) => {
                    let name = shortened(place.key());
                    return Err(A::Error::custom(format_args!("field `{name}` is given twice")));
                }
            }
        }
        Ok(Json::Object(object))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::testing;

    #[test]
    fn what_would_be_dropped_or_rounded_in_silence_is_refused_and_named() {
        let cases: [(&[u8], &str); 6] = [
            (br#"{"a":1,"b":2,"a":3}"#, "field `a` is given twice"),
            (br#"[{"x":{"a":1,"a":1}}]"#, "field `a` is given twice"),
            (br#"{"a":1,"\u0061":2}"#, "field `a` is given twice"),
            (b"[18446744073709551617]", "18446744073709551617, the nearest is 18446744073709551616"),
            (b"-9223372036854775809", "integer -9223372036854775809"),
            (br#"{"\"18446744073709551617":36893488147419103233}"#, "integer 36893488147419103233"),
        ];
        for (text, why) in cases {
            let refused = read_json(text).unwrap_err().to_string();
            assert!(refused.contains(why), "{}: {refused}", String::from_utf8_lossy(text));
        }
        assert!(read_json(b"\"caf\xe9\"").is_err());
        assert!(read_json(b"1 2").is_err() && read_json(b"").is_err());
    }

    #[test]
    fn integers_are_exact_and_floats_are_the_nearest() {
        for exact in ["18446744073709551615", "-9223372036854775808", "9007199254740993"] {
            assert_eq!(read_json(exact.as_bytes()).unwrap().to_string(), exact);
        }
        for float in ["18446744073709551616", "1e300", "-1.5e19", "\"18446744073709551617\"", "[1e19,2]"] {
            assert!(read_json(float.as_bytes()).is_ok(), "{float}");
        }
        // A quick reader of floats is off by one in the last place here.
        assert_eq!(read_json(b"51.248178375505404").unwrap().as_f64(), Some(51.248_178_375_505_404));
    }

    proptest! {
        #[test]
        fn what_is_written_is_read_as_it_was((_, value) in testing::typed_value()) {
            let json = value.to_json().unwrap();
            prop_assert_eq!(read_json(json.to_string().as_bytes()).unwrap(), json);
        }

        #[test]
        fn nothing_panics(text in proptest::collection::vec(any::<u8>(), 0..40)) {
            let _ = read_json(&text);
            let _ = rounded_integer(&text);
        }
    }
}
