//! The rows of CSV that `dump` and `scan` write.

use std::borrow::Cow;
use std::fmt::Write as _;

use tabularaft::schema::__private::LogicalType;
use tabularaft::schema::{RecordError, Value};

use super::column_value::ColumnValue;
use super::csv_cells::{TEXT_MARK, is_number, needs_mark};
use super::missing_words::known_word;
use crate::output;

/// A cell before it gets its mark and its quotes.
pub(super) enum WrittenCell<'r> {
    Missing,
    Text { text: Cow<'r, str>, needs_mark: bool },
    Unsigned(u64),
    Signed(i64),
}

impl<'r> WrittenCell<'r> {
    pub(super) fn of_name(name: &'r str) -> Self {
        Self::Text { text: name.into(), needs_mark: needs_mark(name) }
    }

    /// A missing value is an empty cell. So is empty text, unless the field is optional.
    pub(super) fn of_value(of: &LogicalType, value: ColumnValue<'r>) -> Result<Self, RecordError> {
        let text: Cow<'r, str> = match value {
            ColumnValue::Unsigned(number) => return Ok(Self::Unsigned(number)),
            ColumnValue::Signed(number) => return Ok(Self::Signed(number)),
            ColumnValue::Other(Value::Null) => return Ok(Self::Missing),
            ColumnValue::Text(text) => text.into(),
            ColumnValue::Other(value) => of.required().to_text(&value)?.into(),
        };
        let is_safe = is_number(of) || (text.is_empty() && of.required() == of);
        Ok(Self::Text { needs_mark: !is_safe && needs_mark(&text), text })
    }

    fn is_blank(&self) -> bool {
        match self {
            Self::Missing => true,
            Self::Text { text, needs_mark } => text.is_empty() && !needs_mark,
            Self::Unsigned(_) | Self::Signed(_) => false,
        }
    }
}

pub(super) struct CsvRows {
    is_plain: bool,
    marked_cells: u64,
}

impl CsvRows {
    pub(super) const fn new(is_plain: bool) -> Self {
        Self { is_plain, marked_cells: 0 }
    }

    /// Appends one row, separated by commas.
    pub(super) fn append_row(&mut self, mut cells: Vec<WrittenCell<'_>>, line: &mut String) {
        // A blank row would be skipped by a load, so one of its texts gets a mark.
        if cells.iter().all(WrittenCell::is_blank)
            && let Some(WrittenCell::Text { needs_mark, .. }) =
                cells.iter_mut().find(|cell| matches!(cell, WrittenCell::Text { .. }))
        {
            *needs_mark = true;
        }

        for (place, cell) in cells.iter().enumerate() {
            if place > 0 {
                line.push(',');
            }
            match cell {
                WrittenCell::Missing => {}
                WrittenCell::Text { text, needs_mark } => self.append_text(text, *needs_mark, line),
                WrittenCell::Unsigned(number) => write!(line, "{number}").expect("a string takes any text"),
                WrittenCell::Signed(number) => write!(line, "{number}").expect("a string takes any text"),
            }
        }
    }

    /// Says how many cells differ from their values.
    pub(super) fn warning(&self) -> Option<String> {
        let subject = if self.marked_cells == 1 { "cell has" } else { "cells have" };
        (self.marked_cells > 0).then(|| {
            format!(
                "{} {subject} got an apostrophe, which guards against formulas in a spreadsheet; `load` removes that \
                 apostrophe, and other programs keep it; give --plain-text to write the text as it is",
                output::count(self.marked_cells)
            )
        })
    }

    /// Cells with the separators of other regions are quoted too. In plain text, only quotes tell text from a missing value.
    fn append_text(&mut self, text: &str, needs_mark: bool, line: &mut String) {
        let has_mark = needs_mark && !self.is_plain;
        self.marked_cells += u64::from(has_mark);

        let looks_missing = self.is_plain && (text.is_empty() || known_word(text).is_some());
        // Without an early end, the loop compares many bytes at once.
        let has_separator = text
            .bytes()
            .fold(false, |has, byte| has | matches!(byte, b',' | b';' | b'\t' | b'"' | b'\r' | b'\n'));
        let is_quoted = looks_missing || has_separator;

        line.extend(is_quoted.then_some('"'));
        line.extend(has_mark.then_some(TEXT_MARK));
        if is_quoted {
            line.push_str(&text.replace('"', "\"\""));
            line.push('"');
        } else {
            line.push_str(text);
        }
    }
}
