//! Files as databases and pandas write them.

use proptest::prelude::*;
use serde_json::{Value, json};
use tabularaft::schema::__private::Named;
use tabularaft::schema::Layout;

use super::tests::{layout, read_with};
use super::*;

fn read(fields: &str, file: &str, options: ReadOptions) -> Result<(Vec<Value>, String), String> {
    read_with(&layout(fields), file.as_bytes(), options)
}

fn value(of: &str, file: &str) -> Result<Value, String> {
    Ok(read(&format!("k:u8 v:{of}"), file, ReadOptions::default())?.0[0]["v"].clone())
}

fn escaped() -> ReadOptions {
    ReadOptions { escaped_tsv: true, ..ReadOptions::default() }
}

#[test]
fn a_cell_with_one_value_loads() {
    for (of, cells, wanted) in [
        ("bool", "t|1|True|YES|1.0|WAHR|Vrai|VERDADERO|истина|doğru", json!(true)),
        ("bool?", "f|0|N|FALSCH|faux|FALSO|ONWAAR|EPÄTOSI|fałsz|yanlış", json!(false)),
        ("i64?", "31.0|31.|+31.00|3.1e1|310e-1", json!(31)),
        ("u8", "0.0|-0.0|0.000", json!(0)),
        ("i64", "-9007199254740991.0", json!(-9_007_199_254_740_991_i64)),
        ("f32", "12345679000|1.2345679e10", json!(1.234_567_9e10)),
        ("f64", ".5|+0.5|00.5|5.E-1", json!(0.5)),
        (
            "timestamp",
            "2026-03-01 12:00:00+00|2026-03-01T13:00:00.000+0100|2026-03-01 12:00 UTC|2026-03-01 06:30:00 -0530",
            json!("2026-03-01T12:00:00Z"),
        ),
        (
            "date",
            "2026-03-01T00:00:00.000|2026/03/01|1 Mar 2026|01-March-2026|\"Mar 1, 2026\"",
            json!("2026-03-01"),
        ),
        ("bytes", r"\x00ff|AP8=", json!("AP8=")),
    ] {
        for cell in cells.split('|') {
            assert_eq!(value(of, &format!("k,v\n1,{cell}\n")), Ok(wanted.clone()), "{cell}");
        }
    }
}

#[test]
fn a_cell_in_doubt_is_quoted_with_its_column_and_the_way_out() {
    for (of, cells, way_out) in [
        ("i64", "31.5|31.0000000000000000001|1e-1|.|e1", "expected i64"),
        ("u8", "256.0|-1.0", "expected u8"),
        ("i64", "1.000|-31.000|'-1.000", "--decimal-mark"),
        ("i64", "9007199254740992.0|1.23457E+11", "rounded"),
        ("i64", "1 23|12 3456|1234 567|0 123|1  234", "expected i64"),
        ("f64", "0.123 456|1 234.567 8", "expected f64"),
        ("bool", "2|-1", "expected bool"),
        ("f32", "16777217", "exactly"),
        (
            "timestamp",
            "2026-03-01 12:00:00|2026-03-01|01-03-26 12:00:00+00|2026-03-01 12:00:00 CST|2026-03-01 12:00 UTC+1",
            "zone",
        ),
        ("timestamp", "1772366400", "unit"),
        ("date", "2026-03-01 00:00:01|2026-03-01T00:00:00Z|01/03/26|01/03/2026|1 Mar 26", "date"),
        ("bytes", r"b'\x00'|\x0|\x+1", "hex"),
    ] {
        for cell in cells.split('|') {
            let why = value(of, &format!("k,v\n1,{cell}\n")).unwrap_err();
            assert!(why.contains(&format!("column 2 has `{cell}`")) && why.contains(way_out), "{why}");
        }
    }
}

#[test]
fn json_takes_the_same_forms_and_keeps_its_types() {
    for (of, member, wanted) in [
        ("i64?", "31.0", Some(json!(31))),
        ("bool", "1", Some(json!(true))),
        ("bytes", r#""\\x00ff""#, Some(json!("AP8="))),
        ("i64", "4503599627370497.5", None),
        ("i64", r#""1.000""#, None),
        ("string", "7", None),
        ("bytes", "1234", None),
    ] {
        assert_eq!(value(of, &format!(r#"[{{"k":1,"v":{member}}}]"#)).ok(), wanted, "{member}");
    }
}

#[test]
fn a_refused_export_names_the_flag_or_the_option() {
    for (file, way_out) in [
        ("k\tv\n1\t\"Deluxe\" kit\n", "--escaped-tsv"),
        ("k,v\n1,a\n2,\"open\n3,b\n4,\"c\"\n", "opens column 2 in line 3 closes in line 5"),
        ("v,k\n\"a\nb\",\"1\n", "in line 3 is never closed"),
        (",k,v\n0,1,a\n", "--skip-column ''"),
        ("1,a\n", "-header"),
        ("1|a\n", "-csv"),
        (r#"{"k":{"0":1},"v":{"0":"a"}}"#, "orient"),
        (r#"{"columns":["k","v"]}"#, "orient"),
        (" row_to_json\n---\n", "-At"),
        (r#"{"k":1,"v":"\\"a"}"#, "-At"),
        ("PK\x03\x04\x14\0", "workbook"),
    ] {
        let why = value("string", file).unwrap_err();
        assert!(why.contains(way_out), "{why}");
    }
    assert!(read("v:bytes", "v\nwxyz\n", escaped()).unwrap_err().contains("hex(COLUMN)"));
    assert!(value("i64?", "k\tv\n1\t\\N\n").unwrap_err().contains("--escaped-tsv"));
    assert!(read("v:string", "v\nC:\\Users\n", escaped()).unwrap_err().contains("backslash"));
}

#[test]
fn only_titles_cells_that_span_lines_and_lost_apostrophes_get_a_note() {
    for (file, note) in [
        ("k,v\na,\"b\nc,12\"\n", "1 cell spans lines, first in line 2"),
        ("k,v\n'+41,'\nb,'tis\n", "2 texts have lost the apostrophes"),
        ("\"k\"\t\"v\"\n\"a\" \t\"\"\n\n", ""),
        ("k, v\na, \"\"\n,\n", ""),
        ("Stock\nk,v\n", "1 line was skipped as a title"),
    ] {
        let (_, said) = read("k:string v:string?", file, ReadOptions::default()).unwrap();
        assert!(said.starts_with(note) && said.is_empty() == note.is_empty(), "{said}");
    }
}

#[test]
fn a_skipped_name_matches_as_a_header_does_or_is_refused() {
    for (name, file, card) in [
        ("card_number", "Id,Card Number\n1,0\n", Some(json!(null))),
        ("card_number", r#"{"id":1,"card_number":"0"}"#, Some(json!(null))),
        ("Card-Number", r#"{"id":1,"card_number":"0"}"#, None),
        ("remark", r#"{"id":1,"card_number":"0"} {"id":2,"Remark":7}"#, Some(json!("0"))),
        ("Card Number", "id,Card Number,card_number\n1,0,7\n", Some(json!("7"))),
        ("card_numbr", "id,card_number\n1,0\n", None),
    ] {
        let options = ReadOptions { skipped: vec![name.to_owned()], ..ReadOptions::default() };
        match read("id:u8 card_number:string?", file, options) {
            Ok((records, _)) => assert_eq!(Some(&records[0]["card_number"]), card.as_ref(), "{name}"),
            Err(why) => assert!(card.is_none() && why.contains("matches no column"), "{why}"),
        }
    }
}

#[test]
fn a_skipped_member_never_takes_a_field_of_another_name_in_any_order_of_the_lines() {
    let mut status = Named::new("status", "string?".parse().unwrap());
    status.aliases.push("state".to_owned());
    let layout = Layout::new(1, vec![status]).into();
    let statuses = |skipped: &str, lines: [&str; 2]| {
        let options = ReadOptions { skipped: vec![skipped.to_owned()], ..ReadOptions::default() };
        let (records, _) = read_with(&layout, lines.join("\n").as_bytes(), options).unwrap();
        records.iter().map(|record| record["status"].clone()).collect::<Value>()
    };

    let own = r#"{"status":"open"}"#;
    for foreign in ["Status", "STATUS", " status", "state"] {
        let both = json!({"status": "open", foreign: 2}).to_string();
        assert_eq!(statuses(foreign, [own, &both]), json!(["open", "open"]), "{foreign}");
        assert_eq!(statuses(foreign, [&both, own]), json!(["open", "open"]), "{foreign}");
    }
    assert_eq!(statuses("status", [own, r#"{"state":"open"}"#]), json!([null, null]));
}

#[test]
fn any_space_may_stand_between_thousands() {
    for space in [" ", "\u{a0}", "\u{202f}", "\u{2009}"] {
        for (of, file, wanted) in [
            ("i64", "k,v\n1,-1 234 567\n", json!(-1_234_567)),
            ("u32?", "k;v\n1; 12 345,00 \n", json!(12_345)),
            ("f64", "k;v\n1;1 234,50\n", json!(1234.5)),
            ("f64", "k;v\n1;1 234,567\n", json!(1234.567)),
            ("f64", "k,v\n1,1 234.5\n", json!(1234.5)),
            ("string", "k,v\n1,1 234\n", json!(format!("1{space}234"))),
        ] {
            assert_eq!(value(of, &file.replace(' ', space)), Ok(wanted), "{file} with {space:?}");
        }
    }
}

#[test]
fn a_wide_row_may_have_its_columns_in_any_order() {
    let fields: Vec<_> = (0..100).map(|at| format!("f{at}:u8")).collect();
    let record: serde_json::Map<_, _> = (0..100).rev().map(|at| (format!("f{at}"), json!(at))).collect();
    let record = Value::from(record);
    assert_eq!(read(&fields.join(" "), &record.to_string(), ReadOptions::default()).unwrap().0, [record]);
}

proptest! {
    #[test]
    fn escaped_text_arrives_as_it_was(texts in prop::collection::vec(prop::option::of("[ '=N.n\"\t\n\\\\]{0,4}"), 0..5), is_mysql: bool) {
        let [tab, newline] = if is_mysql { ["\\\t", "\\\n"] } else { ["\\t", "\\n"] };
        let mut file = "a\tb\n".to_owned();
        for text in &texts {
            let cell = text.as_ref().map(|text| text.replace('\\', "\\\\").replace('\t', tab).replace('\n', newline));
            file += &format!("{0}\t{0}\n", cell.as_deref().unwrap_or("\\N"));
        }
        let wanted = texts.iter().map(|text| json!({"a": text, "b": text})).collect();
        prop_assert_eq!(read("a:string? b:string?", &file, escaped()), Ok((wanted, String::new())));
    }

    #[test]
    fn unquoted_rows_never_vanish_without_a_word(texts in prop::collection::vec("[a \"]{0,3}", 0..6), separator in "[,\t]") {
        let rows: Vec<_> = texts.iter().map(|text| format!("1{separator}{text}\n")).collect();
        let file = format!("k{separator}v\n{}", rows.concat());
        match read("k:u8 v:string", &file, ReadOptions::default()) {
            Ok((records, said)) => prop_assert_eq!(records.len() < texts.len(), said.contains("span")),
            Err(why) => prop_assert!(why.contains("quote") || why.contains("--escaped-tsv"), "{}", why),
        }
    }
}
