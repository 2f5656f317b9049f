//! Brings the members of an exported JSON object into the forms that their fields read.

use std::collections::BTreeMap;

use serde_json::value::RawValue;
use serde_json::{Map, Value as Json};
use tabularaft::schema::__private::LogicalType;
use tabularaft::schema::Layout;

use super::cell::shown;
use super::csv_cells::{from_text, is_number};
use super::export_advice::with_way_out;
use super::format::BYTE_ORDER_MARK;

/// `text` is the source of `object`, and has the digits of each number before any rounding.
///
/// # Errors
/// Quotes the first member that has no value in its field's type.
pub(super) fn convert(object: &mut Map<String, Json>, text: &[u8], layout: &Layout) -> Result<(), String> {
    let text = text.strip_prefix(BYTE_ORDER_MARK.as_bytes()).unwrap_or(text);
    let sources: BTreeMap<String, &RawValue> =
        serde_json::from_slice(text).map_err(|error| error.to_string())?;

    for field in layout.fields().iter().filter(|field| field.of.required().is_one_word()) {
        let Some((member, source)) = object.get_mut(&field.name).zip(sources.get(&field.name)) else {
            continue;
        };
        let Err(error) = field.of.parse_json(member) else { continue };

        let text = member.as_str().unwrap_or(source.get());
        let converted =
            is_of_right_kind(member, field.of.required()).then(|| from_text(field.of.required(), text).ok());
        *member = converted.flatten().ok_or_else(|| {
            let why = format!("{} (the value is {})", error.within(&field.name), shown(source.get()));
            with_way_out(&why, &field.of, text)
        })?;
    }
    Ok(())
}

/// JSON has types of its own, so a string is never read as a number, nor a number as text. SQLite's booleans are numbers.
fn is_of_right_kind(member: &Json, of: &LogicalType) -> bool {
    if is_number(of) || *of == LogicalType::Bool { member.is_number() } else { member.is_string() }
}
