use std::sync::Arc;

use proptest::prelude::*;
use serde_json::{Value, json};
use tabularaft::schema::__private::Named;
use tabularaft::schema::Layout;

use super::*;
use crate::files::output_file::OutputFile;

pub(super) fn layout(fields: &str) -> Arc<Layout> {
    let field =
        |text: &str| text.split_once(':').map(|(name, of)| Named::new(name, of.parse().unwrap())).unwrap();
    Arc::new(Layout::new(1, fields.split(' ').map(field).collect()))
}

fn read(layout: &Arc<Layout>, input: &[u8]) -> Result<Vec<Value>, (u64, String)> {
    read_with(layout, input, ReadOptions::default()).map(|(records, _)| records)
}

pub(super) fn read_with(
    layout: &Arc<Layout>,
    input: &[u8],
    options: ReadOptions,
) -> Result<(Vec<Value>, FileReport), (u64, String)> {
    // A small buffer, so that cells and line ends lie across its borders.
    let input = std::io::BufReader::with_capacity(3, input);
    let mut batches = Batches::open(input, None, RecordReader::of(Arc::clone(layout), 1_000).with(options))
        .map_err(|error| (0, error.to_string()))?;
    let mut records = Vec::new();
    while let Some(batch) = batches.next().map_err(|bad| (bad.line, bad.why))? {
        records.extend(batch.records.iter().map(|record| layout.to_json(record).unwrap()));
    }
    Ok((records, batches.report()))
}

fn written(layout: &Arc<Layout>, format: Format, records: &[Value]) -> String {
    written_with(layout, format, records, WriteOptions::default()).0
}

/// The file, and the warning.
fn written_with(
    layout: &Arc<Layout>,
    format: Format,
    records: &[Value],
    options: WriteOptions,
) -> (String, Option<String>) {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("records");
    let mut writer =
        RecordWriter::new(OutputFile::open(&path, false).unwrap(), format, Arc::clone(layout), &[], options)
            .unwrap();
    for record in records {
        let text = writer.text(&layout.from_json(record).unwrap()).unwrap();
        writer.push(text).unwrap();
    }
    let warning = writer.finish().unwrap();
    (std::fs::read_to_string(path).unwrap(), warning)
}

/// The cells of each row, as a reader sees them that knows nothing of apostrophes.
fn cells_of(file: &str) -> Vec<Vec<String>> {
    let (mut reader, mut input) = (csv_core::Reader::new(), file.as_bytes());
    let (mut rows, mut cells, mut cell) = (Vec::new(), Vec::new(), [0; 64]);
    loop {
        let (result, read, length) = reader.read_field(input, &mut cell);
        let csv_core::ReadFieldResult::Field { record_end } = result else { return rows };
        input = &input[read..];
        cells.push(String::from_utf8(cell[..length].to_vec()).unwrap());
        if record_end {
            rows.push(std::mem::take(&mut cells));
        }
    }
}

#[test]
fn a_file_as_people_save_it_reads_like_a_clean_one() {
    let layout = layout("zip:string size:f64 ok:bool note:string?");
    let clean = [
        json!({"zip": "007", "size": 1.5, "ok": true, "note": "a,\"b\";"}),
        json!({"zip": "8", "size": -2.0, "ok": false, "note": null}),
    ];
    let files = [
        "zip,size,ok,note\n007,1.5,true,\"a,\"\"b\"\";\"\n8,-2,false,",
        "\u{feff}Zip;Size;OK;Note;;\r\n;;;;;\r\n007;1,5;TRUE;\"a,\"\"b\"\";\";;\r\n\r\n8;-2;FALSE;;;\r\n;;;;;\r\n",
        "sep=;\r\"note\";\"ok\";\"size\";\"zip\"\r\"a,\"\"b\"\";\";\"true\";\"1.5\";\"007\"\r\"\";\"false\";\" -2 \";\"8\"\r",
        "\nzip\tsize\tok\tnote\n007\t1.5\ttrue\t\"a,\"\"b\"\";\"\n8\t-2\tfalse\t\n",
        &format!("\u{feff} {:#}\r\n", json!(clean)),
        &json!(clean).to_string(),
    ];
    for file in files {
        assert_eq!(read(&layout, file.as_bytes()).unwrap(), clean, "{file}");
    }
    for empty in ["[]", "[ ]\n", "zip,size\n", ""] {
        assert_eq!(read(&layout, empty.as_bytes()).unwrap(), [] as [Value; 0]);
    }
}

#[test]
fn a_header_may_have_spaces_and_text_keeps_its_own_and_a_comment_is_named() {
    let layout = layout("id:u8 first_name:string");
    assert_eq!(read(&layout, b"Id, First Name\n1, tea\n").unwrap(), [json!({"id": 1, "first_name": " tea"})]);
    for comment in ["# export", "# export, today"] {
        let (line, why) = read(&layout, format!("{comment}\nid,first_name\n").as_bytes()).unwrap_err();
        assert!(line == 1 && why.contains("comments"), "{why}");
    }
}

#[test]
fn a_bad_file_is_refused_with_its_line_and_cause() {
    let layout = layout("id:u8 name:string");
    let endless = [b"id,name\n1,\"".as_slice(), &[b'x'; 100_000]].concat();
    let cases: [(&[u8], u64, &str); 13] = [
        (b"id,name\r\n1,\"a\r\nb\"\r\n\r\n256,c\r\n", 5, "field `id`"),
        (b"id,name\n1,\"a\n2,b\n", 2, "never closed"),
        (b"id,name\n1,a,b\n", 2, "column 3 has no name"),
        (b"id,name\n1\n", 2, "has 1 cells"),
        (b"id,name\n,a\n", 2, "`id` is missing"),
        (b"1,a\n", 1, "the first row of a CSV file names the fields"),
        (b"id,ID\n", 1, "occurs twice"),
        (b"id,name\n1,M\xfcller\n", 2, "CSV UTF-8"),
        (b"\xff\xfei\0d\0,\0", 0, "UTF-16"),
        (&endless, 2, "longer than"),
        (br#"[{"id":1,"name":"]"},{"id":2"#, 2, "cut short"),
        (br#"[{"id":1,"name":"a"},7]"#, 2, "object"),
        (br#"[{"id":1,"name":"a"}] []"#, 1, "more text follows"),
    ];
    for (file, line, cause) in cases {
        let refused = read(&layout, file).unwrap_err();
        assert!(refused.0 == line && refused.1.contains(cause), "{cause}: {refused:?}");
    }
}

#[test]
fn exported_text_is_no_formula_and_numbers_stay_numbers() {
    let records = ["=1+1", " @a", "-x", "'=", "it's"].map(|text| json!({"text": text, "number": -1}));
    assert_eq!(
        written(&layout("text:string number:i8"), Format::Csv, &records),
        "\u{feff}text,number\r\n'=1+1,-1\r\n' @a,-1\r\n'-x,-1\r\n''=,-1\r\nit's,-1\r\n"
    );
}

#[test]
fn plain_text_has_quotes_around_text_that_looks_missing() {
    let records =
        [json!(null), json!(""), json!("NULL"), json!("+41")].map(|note| json!({"k": 1, "note": note}));
    let plain = WriteOptions { plain_text: true };
    let (file, warning) = written_with(&layout("k:u8 note:string?"), Format::Csv, &records, plain);
    assert_eq!((&*file, warning), ("k,note\r\n1,\r\n1,\"\"\r\n1,\"NULL\"\r\n1,+41\r\n", None));
}

proptest! {
    #[test]
    fn another_reader_gets_each_text_or_the_warning_counts_the_cell(
        texts in prop::collection::vec(["NA|[ '=+@a,;\"\t\r\n-]{0,3}"; 2], 0..5),
        plain_text: bool,
    ) {
        let records: Vec<Value> = texts.iter().map(|[key, note]| json!({"key": key, "note": note})).collect();
        let options = WriteOptions { plain_text };
        let (file, warning) = written_with(&layout("key:string note:string?"), Format::Csv, &records, options);

        let rows = cells_of(&file);
        prop_assert_eq!(rows.len(), texts.len() + 1);
        let changed = rows[1..].iter().flatten().zip(texts.iter().flatten()).filter(|(cell, text)| cell != text).count();
        let counted = warning.map_or(0, |warning| warning.split(' ').next().unwrap().parse().unwrap());
        prop_assert_eq!(counted, changed);
        prop_assert!(!plain_text || changed == 0);
    }

    #[test]
    fn what_is_written_reads_back_in_every_format(texts in prop::collection::vec(("[ '=a,;\"\t\r\n\\]]{0,3}", prop::option::of("null|[ '=a\"]{0,3}")), 0..4)) {
        let both: Vec<Value> = texts.iter().map(|(key, note)| json!({"key": key, "note": note})).collect();
        let keys: Vec<Value> = texts.iter().map(|(key, _)| json!({"key": key})).collect();
        for (layout, records) in [(layout("key:string note:string?"), both), (layout("key:string"), keys)] {
            for format in [Format::Csv, Format::Json, Format::Ndjson] {
                prop_assert_eq!(&read(&layout, written(&layout, format, &records).as_bytes()).unwrap(), &records);
            }
        }
    }
}
