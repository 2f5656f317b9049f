//! The rows of tab-separated text without quoting, as PostgreSQL's `COPY` and MySQL's `INTO OUTFILE` write it.

use std::io::{BufRead, Read as _};

use super::cell::{CellForm, Row, RowSource, shown};
use crate::files::json_values::too_long;
use crate::files::refusals::Stop;

/// The last line of a table in the output of `pg_dump`.
const END_MARK: &[u8] = b"\\.";

pub(super) struct EscapedRows<R> {
    input: R,
    bytes_max: u64,
    read_lines: u64,
    row_line: u64,
    /// Whether the first line ends with a carriage return.
    has_crlf: Option<bool>,
}

impl<R: BufRead> EscapedRows<R> {
    pub(super) const fn new(input: R, first_line: u64, bytes_max: u64) -> Self {
        Self { input, bytes_max, read_lines: first_line - 1, row_line: 0, has_crlf: None }
    }

    /// The text up to a line break that has no backslash before it; nothing at the end.
    fn row_text(&mut self) -> Result<Option<Vec<u8>>, Stop> {
        let mut text = Vec::new();
        loop {
            let room = self.bytes_max + 1 - text.len() as u64;
            let read = self.input.by_ref().take(room).read_until(b'\n', &mut text)?;
            if read == 0 {
                return Ok(Some(text).filter(|text| !text.is_empty()));
            }

            self.read_lines += 1;
            if read == text.len() {
                self.row_line = self.read_lines;
            }
            if text.len() as u64 > self.bytes_max {
                return Err(Stop::At(self.row_line, format!("the row is {}", too_long(self.bytes_max))));
            }

            let backslashes = text.iter().rev().skip(1).take_while(|byte| **byte == b'\\').count();
            if text.pop_if(|byte| *byte == b'\n' && backslashes % 2 == 0).is_some() {
                return self.without_return(text).map(Some).map_err(|why| Stop::At(self.row_line, why));
            }
        }
    }

    /// MySQL does not escape a carriage return, so only the first line shows whether that byte belongs to the line break.
    fn without_return(&mut self, mut text: Vec<u8>) -> Result<Vec<u8>, String> {
        let has_return = text.pop_if(|byte| *byte == b'\r').is_some();
        if !*self.has_crlf.get_or_insert(has_return) && has_return {
            return Err(
                "the line ends with a carriage return, and the first line does not; give all lines the same \
                        ending, or write \\r for a carriage return in a text"
                    .to_owned(),
            );
        }
        Ok(text)
    }
}

impl<R: BufRead> RowSource for EscapedRows<R> {
    fn read(&mut self, row: &mut Row, _is_spaced: bool) -> Result<bool, Stop> {
        while let Some(text) = self.row_text()? {
            if text != END_MARK {
                row.clear();
                row.line = self.row_line;
                return split_into(row, &text).map(|()| true);
            }
        }
        Ok(false)
    }
}

fn split_into(row: &mut Row, text: &[u8]) -> Result<(), Stop> {
    let mut is_escaped = false;
    let cells = text.split(|byte| {
        let is_separator = *byte == b'\t' && !is_escaped;
        is_escaped = *byte == b'\\' && !is_escaped;
        is_separator
    });

    for cell in cells {
        let Some(form) = unescape(cell, &mut row.content) else {
            let why = format!(
                "column {} has {}, in which a backslash begins no escape; --escaped-tsv needs \\\\ for a backslash",
                row.len() + 1,
                shown(&String::from_utf8_lossy(cell))
            );
            return Err(Stop::At(row.line, why));
        };
        row.end_cell(form)?;
    }
    Ok(())
}

/// Appends the content of a cell. `None` for an escape that neither database writes: dropping the backslash would damage text
/// such as `C:\Users`.
pub(super) fn unescape(cell: &[u8], content: &mut Vec<u8>) -> Option<CellForm> {
    if cell == b"\\N" {
        return Some(CellForm::Null);
    }

    let mut bytes = cell.iter().copied();
    while let Some(byte) = bytes.next() {
        content.push(if byte == b'\\' { byte_of_escape(bytes.next()?)? } else { byte });
    }
    Some(CellForm::Escaped)
}

const fn byte_of_escape(letter: u8) -> Option<u8> {
    Some(match letter {
        b'0' => 0,
        b'b' => 0x08,
        b't' => b'\t',
        b'n' => b'\n',
        b'v' => 0x0b,
        b'f' => 0x0c,
        b'r' => b'\r',
        b'Z' => 0x1a,
        b'\\' | b'\t' | b'\n' => letter,
        _ => return None,
    })
}
