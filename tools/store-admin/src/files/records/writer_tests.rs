//! A record that is written from its stored bytes has the text of its decoded values.

use std::sync::Arc;

use proptest::prelude::*;
use serde_json::{Map, Value as Json, json};
use tabularaft::schema::Layout;

use super::{Format, RecordWriter, WriteOptions};
use crate::files::output_file::OutputFile;

const FIELDS: [(&str, &str); 9] = [
    ("text", "string"),
    ("note", "string?"),
    ("count", "u64"),
    ("change", "i32?"),
    ("wide", "u128"),
    ("ratio", "f64"),
    ("flag", "bool"),
    ("tags", "list<string>"),
    ("blob", "bytes"),
];

fn layout() -> Arc<Layout> {
    let fields = FIELDS.map(|(name, of)| json!({ "name": name, "type": of }));
    Arc::new(
        serde_json::from_value(json!({ "version": 1, "oldest": 1, "record": "t", "fields": fields }))
            .unwrap(),
    )
}

fn records() -> impl Strategy<Value = Json> {
    let text =
        || prop_oneof!["[a é,;\"'=@\\-\t\r\n\\\\]{0,4}", Just("null".to_owned()), Just("NA".to_owned())];
    let numbers = (any::<u64>(), any::<Option<i32>>(), any::<u128>(), -9_i8..9, any::<bool>());
    let tags = prop::collection::vec(text(), 0..3);
    (text(), prop::option::of(text()), numbers, tags).prop_map(|(text, note, (count, change, wide, ratio, flag), tags)| {
        json!({
            "text": text, "note": note, "count": count, "change": change, "wide": wide.to_string(),
            "ratio": f64::from(ratio) / 4.0, "flag": flag, "tags": tags, "blob": if flag { "" } else { "+/8=" },
        })
    })
}

/// The row by the rules of the manual, from the JSON of each field.
fn expected_row(record: &Json, columns: &[(&str, &str)], is_plain: bool) -> String {
    let cell = |(name, of): &(&str, &str)| {
        let text = match &record[name] {
            Json::Null => return None,
            Json::String(text) => text.clone(),
            other => other.to_string(),
        };
        let bare = text.trim_start_matches('\'');
        let is_risky = bare.trim().is_empty()
            || bare.starts_with(['\t', '\r', '\n'])
            || bare.trim_start().starts_with(['=', '+', '-', '@']);
        let is_number = of.starts_with(['u', 'i', 'f']);
        let looks_missing =
            ["null", "NA"].contains(&&*text) || (text.is_empty() && (is_plain || of.ends_with('?')));
        Some((is_risky && !is_number && !text.is_empty(), looks_missing, text))
    };
    let cells: Vec<_> = columns.iter().map(cell).collect();
    let is_blank = cells.iter().flatten().all(|(.., text)| text.is_empty());

    let written = |(is_marked, looks_missing, text): (bool, bool, String)| {
        let text = if is_marked && !is_plain { format!("'{text}") } else { text };
        let is_quoted = text.contains([',', ';', '\t', '"', '\r', '\n', '\\']) || looks_missing || is_blank;
        if is_quoted { format!("\"{}\"", text.replace('"', "\"\"")) } else { text }
    };
    cells.into_iter().map(|cell| cell.map(written).unwrap_or_default()).collect::<Vec<_>>().join(",")
}

proptest! {
    #[test]
    fn a_line_has_the_text_of_the_decoded_record(
        given in records(),
        columns in prop::collection::vec(prop::sample::select(&FIELDS[..]), 1..5),
        plain_text: bool,
        cut: prop::sample::Index,
    ) {
        let layout = layout();
        let record = layout.from_json(&given).unwrap();
        let decoded = layout.to_json(&record).unwrap();
        let paths: Vec<String> = columns.iter().map(|(name, _)| (*name).to_owned()).collect();
        let writer = |format| {
            let unused = OutputFile::open("-".as_ref(), false).unwrap();
            RecordWriter::new(unused, format, Arc::clone(&layout), &paths, WriteOptions { plain_text }).unwrap()
        };

        let object: Map<_, _> = paths.iter().map(|name| (name.clone(), decoded[name].clone())).collect();
        prop_assert_eq!(writer(Format::Ndjson).text(&record).unwrap(), Json::Object(object).to_string());
        prop_assert_eq!(writer(Format::Csv).text(&record).unwrap(), expected_row(&decoded, &columns, plain_text));

        let short = &record[..cut.index(record.len())];
        let refusal = layout.to_json(short).unwrap_err().to_string();
        prop_assert_eq!(writer(Format::Csv).text(short).unwrap_err().to_string(), refusal);
    }
}
