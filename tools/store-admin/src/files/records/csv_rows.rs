//! The rows of CSV that `dump` and `scan` write.

use std::borrow::Cow;
use std::fmt::Write as _;

use tabularaft::schema::__private::{FieldPath, LogicalType};
use tabularaft::schema::{Layout, RecordError, Value};

use super::byte_forms::hex_digits;
use super::column_names::field_of;
use super::column_value::ColumnValue;
use super::csv_cells::{TEXT_MARK, is_binary, is_number, needs_mark};
use super::missing_words::known_word;
use crate::files::text_file::BYTE_ORDER_MARK;
use crate::output;

/// A cell before it gets its mark and its quotes.
pub(super) enum WrittenCell<'r> {
    Missing,
    /// `needs_quotes` if it would read as something else without them.
    Text {
        text: Cow<'r, str>,
        needs_mark: bool,
        needs_quotes: bool,
    },
    Unsigned(u64),
    Signed(i64),
}

impl<'r> WrittenCell<'r> {
    fn of_name(name: &'r str) -> Self {
        Self::Text { text: name.into(), needs_mark: needs_mark(name), needs_quotes: false }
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
        let is_safe = is_number(of) || text.is_empty();
        let looks_hexadecimal = is_binary(of.required()) && hex_digits(&text).is_some();
        let looks_missing = if text.is_empty() { of.required() != of } else { known_word(&text).is_some() };
        Ok(Self::Text {
            needs_mark: looks_hexadecimal || (!is_safe && needs_mark(&text)),
            needs_quotes: looks_missing || text.starts_with(BYTE_ORDER_MARK),
            text,
        })
    }

    fn is_empty(&self) -> bool {
        match self {
            Self::Missing => true,
            Self::Text { text, .. } => text.is_empty(),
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

    pub(super) fn append_header(&mut self, columns: &[FieldPath], line: &mut String) {
        let names: Vec<_> = columns.iter().map(|column| WrittenCell::of_name(column.name())).collect();
        self.append_cells(&names, line);
    }

    /// Appends one row, separated by commas.
    pub(super) fn append_row(&mut self, mut cells: Vec<WrittenCell<'_>>, layout: &Layout, line: &mut String) {
        // Without these quotes, a load could take the row for a second header, or for a blank row.
        let first = cells.iter().position(|cell| !cell.is_empty());
        for (place, cell) in cells.iter_mut().enumerate() {
            if let WrittenCell::Text { text, needs_quotes, .. } = cell {
                *needs_quotes |= first.is_none_or(|first| first == place && field_of(layout, text).is_some());
            }
        }
        self.append_cells(&cells, line);
    }

    fn append_cells(&mut self, cells: &[WrittenCell<'_>], line: &mut String) {
        for (place, cell) in cells.iter().enumerate() {
            if place > 0 {
                line.push(',');
            }
            match cell {
                WrittenCell::Missing => {}
                WrittenCell::Text { text, needs_mark, needs_quotes } => {
                    self.append_text(text, *needs_mark, *needs_quotes, line)
                }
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

    /// Cells with the separators of other regions are quoted too, and so are those with what may look like an escape.
    fn append_text(&mut self, text: &str, needs_mark: bool, needs_quotes: bool, line: &mut String) {
        let has_mark = needs_mark && !self.is_plain;
        self.marked_cells += u64::from(has_mark);

        // Without an early end, the loop compares many bytes at once.
        let has_separator = text.bytes().fold(false, |has, byte| {
            has | matches!(byte, b',' | b';' | b'\t' | b'"' | b'\r' | b'\n' | b'\\')
        });
        let is_quoted = needs_quotes || has_separator || (self.is_plain && text.is_empty());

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
