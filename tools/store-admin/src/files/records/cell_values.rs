//! What the cells of one file mean, and why a cell is refused.

use serde_json::Value as Json;
use tabularaft::schema::__private::{LogicalType, Named};

use super::cell::{Cell, CellForm};
use super::csv_cells::{from_cell, from_text, is_number, may_be_empty, quoted, unmarked};
use super::csv_numbers::{Numbers, without_spaces};
use super::example_values::example_text;
use super::export_advice::{self, for_value, refusal};
use super::missing_words::{ESCAPED_NULL, known_word, missing_flag};
use super::source::ReadOptions;

pub(super) struct CellValues {
    numbers: Numbers,
    /// The words of `--missing`.
    missing_words: Vec<String>,
    separator: Option<u8>,
    is_escaped: bool,
    /// A space follows a separator in the header.
    pub(super) is_spaced: bool,
}

impl CellValues {
    pub(super) fn new(separator: Option<u8>, options: &ReadOptions) -> Self {
        Self {
            numbers: Numbers::new(options.decimal_mark, options.escaped_tsv || separator == Some(b',')),
            missing_words: options.missing_words.clone(),
            separator,
            is_escaped: options.escaped_tsv,
            is_spaced: false,
        }
    }

    /// `None` leaves the field to its default.
    pub(super) fn value(&mut self, cell: &Cell, field: &Named) -> Result<Option<Json>, String> {
        let value = if self.is_missing(cell, field) {
            Ok(is_optional(field).then_some(Json::Null))
        } else {
            self.present_value(cell, field)
        };

        let why = match value {
            Ok(None) if field.default.is_none() => {
                format!("field `{}` is missing: expected {}", field.name, field.of)
            }
            Ok(value) => return Ok(value),
            Err(why) => why,
        };
        Err(refusal(&why, self.example_cell(field.of.required()), self.way_out(cell, field)))
    }

    /// Whether the cell is `\N` of `--escaped-tsv`, or a word of `--missing`.
    pub(super) fn is_missing(&self, cell: &Cell, field: &Named) -> bool {
        let is_named = |given: &String| self.unquoted_word(cell, field) == Some(given);
        cell.form == CellForm::Null || self.missing_words.iter().any(is_named)
    }

    /// Whether the cell has a word of `--missing`. As text, such a word needs its quotes.
    pub(super) fn has_named_word(&self, cell: &Cell) -> bool {
        self.missing_words.iter().any(|word| word.as_bytes() == cell.content)
    }

    /// Whether an empty cell of a text is no missing value, because the file has another form for that.
    pub(super) const fn keeps_empty_text(&self) -> bool {
        self.is_escaped || !self.missing_words.is_empty()
    }

    /// The cell's word, if some program writes that word for a missing value.
    pub(super) fn known_missing_word(&self, cell: &Cell, field: &Named) -> Option<&'static str> {
        known_word(self.unquoted_word(cell, field)?)
    }

    /// Quotes make text of any word, and so does the doubled backslash in `\\N`.
    fn unquoted_word<'c>(&self, cell: &'c Cell, field: &Named) -> Option<&'c str> {
        let text = cell.text().ok().filter(|_| cell.form != CellForm::Quoted)?;
        let keeps_spaces = is_text(field.of.required()) && !self.is_spaced;
        let word = if keeps_spaces { text } else { text.trim() };
        (!self.is_escaped || word != ESCAPED_NULL).then_some(word)
    }

    fn present_value(&mut self, cell: &Cell, field: &Named) -> Result<Option<Json>, String> {
        let of = field.of.required();
        let within_field = |why: &str| format!("field `{}`: {why}", field.name);
        // MySQL writes a blob as it is, and such bytes may look like base64.
        if is_binary(of) && self.is_escaped && !cell.content.is_empty() && !cell.content.starts_with(b"\\x") {
            return Err(within_field("--escaped-tsv needs bytes in hexadecimal digits"));
        }
        let text = cell.text().map_err(|why| {
            if is_binary(of) { within_field("the bytes are not encoded") } else { why.into() }
        })?;

        let number = is_number(of).then(|| self.plain_number(text, of)).transpose();
        let number = number.map_err(|why| within_field(&why))?.flatten();
        let text = number.as_deref().unwrap_or(text);

        let is_verbatim = if self.is_escaped {
            may_be_empty(of) || *of == LogicalType::Char
        } else {
            may_be_empty(of) && text.is_empty() && self.keeps_empty_text()
        };
        let value = if is_verbatim { from_text(of, text).map(Some) } else { from_cell(&field.of, text) };
        value.map_err(|error| error.within(&field.name).to_string())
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
        let text = match of {
            LogicalType::Bytes => "\\x00ff".to_owned(),
            LogicalType::ByteArray(length) => format!("\\x{}", "00".repeat(*length)),
            _ if is_number(of) => self.numbers.with_own_mark(&example_text(of)?),
            _ => example_text(of)?,
        };
        if self.is_escaped {
            return Some(text.replace('\\', "\\\\"));
        }
        let needs_quotes = text.bytes().any(|byte| byte == b'"' || Some(byte) == self.separator);
        Some(if needs_quotes { quoted(&text) } else { text })
    }

    fn way_out(&self, cell: &Cell, field: &Named) -> Option<String> {
        let of = field.of.required();
        let text = String::from_utf8_lossy(&cell.content);
        let is_missing = self.is_missing(cell, field);
        let looks_missing = is_missing || known_word(text.trim()).is_some();
        let may_be_missing = is_optional(field) || field.default.is_some();

        Some(match self.known_missing_word(cell, field) {
            _ if is_missing && is_text(of) && !self.is_escaped => {
                format!("{}, and text that equals a word of --missing needs quotes", export_advice::REQUIRED)
            }
            _ if looks_missing && !may_be_missing => export_advice::REQUIRED.to_owned(),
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

pub(super) const fn is_text(of: &LogicalType) -> bool {
    matches!(of, LogicalType::String | LogicalType::Char)
}

const fn is_binary(of: &LogicalType) -> bool {
    matches!(of, LogicalType::Bytes | LogicalType::ByteArray(_))
}
