//! The words for a missing value, in CSV, in tab-separated CSV and in escaped text.

use serde_json::{Value, json};

use super::missing_words::{ESCAPED_NULL, MISSING_WORDS};
use super::tests::{layout, read_with};
use super::*;

/// Each separator, with whether the file is escaped.
const DIALECTS: [(char, bool); 4] = [(',', false), (';', false), ('\t', false), ('\t', true)];

/// The values of the cells.
fn read(
    of: &str,
    cells: &[&str],
    (separator, escaped_tsv): (char, bool),
    words: &[&str],
) -> Result<Vec<Value>, String> {
    let rows: Vec<_> = cells.iter().map(|cell| format!("1{separator}{cell}\n")).collect();
    let file = format!("k{separator}v\n{}", rows.concat());
    let missing_words = words.iter().map(|word| (*word).to_owned()).collect();
    let options = ReadOptions { escaped_tsv, missing_words, ..ReadOptions::default() };

    let (records, _) = read_with(&layout(&format!("k:u8 v:{of}")), file.as_bytes(), options)?;
    Ok(records.iter().map(|record| record["v"].clone()).collect())
}

#[test]
fn each_word_is_refused_with_the_flag_that_makes_it_a_missing_value() {
    for word in MISSING_WORDS.into_iter().filter(|word| *word != ESCAPED_NULL) {
        for dialect in DIALECTS {
            for of in ["string?", "bytes?", "json?", "i64?", "f64?", "bool?", "timestamp?", "list<u8>?"] {
                match read(of, &[word], dialect, &[]) {
                    Ok(values) if (of, word) == ("json?", "null") => assert_eq!(values, [Value::Null]),
                    Ok(values) => {
                        assert!(dialect.1 && word != "NULL" && values == [json!(word)], "{of} {word}")
                    }
                    Err(why) => assert!(
                        why.replace('\'', "").contains(&format!("give --missing {word}")),
                        "{of}: {why}"
                    ),
                }
                assert_eq!(read(of, &[word], dialect, &[word]), Ok(vec![Value::Null]), "{of} {word}");
            }
        }
    }
}

#[test]
fn one_refusal_names_all_words_of_a_file_and_the_flag_then_says_which_are_missing() {
    let cells = ["a", "NULL", "NA", "\\N", "NULL", "-999"];
    assert_eq!(
        read("string?", &cells, DIALECTS[0], &[]).unwrap_err(),
        "line 3 (and 3 more): field `v` has NULL, and field `v` has NA, and field `v` has \\N; for each word that stands for a missing \
         value, give --missing NULL --missing NA --missing '\\N'; if none does, give --missing ''"
    );

    let values = read("string?", &cells, DIALECTS[0], &["NULL", "-999"]).unwrap();
    assert_eq!(Value::from(values), json!(["a", null, "NA", "\\N", null, null]));
    assert_eq!(Value::from(read("string?", &cells, DIALECTS[0], &[""]).unwrap()), json!(cells));
}

#[test]
fn escaped_text_that_has_its_own_null_has_no_other() {
    assert_eq!(read("string?", &["NULL", "\\N"], DIALECTS[3], &[]).unwrap(), [json!("NULL"), Value::Null]);
    assert!(read("i64?", &["NULL", "\\N"], DIALECTS[3], &[]).unwrap_err().contains("--missing NULL"));
}

#[test]
fn a_word_that_is_meant_as_a_value_stays() {
    for (of, cell, dialect, words, wanted) in [
        ("string?", "\"NULL\"", DIALECTS[0], &[][..], "NULL"),
        ("string?", "\"NULL\"", DIALECTS[0], &["NULL"], "NULL"),
        ("string?", "\"NULL\"", DIALECTS[2], &["NULL"], "NULL"),
        ("string?", "\\\\N", DIALECTS[3], &["\\N"], "\\N"),
        ("string?", "NULL ", DIALECTS[0], &["NULL"], "NULL "),
        ("string?", "Nan", DIALECTS[0], &[], "Nan"),
        ("string", "NA", DIALECTS[0], &[], "NA"),
        ("string", "", DIALECTS[0], &[""], ""),
        ("enum<None,Some>?", "None", DIALECTS[0], &[], "None"),
    ] {
        assert_eq!(read(of, &[cell], dialect, words), Ok(vec![json!(wanted)]), "{cell}");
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
        (&["NA"][..], json!(["", "", null])),
        (&[""], json!([null, "", "NA"])),
        (&["NA", ""], json!([null, "", null])),
    ] {
        let values = read("string?", &["", "\"\"", "NA"], DIALECTS[0], words).unwrap();
        assert_eq!(Value::from(values), wanted, "{words:?}");
    }
    assert_eq!(read("i64?", &["", " NA "], DIALECTS[0], &["NA"]).unwrap(), [Value::Null, Value::Null]);
}
