use std::sync::Arc;

use proptest::prelude::*;
use serde_json::{Value, json};
use tabularaft::schema::__private::Named;
use tabularaft::schema::{FieldType, Layout, TableDef, TableKind};

use super::*;
use crate::files::output_file::OutputFile;
use crate::files::text_file::TextInput;

const TRICKY_TEXT: &str = "null|NA|\\\\N|[kK]ey|note|key,note,blob|[ '=an,;\"\t\r\n\\\\\u{feff}\\]]{0,3}";

pub(super) fn layout(fields: &str) -> Arc<Layout> {
    let field =
        |text: &str| text.split_once(':').map(|(name, of)| Named::new(name, of.parse().unwrap())).unwrap();
    Arc::new(Layout::new(1, fields.split(' ').map(field).collect()))
}

fn read(layout: &Arc<Layout>, input: &[u8]) -> Result<Vec<Value>, String> {
    read_with(layout, input, ReadOptions::default()).map(|(records, _)| records)
}

/// As [`read_into`], for a bag.
pub(super) fn read_with(
    layout: &Arc<Layout>,
    input: &[u8],
    options: ReadOptions,
) -> Result<(Vec<Value>, String), String> {
    read_into(TableKind::Bag, layout, input, options)
}

/// The records and the notes, or the refusals, in a line each. The first field is the key of a set.
pub(super) fn read_into(
    kind: TableKind,
    layout: &Arc<Layout>,
    input: &[u8],
    options: ReadOptions,
) -> Result<(Vec<Value>, String), String> {
    let mut def =
        TableDef::builder("t").unwrap().kind(kind).field("k", FieldType::U64).key("k").build().unwrap();
    def.shape = layout.shape(1);
    def.key = Vec::from_iter((kind != TableKind::Bag).then(|| layout.fields()[0].name.clone()));

    let text = TextInput::of(std::io::Cursor::new(input.to_vec()), None).text;
    let reader = RecordReader::new(Arc::clone(layout), 1_000, options)?;
    let mut file = CheckedFile::read(text, reader, def).map_err(|refusals| refusals.messages().join("\n"))?;
    let mut records = Vec::new();
    while let Some(batch) = file.batches.next().unwrap() {
        records.extend(batch.records.iter().map(|record| layout.to_json(record).unwrap()));
    }
    Ok((records, file.notes.join("\n")))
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
        &format!("{:#}\n{:#}\n", clean[0], clean[1]),
        &format!("{}\r\n\u{feff}{}", json!([clean[0]]), json!([clean[1]])),
        "Stock, on \"1 March\"\n# by Ann\nZip,all\n\n;;\nzip;size;ok;note\n007;1.5;true;\"a,\"\"b\"\";\"\n8;-2;false;\n",
        "[2026] draft\nzip , size, ok,  note\n007 , 1.5, true,  \"a,\"\"b\"\";\" \n8   , -2, false, \n",
        "zip,size,ok,note\n007,1.5,true,\"a,\"\"b\"\";\"\n\u{feff}\"Note\",ok,size,zip\n,false,-2,8\n",
    ];
    for file in files {
        assert_eq!(read(&layout, file.as_bytes()).as_deref(), Ok(&clean[..]), "{file}");
        for bytes_of in [u16::to_le_bytes, u16::to_be_bytes] {
            let marked = format!("\u{feff}{}", file.trim_start_matches('\u{feff}'));
            let saved: Vec<u8> = marked.encode_utf16().flat_map(bytes_of).collect();
            assert_eq!(read(&layout, &saved).unwrap(), clean, "{file}");
        }
    }
    for empty in ["[]", "[ ]\n", "zip,size\n", ""] {
        assert_eq!(read(&layout, empty.as_bytes()).unwrap(), [] as [Value; 0]);
    }
}

#[test]
fn only_a_column_whose_name_has_a_space_loses_its_spaces() {
    let layout = layout("id:u8 a:string b:string");
    let records = read(&layout, b"Id, A,B\n1, tea , milk\n2, \" tea\",\n").unwrap();
    assert_eq!(
        records,
        [json!({"id": 1, "a": "tea ", "b": " milk"}), json!({"id": 2, "a": " tea", "b": ""})]
    );
}

#[test]
fn a_bad_file_is_refused_with_its_line_and_cause() {
    let layout = layout("id:u8 name:string");
    let endless = [b"id,name\n1,\"".as_slice(), &[b'x'; 100_000]].concat();
    let commas = [b"id,name\n1".as_slice(), &[b','; 70_000]].concat();
    let large = format!(r#"{{"id":1,"name":"{}"}}"#, "x".repeat(1_000));
    let cases: [(&[u8], &str, &str); 23] = [
        (b"id,name\r\n1,\"a\r\nb\"\r\n\r\n256,c\r\n", "line 5", "field `id`"),
        (b"Title\r\n\r\nid,name\r\n256,c\r\n", "line 4", "field `id`"),
        (b"id,name\n1,\"a\n2,b\n", "line 2", "never closed"),
        (b"id,name\n1,a,b\n", "line 2", "column 3 has no name"),
        (b"id,name\n1\n", "line 2", "ends after column 1"),
        (b"id,name\n,a\n", "line 2", "`id` is missing"),
        (b"1,a\n", "line 1", "CSV needs a header"),
        (b"// today\n{\"id\":1}", "line 1", "comments"),
        (b"id,ID\n", "line 1", "occurs twice"),
        (b"id,name\n1,M\xfcller\n", "line 2", "--encoding windows-1252"),
        (b"[\n{\"id\":1,\"name\":\"M\xfcller\"}]", "line 2", "--encoding windows-1252"),
        (b"\xff\xfei\0d\0\n\0\0\xd8", "cannot be read", "no text in UTF-16LE"),
        (b"i\0d\0,\0", "line 1", "--encoding windows-1252"),
        (b"\x1f\x8b\x08\0", "line 1", "compressed"),
        (&endless, "line 2", "longer than"),
        (&commas, "line 2", "more than 65536 cells"),
        (large.as_bytes(), "line 1", "the limit is 1000"),
        (br#"[{"id":1,"name":"]"},{"id":2"#, "item 2", "cut short"),
        (br#"[{"id":1,"name":"]"},"#, "item 2", "cut short"),
        (br#"[{"id":1,"name":"a"},7]"#, "item 2", "object"),
        (b"\n{\"id\":1,\n\"name\": x}", "line 2", "column 9 of line 3"),
        (br#"{"id":1,"name":"a","id":2}"#, "line 1", "twice"),
        (br#"{"id":1,"name":"a","colour":2}"#, "line 1", "colour"),
    ];
    for (file, place, cause) in cases {
        let why = read(&layout, file).unwrap_err();
        assert!(why.starts_with(place) && why.contains(cause) && why.lines().count() == 1, "{cause}: {why}");
    }
}

#[test]
fn cells_and_line_ends_may_lie_across_the_reads_of_a_long_file() {
    let layout = layout("id:u32 note:string");
    let rows: String = (0..30_000).map(|id| format!("{id}, \"{}\"\"\" \r\n", "é".repeat(id % 7))).collect();
    let records = read(&layout, format!("id, note\r\n{rows}").as_bytes()).unwrap();
    assert!(
        records.into_iter().eq((0..30_000).map(|id| json!({"id": id, "note": "é".repeat(id % 7) + "\""})))
    );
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
fn a_single_column_of_numbers_shows_its_decimal_mark() {
    let (layout, records) = (layout("price:f64"), [json!({"price": 1.125}), json!({"price": 1.5e300})]);
    assert_eq!(read(&layout, written(&layout, Format::Csv, &records).as_bytes()).unwrap(), records);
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
    fn each_dump_loads_without_a_flag(
        rows in prop::collection::vec(
            (TRICKY_TEXT, prop::option::of(TRICKY_TEXT), prop::option::of("|AAAA|0xCAFE12|deadbeef|NULL|\\+/8=|AP8=")),
            0..4,
        ),
        columns in 1_usize..=3,
    ) {
        let fields = ["key:string", "note:string?", "blob:bytes?"];
        let layout = layout(&fields[..columns].join(" "));
        let record = |(key, note, blob): &(String, Option<String>, Option<String>)| {
            let members = [("key", json!(key)), ("note", json!(note)), ("blob", json!(blob))];
            members.into_iter().take(columns).collect::<Value>()
        };
        let records: Vec<Value> = rows.iter().map(record).collect();

        for format in [Format::Csv, Format::Json, Format::Ndjson] {
            let file = written(&layout, format, &records);
            prop_assert_eq!(read(&layout, file.as_bytes()), Ok(records.clone()), "{}", file);
        }
    }
}
