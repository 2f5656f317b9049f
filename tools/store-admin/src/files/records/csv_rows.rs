//! The rows of CSV that `dump` and `scan` write.

use tabularaft::schema::__private::LogicalType;
use tabularaft::schema::{RecordError, Value};

use super::csv_cells::{TEXT_MARK, is_number, needs_mark, quoted};
use super::missing_words::known_word;
use crate::output;

/// A cell before it gets its mark and its quotes.
pub(super) struct WrittenCell {
    /// `None` for a missing value.
    text: Option<String>,
    needs_mark: bool,
}

impl WrittenCell {
    pub(super) fn of_name(name: &str) -> Self {
        Self { text: Some(name.to_owned()), needs_mark: needs_mark(name) }
    }

    /// A missing value is an empty cell. So is empty text, unless the field is optional.
    pub(super) fn of_value(of: &LogicalType, value: &Value) -> Result<Self, RecordError> {
        if value.is_null() {
            return Ok(Self { text: None, needs_mark: false });
        }
        let text = of.required().to_text(value)?;
        let is_safe = is_number(of) || (text.is_empty() && of.required() == of);
        Ok(Self { needs_mark: !is_safe && needs_mark(&text), text: Some(text) })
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

    /// One row, separated by commas.
    pub(super) fn row(&mut self, mut cells: Vec<WrittenCell>) -> String {
        // A blank row would be skipped by a load, so one of its texts gets a mark.
        if cells.iter().all(|cell| !cell.needs_mark && cell.text.as_ref().is_none_or(String::is_empty))
            && let Some(cell) = cells.iter_mut().find(|cell| cell.text.is_some())
        {
            cell.needs_mark = true;
        }
        cells.into_iter().map(|cell| self.cell(cell)).collect::<Vec<_>>().join(",")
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
    fn cell(&mut self, cell: WrittenCell) -> String {
        let Some(mut text) = cell.text else { return String::new() };
        if cell.needs_mark && !self.is_plain {
            text.insert(0, TEXT_MARK);
            self.marked_cells += 1;
        }

        let looks_missing = self.is_plain && (text.is_empty() || known_word(&text).is_some());
        if looks_missing || text.contains([',', ';', '\t', '"', '\r', '\n']) { quoted(&text) } else { text }
    }
}
