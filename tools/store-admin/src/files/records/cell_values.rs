//! What the cells of one file mean, and why a cell is refused.

use tabularaft::schema::__private::{LogicalType, Named};
use tabularaft::schema::Value;

use super::cell::{Cell, CellForm};
use super::csv_cells::{from_cell, from_text, is_binary, is_number, is_text, may_be_empty, quoted, unmarked};
use super::csv_numbers::{Numbers, without_spaces};
use super::example_values::example_text;
use super::export_advice::{self, for_value, refusal};
use super::missing_words::{ESCAPED_NULL, QUOTED_EMPTY, known_word, missing_flag};
use super::record_reader::ReadOptions;

#[derive(Clone)]
pub(super) struct CellValues {
    numbers: Numbers,
    /// The words of `--missing`.
    missing_words: Vec<String>,
    separator: Option<u8>,
    is_escaped: bool,
}

/// Why a cell has no value.
pub(super) enum CellFault {
    NotText,
    DecimalMark(String),
    Invalid(String),
}

impl CellValues {
    pub(super) fn new(separator: Option<u8>, options: &ReadOptions) -> Self {
        Self {
            numbers: Numbers::new(options.decimal_mark, options.escaped_tsv || separator == Some(b',')),
            missing_words: options.missing_words.clone(),
            separator,
            is_escaped: options.escaped_tsv,
        }
    }

    /// `None` leaves the field to its default.
    pub(super) fn value(&mut self, cell: Cell<'_>, field: &Named) -> Result<Option<Value>, CellFault> {
        let value = if self.is_missing(cell, field) {
            missing_value(field)
        } else {
            self.present_value(cell, field)?
        };
        if value.is_none() && field.default.is_none() {
            return Err(CellFault::Invalid(format!(
                "field `{}` is missing: expected {}",
                field.name, field.of
            )));
        }
        Ok(value)
    }

    /// The reason, with a value that loads and the way out.
    pub(super) fn explained(&self, why: &str, cell: Cell<'_>, field: &Named) -> String {
        refusal(why, self.example_cell(field.of.required()), self.way_out(cell, field))
    }

    /// Whether the cell is `\N` of `--escaped-tsv`, or a word of `--missing`. In a field of JSON, so is `null`.
    pub(super) fn is_missing(&self, cell: Cell<'_>, field: &Named) -> bool {
        let is_named = |given: &String| match cell.is_quoted() {
            true => cell.content.is_empty() && given == QUOTED_EMPTY,
            // `--missing ''` also says that no word is a missing value, and must not refuse the empty text of a required field.
            false if given.is_empty() && !may_be_missing(field) => false,
            false => self.unquoted_word(cell, field) == Some(given),
        };
        let is_json = matches!(field.of.required(), LogicalType::Json | LogicalType::Tagged(_));
        cell.form == CellForm::Null
            || self.missing_words.iter().any(is_named)
            || (is_json && is_optional(field) && cell.content.trim_ascii() == b"null")
    }

    /// Whether the cell has a word of `--missing`. As text, such a word needs its quotes.
    pub(super) fn has_named_word(&self, cell: Cell<'_>) -> bool {
        self.missing_words.iter().any(|word| word.as_bytes() == cell.content)
    }

    /// Whether an empty cell of a text is no missing value, because the file has another form for that.
    pub(super) const fn keeps_empty_text(&self) -> bool {
        self.is_escaped || !self.missing_words.is_empty()
    }

    /// The cell's word, if the word may stand for a missing value. `--missing` names all such words of a file.
    pub(super) fn word_in_doubt(&self, cell: Cell<'_>, field: &Named) -> Option<&'static str> {
        let may_be_meant = self.missing_words.iter().all(|word| word == QUOTED_EMPTY)
            && (may_be_missing(field) || cell.content == ESCAPED_NULL.as_bytes());
        if !may_be_meant || self.is_missing(cell, field) {
            return None;
        }
        // Of the programs that write escapes, only MySQL's client has a word.
        known_word(self.unquoted_word(cell, field)?).filter(|word| !self.is_escaped || *word == "NULL")
    }

    /// Quotes make text of any word, and so does the doubled backslash in `\\N`.
    fn unquoted_word<'c>(&self, cell: Cell<'c>, field: &Named) -> Option<&'c str> {
        let text = cell.text().filter(|_| !cell.is_quoted())?;
        let word = if is_text(field.of.required()) { text } else { text.trim() };
        (!self.is_escaped || word != ESCAPED_NULL).then_some(word)
    }

    fn present_value(&mut self, cell: Cell<'_>, field: &Named) -> Result<Option<Value>, CellFault> {
        let of = field.of.required();
        let within_field = |why: &str| format!("field `{}`: {why}", field.name);
        let text = cell.text().ok_or_else(|| match is_binary(of) {
            true => CellFault::Invalid(within_field("the bytes are not encoded")),
            false => CellFault::NotText,
        })?;

        let number = is_number(of).then(|| self.plain_number(text, of)).transpose();
        let number = number.map_err(|why| CellFault::DecimalMark(within_field(&why)))?.flatten();
        let text = number.as_deref().unwrap_or(text);

        let is_verbatim = if self.is_escaped {
            may_be_empty(of) || *of == LogicalType::Char
        } else {
            may_be_empty(of) && text.is_empty() && (cell.is_quoted() || self.keeps_empty_text())
        };
        let value = if is_verbatim { from_text(of, text).map(Some) } else { from_cell(&field.of, text) };
        value.map_err(|error| CellFault::Invalid(error.within(&field.name).to_string()))
    }

    /// `None` if the text has no separator to remove.
    fn plain_number(&mut self, text: &str, of: &LogicalType) -> Result<Option<String>, String> {
        let text = unmarked(text.trim());
        let joined = without_spaces(text);
        let text = joined.as_deref().unwrap_or(text);
        if text.contains(['.', ',']) {
            return self.numbers.plain(text, matches!(of, LogicalType::Integer(_))).map(Some);
        }
        Ok(joined)
    }

    /// A value of the type, as this file writes that value.
    pub(super) fn example_cell(&self, of: &LogicalType) -> Option<String> {
        let own = example_text(of)?;
        let text = match of {
            LogicalType::Bytes => "\\x00ff".to_owned(),
            LogicalType::ByteArray(length) => format!("\\x{}", "00".repeat(*length)),
            _ if is_number(of) => self.numbers.with_own_mark(&own),
            _ => own,
        };
        if self.is_escaped {
            return Some(text.replace('\\', "\\\\"));
        }
        let needs_quotes = text.bytes().any(|byte| byte == b'"' || Some(byte) == self.separator);
        Some(if needs_quotes { quoted(&text) } else { text })
    }

    fn way_out(&self, cell: Cell<'_>, field: &Named) -> Option<String> {
        let of = field.of.required();
        let text = String::from_utf8_lossy(cell.content);
        let is_missing = self.is_missing(cell, field);
        let looks_missing = is_missing || known_word(text.trim()).is_some();

        Some(match self.unquoted_word(cell, field).and_then(known_word) {
            _ if is_missing && is_text(of) && !self.is_escaped => {
                format!("{}, and text that equals a word of --missing needs quotes", export_advice::REQUIRED)
            }
            _ if looks_missing && !may_be_missing(field) => export_advice::REQUIRED.to_owned(),
            Some(word) => format!("if the word stands for a missing value, give {}", missing_flag(word)),
            None if looks_missing => "write a missing value as an empty cell".to_owned(),
            None if is_binary(of) && self.is_escaped => export_advice::ESCAPED_BYTES.to_owned(),
            None => for_value(of, text.trim())?.to_owned(),
        })
    }
}

pub(super) const fn is_optional(field: &Named) -> bool {
    matches!(field.of, LogicalType::Optional(_))
}

pub(super) const fn may_be_missing(field: &Named) -> bool {
    is_optional(field) || field.default.is_some()
}

/// `None` leaves the field to its default.
pub(super) fn missing_value(field: &Named) -> Option<Value> {
    is_optional(field).then_some(Value::Null)
}
