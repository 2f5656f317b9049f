//! A cell of a CSV file or of tab-separated text, before its field's type gives the cell a meaning.

/// A message shows this much of a cell.
const SHOWN_CHARS_MAX: usize = 64;

pub(super) struct Cell {
    /// Without the quotes and escapes.
    pub(super) content: Vec<u8>,
    pub(super) form: CellForm,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum CellForm {
    Bare,
    Quoted,
    /// Of `--escaped-tsv`, in which an empty cell is empty text.
    Escaped,
    /// `\N` of `--escaped-tsv`.
    Null,
}

/// Splits a file into rows.
pub(super) trait RowSource: Send {
    /// The cells of the next row; nothing at the end.
    fn row(&mut self) -> Result<Option<Vec<Cell>>, String>;

    /// The line in which the last row began, counted from 1.
    fn line(&self) -> u64;

    /// Bytes read so far.
    fn input_bytes(&self) -> u64;
}

impl Cell {
    pub(super) fn text(&self) -> Result<&str, &'static str> {
        std::str::from_utf8(&self.content)
            .map_err(|_| "the text is not in UTF-8: save the file as \"CSV UTF-8\"")
    }

    pub(super) fn is_blank(&self) -> bool {
        self.text().is_ok_and(|text| text.trim().is_empty())
    }

    pub(super) fn has_any_of(&self, bytes: &[u8]) -> bool {
        self.content.iter().any(|byte| bytes.contains(byte))
    }

    pub(super) fn shown(&self) -> String {
        match self.form {
            CellForm::Null => shown("\\N"),
            _ if self.content.is_empty() => "an empty cell".to_owned(),
            _ => shown(&String::from_utf8_lossy(&self.content)),
        }
    }
}

/// Text of a file, for one line of a message.
pub(super) fn shown(text: &str) -> String {
    let start: String = text.chars().take(SHOWN_CHARS_MAX).collect();
    let rest = if start.len() < text.len() { "…" } else { "" };
    format!("`{}{rest}`", crate::output::escaped(&start))
}
