//! The words for a missing value, in CSV, in tab-separated CSV and in escaped text.

use serde_json::{Value, json};

use super::missing_words::{ESCAPED_NULL, MISSING_WORDS};
use super::tests::{layout, read_with};
use super::*;

/// Each separator, with whether the file is escaped.
const DIALECTS: [(char, bool); 4] = [(',', false), (';', false), ('\t', false), ('\t', true)];

/// The values of the cells, and the warnings.
fn read(
    of: &str,
    cells: &[&str],
    (separator, escaped_tsv): (char, bool),
    words: &[&str],
) -> Result<(Vec<Value>, Vec<String>), String> {
    let rows: Vec<_> = cells.iter().map(|cell| format!("1{separator}{cell}\n")).collect();
    let file = format!("k{separator}v\n{}", rows.concat());
    let missing_words = words.iter().map(|word| (*word).to_owned()).collect();
    let options = ReadOptions { escaped_tsv, missing_words, ..ReadOptions::default() };

    let (records, report) =
        read_with(&layout(&format!("k:u8 v:{of}")), file.as_bytes(), options).map_err(|(_, why)| why)?;
    Ok((records.iter().map(|record| record["v"].clone()).collect(), report.warnings))
}

#[test]
fn each_word_is_reported_with_the_flag_that_makes_it_a_missing_value() {
    for word in MISSING_WORDS.into_iter().filter(|word| *word != ESCAPED_NULL) {
        for dialect in DIALECTS {
            for of in ["string?", "bytes?", "json?", "i64?", "f64?", "bool?", "timestamp?", "list<u8>?"] {
                let said = match read(of, &[word], dialect, &[]) {
                    Ok((values, _)) if values == [Value::Null] => continue,
                    Ok((_, warnings)) => warnings.concat(),
                    Err(why) => why,
                };
                assert!(said.replace('\'', "").ends_with(&format!("give --missing {word}")), "{of}: {said}");
                assert_eq!(
                    read(of, &[word], dialect, &[word]),
                    Ok((vec![Value::Null], vec![])),
                    "{of} {word}"
                );
            }
        }
    }
}

#[test]
fn a_file_gets_one_warning_for_all_words_that_the_flag_does_not_name() {
    let cells = ["a", "NULL", "NA", "\\N", "NULL", "-999"];
    let (values, warnings) = read("string?", &cells, DIALECTS[0], &["NA", "-999"]).unwrap();
    assert_eq!(Value::from(values), json!(["a", "NULL", null, "\\N", "NULL", null]));
    assert_eq!(
        warnings,
        [
            "3 cells with NULL or \\N were loaded as text, first in line 3; if such a cell is a missing value, give \
          --missing NULL --missing '\\N'"
        ]
    );
}

#[test]
fn a_word_that_is_meant_as_a_value_stays_without_a_warning() {
    for (of, cell, dialect, words, wanted) in [
        ("string?", "\"NULL\"", DIALECTS[0], &[][..], "NULL"),
        ("string?", "\"NULL\"", DIALECTS[0], &["NULL"], "NULL"),
        ("string?", "\"NULL\"", DIALECTS[2], &["NULL"], "NULL"),
        ("string?", "\\\\N", DIALECTS[3], &["\\N"], "\\N"),
        ("string?", "NULL ", DIALECTS[0], &["NULL"], "NULL "),
        ("string?", "Nan", DIALECTS[0], &[], "Nan"),
        ("string", "NA", DIALECTS[0], &[], "NA"),
        ("enum<None,Some>?", "None", DIALECTS[0], &[], "None"),
    ] {
        assert_eq!(read(of, &[cell], dialect, words), Ok((vec![json!(wanted)], vec![])), "{cell}");
    }
}

#[test]
fn a_required_field_refuses_a_missing_value_and_does_not_advise_the_flag() {
    for (of, words) in [("string", &["NA"][..]), ("i64", &["NA"]), ("i64", &[])] {
        for dialect in DIALECTS {
            let why = read(of, &["NA"], dialect, words).unwrap_err();
            assert!(why.contains("is optional") && !why.contains("give --missing"), "{why}");
        }
    }
}

#[test]
fn the_flag_keeps_empty_text_apart_from_a_missing_value() {
    for (words, wanted) in [
        (&[][..], json!([null, null, "NA"])),
        (&["NA"], json!(["", "", null])),
        (&[""], json!([null, "", "NA"])),
        (&["NA", ""], json!([null, "", null])),
    ] {
        let (values, _) = read("string?", &["", "\"\"", "NA"], DIALECTS[0], words).unwrap();
        assert_eq!(Value::from(values), wanted, "{words:?}");
    }
    assert_eq!(read("i64?", &["", " NA "], DIALECTS[0], &["NA"]).unwrap().0, [Value::Null, Value::Null]);
}
