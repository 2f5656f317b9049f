//! What has two meanings is refused, and each flag that the refusal names gives one of them. What has one meaning loads.

use clap::Parser;
use serde_json::{Value, json};
use tabularaft::schema::{FieldType, TableDef, TableKind};

use super::tests::{layout, read_into};
use super::*;

#[derive(Parser)]
struct Flags {
    #[command(flatten)]
    options: ReadOptions,
    /// The options conflict with it.
    #[arg(long)]
    all: bool,
}

/// The values of the field `v` after the key `k`, in the order of the file.
fn load(of: &str, file: &str, flags: &str) -> Result<Value, String> {
    let words = flags.split_whitespace().map(|word| word.trim_matches('\''));
    let options = Flags::parse_from(std::iter::once("load").chain(words)).options;
    let (records, _) =
        read_into(TableKind::Set, &layout(&format!("k:string v:{of}")), file.as_bytes(), options)?;
    Ok(records.iter().map(|record| record["v"].clone()).collect())
}

#[test]
fn each_flag_of_a_refusal_gives_its_meaning() {
    let hex_or_base64 = [("--hex v", json!(["yv66vg=="])), ("--base64 v", json!(["CAFEBABE"]))];
    let escaped_or_csv = |escaped, csv| [("--escaped-tsv", escaped), ("--format csv --missing ''", csv)];
    for (of, file, meanings) in [
        ("string?", "k,v\na,NULL\n", [("--missing NULL", json!([null])), ("--missing ''", json!(["NULL"]))]),
        ("bytes", "k,v\na,CAFEBABE\n", hex_or_base64.clone()),
        ("bytes?", "\n{\"k\":\"a\",\"v\":\"CAFEBABE\"}", hex_or_base64),
        ("bytes", "k,v\na,0x00ff00\n", [("--hex v", json!(["AP8A"])), ("--base64 v", json!(["0x00ff00"]))]),
        (
            "string?",
            "k\tv\na\tone\\ntwo\nb\t\\N\n",
            escaped_or_csv(json!(["one\ntwo", null]), json!(["one\\ntwo", "\\N"])),
        ),
        ("string", "k\tv\na\t\"Deluxe\"\n", escaped_or_csv(json!(["\"Deluxe\""]), json!(["Deluxe"]))),
        ("string?", "k\nC:\\\\tmp\n", escaped_or_csv(json!([null]), json!([null]))),
        (
            "string?",
            "\"k\",\"v\"\n1,\"\"\n",
            [("--missing '\"\"'", json!([null])), ("--missing ''", json!([""]))],
        ),
    ] {
        let why = load(of, file, "").unwrap_err();
        assert!(why.starts_with("line 2") && why.lines().count() == 1, "{why}");
        for (flags, values) in meanings {
            assert!(why.contains(flags.split(" --").next().unwrap()), "{flags}: {why}");
            assert_eq!(load(of, file, flags), Ok(values), "{file} {flags}");
        }
    }
}

#[test]
fn a_file_with_one_meaning_gets_no_refusal() {
    for (of, file, values) in [
        ("string", "k,v\na,NA\n", json!(["NA"])),
        ("string", "k,v\na,x\na,x\n", json!(["x", "x"])),
        ("bytes?", "k,v\na,AAAA\nb,\nc,AP8=\n", json!(["AAAA", null, "AP8="])),
        ("bytes", r#"{"k":"a","v":"AAAAAAAA"} {"k":"b","v":"CAFE"}"#, json!(["AAAAAAAA", "CAFE"])),
        ("string?", "k,v\na,\"\"\nb,\n", json!(["", null])),
        ("string?", "\"k\",\"v\"\n\"a\",\"\"\n\"b\",\n", json!(["", null])),
        ("string?", "\"k\",\"v\"\n\"a\",\"\"\n", json!([null])),
        (
            "string",
            "k\tv\na\tC:\\temp\nb\tC:\\Users\nc\t\"a, b\"\n",
            json!(["C:\\temp", "C:\\Users", "a, b"]),
        ),
        ("u8", "k,v\na,1\nk,v\nb,2\n", json!([1, 2])),
        ("string", "k,v\na,x\n\u{feff}k,v\n\"k\",v\n", json!(["x", "v"])),
        ("string", "Stock\nk,v\na,x\n", json!(["x"])),
        ("u8", "K\nk,v\na,1\n\"v\",\"k\"\n2,b\n", json!([1, 2])),
        ("u8", "#TYPE t\nk,v\na,1\n#TYPE t\nk,v\nb,2\n\u{feff}March,\nk,v\nc,3\n", json!([1, 2, 3])),
        ("u8?", "k\na\n\u{feff}k\nb\n", json!([null, null])),
        ("bytes", "k,v\na,0cc175b9c0f1b6a8\nb,AP8=\nc,wxyz\n", json!(["0cc175b9c0f1b6a8", "AP8=", "wxyz"])),
    ] {
        assert_eq!(load(of, file, ""), Ok(values), "{file}");
    }
}

#[test]
fn a_title_or_a_second_header_that_could_be_a_record_is_refused() {
    for (file, start) in [
        ("Stock,\nk,v\na,x\n", "line 1: it stands above the header"),
        ("k,v\na,x\nV,K\ny,b\n", "line 3: the row looks like a second header"),
        ("k,v\na,x\n\"k\",\"v\"\n", "line 3: the row looks like a second header"),
        ("k,v\na,x\n\u{feff}b,y\n", "line 3: a byte-order mark"),
    ] {
        let why = load("string", file, "").unwrap_err();
        assert!(why.starts_with(start), "{why}");
        assert_eq!(load("string", file, "--one-header").is_ok(), why.contains("--one-header"), "{why}");
    }

    let why = load("f64", "a;1,250\nk;v\nb;2\n", "").unwrap_err();
    assert!(why.contains("above the header"), "{why}");
}

#[test]
fn the_rows_of_a_first_file_are_no_title_of_a_second_file_with_more_columns() {
    let layout = layout("id:u8 name:string note:string?");
    let file = b"id,name\n1,a\nid,name,note\n2,\"b\nid,name,note\",x\n";
    let (records, _) = read_into(TableKind::Set, &layout, file, ReadOptions::default()).unwrap();
    assert_eq!(
        records,
        [
            json!({"id": 1, "name": "a", "note": null}),
            json!({"id": 2, "name": "b\nid,name,note", "note": "x"})
        ]
    );
}

#[test]
fn a_slip_among_digests_does_not_make_base64_of_them() {
    for slip in ["NULL", "TODO", "Occ175b9c0f1b6a8"] {
        let why = load("bytes", &format!("k,v\na,{slip}\nb,0cc175b9c0f1b6a8\n"), "").unwrap_err();
        assert!(why.contains("--hex v"), "{why}");
    }
}

#[test]
fn beside_the_escaped_null_no_other_word_gets_a_question() {
    let why = load("string?", "k\tv\na\t\\N\nb\tNA\n", "").unwrap_err();
    assert!(why.contains("--escaped-tsv") && !why.contains("--missing"), "{why}");
}

#[test]
fn different_rows_of_one_key_load_only_into_a_bag_or_with_the_flag() {
    for (file, place) in [
        ("k,v\na,x\nb,y\na,z\n", "line 4: line 2"),
        (r#"[{"k":"a","v":"x"},{"k":"b","v":"y"},{"k":"a","v":"z"}]"#, "item 3: item 1"),
    ] {
        let why = load("string", file, "").unwrap_err();
        assert!(why.starts_with(place) && why.contains("--keep-last"), "{why}");
        assert_eq!(load("string", file, "--keep-last"), Ok(json!(["x", "y", "z"])));
        read_into(TableKind::Bag, &layout("k:string v:string"), file.as_bytes(), ReadOptions::default())
            .unwrap();
    }
}

#[test]
fn one_run_names_each_kind_of_fault_once() {
    let layout = layout("k:u8 n:u8? note:string? blob:bytes?");
    let file = "k\tn\tnote\tblob\tcolour\n1\tNULL\ta\tcafe\t\n1\t2\tb\\nc\t00ff00\t\n2\t300\tNA\t\t\n3\t301\t\t\t\n4\n";
    let options = ReadOptions { skipped: vec!["color".to_owned()], ..ReadOptions::default() };
    let why = read_into(TableKind::Set, &layout, file.as_bytes(), options).unwrap_err();

    let wanted = [
        ("line 1:", "--skip-column `color` matches no column"),
        ("line 1:", "there is no field `colour`"),
        ("line 2 (and 1 more):", "--missing NULL --missing NA"),
        ("line 3:", "--escaped-tsv"),
        ("line 3", "--hex blob"),
        ("line 3:", "--keep-last"),
        ("line 4 (and 1 more):", "column 2 has `300`"),
        ("line 6:", "the row ends after column 1"),
    ];
    assert_eq!(why.lines().count(), wanted.len(), "{why}");
    for (line, (place, cause)) in why.lines().zip(wanted) {
        assert!(line.starts_with(place) && line.contains(cause), "{cause}: {why}");
    }
}

#[test]
fn a_flag_for_bytes_must_name_a_field_of_bytes() {
    for flags in ["--hex k", "--base64 w", "--hex v --base64 v"] {
        assert!(load("bytes", "k,v\n", flags).unwrap_err().contains("names no field of bytes"), "{flags}");
    }
    assert!(load("bytes", r#"{"k":"a","v":"AP8="}"#, "--hex v").is_err());
}

#[test]
fn a_key_past_its_limit_stops_the_check_wherever_it_stands() {
    let layout = layout("k:string");
    let def = TableDef::builder("t").unwrap().field("k", FieldType::String).key("k").build().unwrap();
    for later_rows in [0, 100_000] {
        let file = format!("k\na\n{}\n{}", "x".repeat(300_000), "b\n".repeat(later_rows));
        let reader = RecordReader::new(layout.clone(), 1 << 20, ReadOptions::default()).unwrap();
        let why = CheckedFile::read(file.as_bytes(), reader, def.clone()).err().unwrap().messages();
        assert!(why.len() == 1 && why[0].starts_with("line 3: the key has"), "{why:?}");
    }
}
