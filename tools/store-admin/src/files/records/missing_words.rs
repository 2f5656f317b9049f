//! The words that programs write for a missing value.

/// In the spellings of databases, R, pandas, spreadsheets and programming languages. `Nan` and `none` are ordinary text.
pub(super) const MISSING_WORDS: [&str; 21] = [
    "NULL",
    "null",
    "Null",
    "(null)",
    "(NULL)",
    "[NULL]",
    "<null>",
    ESCAPED_NULL,
    "NA",
    "<NA>",
    "N/A",
    "n/a",
    "#N/A",
    "#NV",
    "#N/D",
    "NaN",
    "nan",
    "NaT",
    "None",
    "nil",
    "undefined",
];

/// The missing value of `--escaped-tsv`.
pub(super) const ESCAPED_NULL: &str = "\\N";

/// With this word, `--missing` says that an empty cell in quotes is a missing value.
pub(super) const QUOTED_EMPTY: &str = "\"\"";

pub(super) fn known_word(text: &str) -> Option<&'static str> {
    MISSING_WORDS.into_iter().find(|word| *word == text)
}

/// The flag that names the word, with the quotes that a shell needs.
pub(super) fn missing_flag(word: &str) -> String {
    let is_plain = !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'/');
    if is_plain { format!("--missing {word}") } else { format!("--missing '{word}'") }
}
