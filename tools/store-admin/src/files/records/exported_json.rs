//! Brings the members of an exported JSON object into the forms that their fields read.

use std::collections::BTreeMap;

use serde_json::value::RawValue;
use serde_json::{Map, Value as Json};
use tabularaft::schema::__private::{LogicalType, Named};
use tabularaft::schema::Layout;

use super::cell::shown;
use super::cell_values::is_optional;
use super::csv_cells::{from_text, is_number};
use super::example_values::example;
use super::export_advice::{self, for_value, refusal};
use super::format::BYTE_ORDER_MARK;
use super::missing_words::known_word;

/// `text` is the source of `object`, and has the digits of each number before any rounding.
///
/// # Errors
/// Quotes the first member that has no value in its field's type.
pub(super) fn convert(object: &mut Map<String, Json>, text: &[u8], layout: &Layout) -> Result<(), String> {
    let text = text.strip_prefix(BYTE_ORDER_MARK.as_bytes()).unwrap_or(text);
    let sources: BTreeMap<String, &RawValue> =
        serde_json::from_slice(text).map_err(|error| error.to_string())?;

    for (name, member) in object {
        let Some(((_, field), source)) = layout.field(name).zip(sources.get(name)) else { continue };
        let Err(error) = field.of.parse_json(member) else { continue };

        let text = member.as_str().unwrap_or(source.get());
        let converted =
            is_of_right_kind(member, field.of.required()).then(|| from_text(field.of.required(), text).ok());
        *member = converted.flatten().ok_or_else(|| {
            let why = format!("{} (the value is {})", error.within(&field.name), shown(source.get()));
            let example = example(&field.of).map(|example| example.to_string());
            refusal(&why, example, way_out(field, text).map(str::to_owned))
        })?;
    }
    Ok(())
}

fn way_out(field: &Named, text: &str) -> Option<&'static str> {
    match known_word(text) {
        Some(_) if is_optional(field) => Some("write a missing value as null"),
        Some(_) if field.default.is_some() => Some("leave the member out to get its default"),
        Some(_) => Some(export_advice::REQUIRED),
        // `\copy` has doubled the backslash of PostgreSQL's bytes.
        None if text.starts_with(r"\\x") => Some(export_advice::PSQL_JSON),
        None => for_value(field.of.required(), text),
    }
}

/// JSON has types of its own, so a string is never read as a number, nor a number as text. SQLite's booleans are numbers.
fn is_of_right_kind(member: &Json, of: &LogicalType) -> bool {
    let is_numeric = is_number(of) || *of == LogicalType::Bool;
    of.is_one_word() && if is_numeric { member.is_number() } else { member.is_string() }
}
