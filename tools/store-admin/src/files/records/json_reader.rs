//! Records from JSON objects, whose members may have the forms that other programs export.

use std::borrow::Cow;
use std::io::Read;

use serde_json::Value as Json;
use tabularaft::schema::__private::{JsonFault, LogicalType, Named, each_member};
use tabularaft::schema::{RecordError, read_json};

use super::byte_forms::{FieldText, looks_like_digest};
use super::cell::shown;
use super::cell_values::is_optional;
use super::csv_cells::{from_text, is_binary, is_number};
use super::example_values::example;
use super::export_advice::{self, for_json_line, for_value, refusal};
use super::missing_words::known_word;
use super::record_reader::RecordReader;
use super::spool::{FoundRecord, Spool};
use crate::files::json_values::{JsonValues, NoValue, without_line};
use crate::files::refusals::{Fault, Refusals, Stop};

/// The name of a member, and the text of its value.
type Member<'t> = (String, Cow<'t, str>);

/// Reads a whole file into the spool.
pub(super) fn read(
    input: impl Read,
    counts_items: bool,
    reader: &mut RecordReader,
    spool: &mut Spool,
    refusals: &mut Refusals,
) -> Result<(), Stop> {
    let values = JsonValues::new(input, reader.text_bytes_max(), counts_items);
    let ended = values.each(|line, text| match record(text, line, reader, refusals)? {
        Some(record) => spool.push(FoundRecord { line, record, with_missing: None }, refusals),
        None => Ok(()),
    });
    reader.byte_forms.refuse_doubts(&reader.layout, refusals);

    ended.map(drop).map_err(|fault| match fault {
        NoValue::Stop(stop) => stop,
        NoValue::Malformed(line, why, text) => {
            let form = format!("a record is one object, with the fields {}", reader.field_names());
            Stop::At(line, format!("{why}; {}", for_json_line(&text).unwrap_or(&form)))
        }
    })
}

/// `None` if the value has got a refusal.
fn record(
    text: &str,
    line: u64,
    reader: &mut RecordReader,
    refusals: &mut Refusals,
) -> Result<Option<Vec<u8>>, Stop> {
    // Most objects are records as they are, and only the others are taken apart.
    let is_plain = reader.skipped.is_empty() && reader.byte_forms.are_settled();
    if is_plain && let Ok(record) = reader.encode_json(text) {
        return Ok(Some(record));
    }

    let mut members = Vec::new();
    let encoded = if text.starts_with('{') {
        read_members(text, &mut members).and_then(|()| {
            convert(&mut members, line, reader, refusals);
            reader.encode_json(&object_of(&members))
        })
    } else {
        reader.encode_json(text)
    };

    match encoded {
        Ok(record) => return Ok(Some(record)),
        Err(JsonFault::TooLarge) => return Err(Stop::At(line, reader.too_large())),
        Err(JsonFault::Syntax(error)) => refusals.add(Fault::Record, line, || without_line(&error)),
        Err(JsonFault::Record(error)) => {
            let field = reader.refused_field(&error);
            let fault = field.map_or(Fault::Record, |(place, _)| Fault::Value(place));
            refusals.add(fault, line, || explained(&error, field.map(|(_, field)| field), &members, text));
        }
    }
    Ok(None)
}

fn read_members<'t>(object: &'t str, members: &mut Vec<Member<'t>>) -> Result<(), JsonFault> {
    each_member(object, &mut |name, value| {
        members.push((name.to_owned(), value.into()));
        Ok(())
    })
}

fn object_of(members: &[Member<'_>]) -> String {
    let members: Vec<_> =
        members.iter().map(|(name, value)| format!("{}:{value}", Json::from(name.as_str()))).collect();
    format!("{{{}}}", members.join(","))
}

/// Drops the skipped members, and brings the others into the forms that their fields read.
fn convert(members: &mut Vec<Member<'_>>, line: u64, reader: &mut RecordReader, refusals: &mut Refusals) {
    let layout = &reader.layout;
    if !reader.skipped.is_empty() {
        let names: Vec<_> = members.iter().map(|(name, _)| name.as_str()).collect();
        let skipped = reader.skipped.in_object(&names, line, layout);
        members.retain(|(name, _)| !skipped.contains(name));
    }

    for (name, source) in members {
        let Some((place, field)) = layout.field(name) else { continue };
        let of = field.of.required();
        let Some(json) = scalar_of_kind(source, of) else { continue };
        // The source has the digits of a number before any rounding.
        let text = json.as_str().unwrap_or(source);

        // A dump writes an escape into base64 that looks like a digest.
        let is_suspect = is_binary(of) && looks_like_digest(source.trim_matches('"'));
        let shown = FieldText { place, text, line, is_suspect, may_be_base64: true };
        let hexadecimal = reader.byte_forms.note(&shown, layout, refusals);

        if (hexadecimal.is_some() || of.parse_json(&json).is_err())
            && let Ok(own) =
                from_text(of, hexadecimal.as_deref().unwrap_or(text)).and_then(|value| of.to_json(&value))
        {
            *source = own.to_string().into();
        } else if let Some(invalid) = hexadecimal {
            *source = Json::from(invalid).to_string().into();
        }
    }
}

/// JSON has types of its own, so a number is never read as text, nor the reverse. SQLite's booleans are numbers.
fn scalar_of_kind(source: &str, of: &LogicalType) -> Option<Json> {
    let is_numeric = is_number(of) || *of == LogicalType::Bool;
    let is_of_kind =
        source.starts_with(
            |first: char| if is_numeric { first == '-' || first.is_ascii_digit() } else { first == '"' },
        );
    (is_of_kind && *of != LogicalType::String && of.is_one_word())
        .then(|| read_json(source.as_bytes()).ok())?
}

/// The error, with the member that has caused it, a value that loads, and the way out.
fn explained(error: &RecordError, field: Option<&Named>, members: &[Member<'_>], object: &str) -> String {
    let is_of = |field: &Named, name: &str| field.name == name || field.has_alias(name);
    let refused =
        field.and_then(|field| Some((field, &members.iter().find(|(name, _)| is_of(field, name))?.1)));
    let Some((field, source)) = refused else {
        let way_out =
            matches!(error, RecordError::UnknownField { .. }).then_some("--skip-column leaves a member out");
        return refusal(&error.to_string(), None, for_json_line(object).or(way_out).map(str::to_owned));
    };

    let text = serde_json::from_str::<String>(source).unwrap_or_else(|_| source.to_string());
    let example = example(&field.of).map(|example| example.to_string());
    let why = format!("{error} (the value is {})", shown(source));
    refusal(&why, example, way_out(field, &text).map(str::to_owned))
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
