//! What the refusal of a value shows and advises.

use std::sync::Arc;

use serde_json::json;
use tabularaft::schema::__private::Named;
use tabularaft::schema::Layout;

use super::csv_numbers::DecimalMark;
use super::tests::{layout, read_with};
use super::*;

const TYPES: &str = "bool u8 i64 u128 nonzero-i8 f32 f64 char string node-name table-name position bytes bytes<3> uuid \
    timestamp system-time date duration ip ipv4 ipv6 socket-addr list<string> set<bytes> array<f64,2> map<u8> map<u16,bool> \
    map<tuple<u8,u8>,json> tuple<u8,string> struct<city:string,zip:u32?> enum<free,paid> enum<Text:string,Empty>";
const PROGRAMS: [&str; 7] = ["psql", "PostgreSQL", "MySQL", "sqlite", "pandas", "Python", "mongo"];

fn refusal(layout: &Arc<Layout>, file: &str, options: &ReadOptions) -> Option<String> {
    read_with(layout, file.as_bytes(), options.clone()).err()
}

/// Each type as a required and as an optional field `v`, and a tagged enum.
fn layouts() -> Vec<Arc<Layout>> {
    let tagged = json!({"tagged": {"tag": "kind", "variants": "enum<Text:struct<body:string>,Empty>"}});
    let tagged = Named::new("v", serde_json::from_value(tagged).unwrap());
    let tagged = Layout::new(1, vec![Named::new("k", "u8".parse().unwrap()), tagged]);

    let plain = TYPES.split(' ').flat_map(|of| ["", "?"].map(|mark| layout(&format!("k:u8 v:{of}{mark}"))));
    plain.chain([Arc::new(tagged)]).collect()
}

#[test]
fn the_refusal_of_each_type_shows_a_value_that_loads_in_the_same_file() {
    let usual = ReadOptions::default();
    let with_comma = ReadOptions { decimal_mark: Some(DecimalMark::Comma), ..usual.clone() };
    let escaped = ReadOptions { escaped_tsv: true, ..usual.clone() };
    let files = [
        ("k,v\n1,VALUE\n", &usual),
        ("k;v\n1;VALUE\n", &usual),
        ("k\tv\n1\tVALUE\n", &usual),
        ("k,v\n1,VALUE\n", &with_comma),
        ("k;v\n1;VALUE\n", &with_comma),
        ("k\tv\n1\tVALUE\n", &escaped),
        (r#"{"k":1,"v":VALUE}"#, &usual),
        (r#"[{"k":1,"v":VALUE}]"#, &usual),
    ];
    for layout in layouts() {
        for (file, options) in files {
            let is_json = !file.starts_with('k');
            let wrong = if is_json { [r#""no! no!""#, "[[[]]]", "null"] } else { ["no! no!", "1.2.3", ""] };
            let refusals = wrong.map(|wrong| refusal(&layout, &file.replace("VALUE", wrong), options));
            let of = &layout.fields()[1].of;
            assert!(refusals.iter().any(Option::is_some) || of.to_string().starts_with("string"), "{of}");

            for why in refusals.into_iter().flatten() {
                let (_, rest) = why.split_once("a value that loads is `").expect(&why);
                let (shown, _) = rest.split_once('`').unwrap();
                assert_eq!(refusal(&layout, &file.replace("VALUE", shown), options), None, "{why}");
                assert!(!PROGRAMS.iter().any(|program| why.contains(program)), "{why}");
            }
        }
    }
}

#[test]
fn a_refusal_names_a_program_only_if_the_value_shows_that_program() {
    for (of, file, program, advice) in [
        ("timestamp", r#"{"k":1,"v":{"$date":"2026-03-01T12:00:00Z"}}"#, Some("mongo"), "sed"),
        ("string", r#"{"k":1,"v":{"$oid":"65f0"}}"#, Some("mongo"), "sed"),
        ("list<date>", r#"{"k":1,"v":[{"$date":"2026-03-01"}]}"#, Some("mongo"), "sed"),
        ("timestamp", r#"{"k":1,"v":{"$date":{"$numberLong":"-5"}}}"#, Some("mongo"), "its plain value"),
        ("string", "k\tv\n1\t\"a \\\"b\\\"\"\n", None, "its own quote twice"),
        ("i64", "k;v\n1;1,23457E+11\n", None, "all its digits"),
        ("list<string>", "k;v\n1;{a,b}\n", Some("PostgreSQL"), "to_json(COLUMN)"),
        ("bytes", "k,v\n1,b'\\x00'\n", Some("Python"), "hex()"),
        ("string", r#"{"k":1,"v":{"0":"a"}}"#, Some("pandas"), "orient"),
        ("string", r#"{"k":1,"v":{"city":"Zug"}}"#, None, "`\"text\"`"),
        ("list<string>", "k;v\n1;{'a', 'b'}\n", None, "text"),
        ("u8", r#"{"k":1,"v":"C:\\"}"#, None, "`42`"),
        ("u8", "[[1,2]]", None, "one object"),
        ("u8", "k\tv\n1\t\"a;b\"\n", None, "--escaped-tsv"),
        ("timestamp", "k,v\n1,2026-03-01 12:00:00\n", None, "concat(COLUMN, 'Z')"),
        ("timestamp", "k,v\n1,01.03.2026 12:00\n", None, "the year first"),
        ("timestamp", "k,v\n1,1772366400\n", None, "unit"),
        ("i64", "k,v\n1,1.23457E+11\n", None, "all its digits"),
        ("i64?", r#"{"k":1,"v":"NA"}"#, None, "as null"),
        ("i64?", "k,v\n1,\"NA\"\n", None, "as an empty cell"),
    ] {
        let why = refusal(&layout(&format!("k:u8 v:{of}")), file, &ReadOptions::default()).unwrap();
        assert_eq!(PROGRAMS.into_iter().find(|name| why.contains(name)), program, "{why}");
        assert!(why.contains(advice), "{why}");
    }
}

#[test]
fn a_large_type_gets_no_example() {
    let layout = layout("k:u8 v:array<array<array<u16,256>,256>,256>");
    let why = refusal(&layout, "k,v\n1,3\n", &ReadOptions::default()).unwrap();
    assert!(why.contains("column 2") && !why.contains("a value that loads"), "{why}");
}
