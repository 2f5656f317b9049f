//! Takes JSON text apart, one level at a time.

use std::fmt;

use serde::Deserializer as _;
use serde::de::{MapAccess, SeqAccess, Visitor};
use serde_json::value::RawValue;

use crate::error::RecordError;
use crate::record::json_text::UTF8_MARK;

/// Why JSON text is not a record.
#[derive(Debug, thiserror::Error)]
pub enum JsonFault {
    /// It is not JSON, or not strict JSON.
    #[error("the body is not JSON: {0}")]
    Syntax(#[from] serde_json::Error),
    /// It does not fit the layout.
    #[error(transparent)]
    Record(#[from] RecordError),
    /// Reading has stopped at the limit.
    #[error("it is too large")]
    TooLarge,
}

impl JsonFault {
    /// Names the place of a wrong value.
    pub(super) fn within(self, place: impl FnOnce(RecordError) -> RecordError) -> Self {
        match self {
            Self::Record(error) => Self::Record(place(error)),
            other => other,
        }
    }
}

/// The one JSON value in these bytes, without a byte-order mark and the white space around it.
pub fn checked_text(bytes: &[u8]) -> Result<&str, JsonFault> {
    let bytes = bytes.strip_prefix(UTF8_MARK).unwrap_or(bytes);
    let text = str::from_utf8(bytes).map_err(<serde_json::Error as serde::de::Error>::custom)?;
    let value: &RawValue = serde_json::from_str(text)?;
    Ok(value.get())
}

/// Passes the place and the text of each item of an array, until `take` fails. Returns their number.
pub fn each_item<'t>(
    array: &'t str,
    mut take: impl FnMut(usize, &'t str) -> Result<(), JsonFault>,
) -> Result<usize, JsonFault> {
    let mut count = 0;
    each_member(array, &mut |_, item| {
        count += 1;
        take(count - 1, item)
    })?;
    Ok(count)
}

type Take<'f, 't> = &'f mut dyn FnMut(&str, &'t str) -> Result<(), JsonFault>;

/// Passes the name and the text of each member of an object, until `take` fails. The items of an array have empty names.
pub fn each_member<'t>(object: &'t str, take: Take<'_, 't>) -> Result<(), JsonFault> {
    let mut members = Members { take, outcome: Ok(()) };
    let read = serde_json::Deserializer::from_str(object).deserialize_any(&mut members);
    // The reader takes the members that were left for a syntax error.
    members.outcome.and(read.map_err(JsonFault::from))
}

struct Members<'f, 't> {
    take: Take<'f, 't>,
    outcome: Result<(), JsonFault>,
}

impl<'t> Visitor<'t> for &mut Members<'_, 't> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an array or an object")
    }

    fn visit_seq<A: SeqAccess<'t>>(self, mut items: A) -> Result<(), A::Error> {
        while self.outcome.is_ok()
            && let Some(item) = items.next_element::<&RawValue>()?
        {
            self.outcome = (self.take)("", item.get());
        }
        Ok(())
    }

    fn visit_map<A: MapAccess<'t>>(self, mut members: A) -> Result<(), A::Error> {
        while self.outcome.is_ok()
            && let Some((name, value)) = members.next_entry::<String, &RawValue>()?
        {
            self.outcome = (self.take)(&name, value.get());
        }
        Ok(())
    }
}
