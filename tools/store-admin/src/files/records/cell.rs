//! The rows and cells of a CSV file or of tab-separated text, before a field's type gives a cell its meaning.

use crate::files::refusals::Stop;

/// A message shows this much of a cell.
const SHOWN_CHARS_MAX: usize = 64;
/// Four times what a spreadsheet has.
const CELLS_MAX: usize = 1 << 16;

#[derive(Clone, Copy)]
pub(super) struct Cell<'r> {
    /// Without the quotes and escapes.
    pub(super) content: &'r [u8],
    pub(super) form: CellForm,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum CellForm {
    Bare,
    Quoted {
        follows_space: bool,
    },
    /// Of `--escaped-tsv`, in which an empty cell is empty text.
    Escaped,
    /// `\N` of `--escaped-tsv`.
    Null,
}

/// All rows of a file use the memory of one.
#[derive(Default)]
pub(super) struct Row {
    /// The line in which it begins, counted from 1.
    pub(super) line: u64,
    /// The content of all cells, and then that of the cell that is being read.
    pub(super) content: Vec<u8>,
    ends: Vec<(usize, CellForm)>,
}

/// Splits a file into rows.
pub(super) trait RowSource {
    /// Reads the next row; false at the end. With `is_spaced`, spaces may stand between a separator and an opening quote.
    fn read(&mut self, row: &mut Row, is_spaced: bool) -> Result<bool, Stop>;
}

impl Row {
    pub(super) fn clear(&mut self) {
        self.content.clear();
        self.ends.clear();
    }

    pub(super) const fn len(&self) -> usize {
        self.ends.len()
    }

    /// Where the cell that is being read begins in the content.
    pub(super) fn cell_start(&self) -> usize {
        self.ends.last().map_or(0, |(end, _)| *end)
    }

    pub(super) fn end_cell(&mut self, form: CellForm) -> Result<(), Stop> {
        if self.ends.len() == CELLS_MAX {
            return Err(Stop::At(self.line, format!("the row has more than {CELLS_MAX} cells")));
        }
        self.ends.push((self.content.len(), form));
        Ok(())
    }

    pub(super) fn cells(&self) -> impl Iterator<Item = Cell<'_>> {
        let mut start = 0;
        self.ends.iter().map(move |&(end, form)| Cell {
            content: self.content.get(std::mem::replace(&mut start, end)..end).unwrap_or_default(),
            form,
        })
    }
}

impl<'r> Cell<'r> {
    /// `None` if it is not in UTF-8.
    pub(super) fn text(&self) -> Option<&'r str> {
        str::from_utf8(self.content).ok()
    }

    pub(super) const fn is_quoted(&self) -> bool {
        matches!(self.form, CellForm::Quoted { .. })
    }

    pub(super) fn is_blank(&self) -> bool {
        self.text().is_some_and(|text| text.trim().is_empty())
    }

    pub(super) fn has_any_of(&self, bytes: &[u8]) -> bool {
        self.content.iter().any(|byte| bytes.contains(byte))
    }

    pub(super) fn shown(&self) -> String {
        match self.form {
            CellForm::Null => shown("\\N"),
            _ if self.content.is_empty() => "an empty cell".to_owned(),
            _ => shown(&String::from_utf8_lossy(self.content)),
        }
    }
}

/// Text of a file, for one line of a message.
pub(super) fn shown(text: &str) -> String {
    let start: String = text.chars().take(SHOWN_CHARS_MAX).collect();
    let rest = if start.len() < text.len() { "…" } else { "" };
    format!("`{}{rest}`", crate::output::escaped(&start))
}
