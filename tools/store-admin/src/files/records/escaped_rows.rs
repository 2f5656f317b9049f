//! The rows of tab-separated text without quoting, as PostgreSQL's `COPY` and MySQL's `INTO OUTFILE` write it.

use std::io::{BufRead, Read as _};

use super::cell::{Cell, CellForm, RowSource, shown};

/// The last line of a table in the output of `pg_dump`.
const END_MARK: &[u8] = b"\\.";

pub(super) struct EscapedRows<R> {
    input: R,
    bytes_max: u64,
    input_bytes: u64,
    read_lines: u64,
    row_line: u64,
    /// Whether the first line ends with a carriage return.
    has_crlf: Option<bool>,
}

impl<R: BufRead> EscapedRows<R> {
    pub(super) const fn new(input: R, bytes_max: u64) -> Self {
        Self { input, bytes_max, input_bytes: 0, read_lines: 0, row_line: 0, has_crlf: None }
    }

    /// The text up to a line break that has no backslash before it; nothing at the end.
    fn row_text(&mut self) -> Result<Option<Vec<u8>>, String> {
        let mut text = Vec::new();
        loop {
            let room = self.bytes_max + 1 - text.len() as u64;
            let read = self.input.by_ref().take(room).read_until(b'\n', &mut text);
            let read = read.map_err(|error| format!("cannot be read: {error}"))?;
            if read == 0 {
                return Ok(Some(text).filter(|text| !text.is_empty()));
            }

            self.input_bytes += read as u64;
            self.read_lines += 1;
            if read == text.len() {
                self.row_line = self.read_lines;
            }
            if text.len() as u64 > self.bytes_max {
                return Err(format!(
                    "the row is longer than {} bytes, which is more than any record needs",
                    self.bytes_max
                ));
            }

            let backslashes = text.iter().rev().skip(1).take_while(|byte| **byte == b'\\').count();
            if text.pop_if(|byte| *byte == b'\n' && backslashes % 2 == 0).is_some() {
                return self.without_return(text).map(Some);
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

impl<R: BufRead + Send> RowSource for EscapedRows<R> {
    fn row(&mut self) -> Result<Option<Vec<Cell>>, String> {
        while let Some(text) = self.row_text()? {
            if text != END_MARK {
                return cells_of(&text).map(Some);
            }
        }
        Ok(None)
    }

    fn line(&self) -> u64 {
        self.row_line
    }

    fn input_bytes(&self) -> u64 {
        self.input_bytes
    }
}

fn cells_of(row: &[u8]) -> Result<Vec<Cell>, String> {
    let mut is_escaped = false;
    let texts = row.split(|byte| {
        let is_separator = *byte == b'\t' && !is_escaped;
        is_escaped = *byte == b'\\' && !is_escaped;
        is_separator
    });

    let cells = texts.zip(1..).map(|(text, column): (_, u64)| {
        unescaped(text).ok_or_else(|| {
            let cell = shown(&String::from_utf8_lossy(text));
            format!("column {column} has {cell}, in which a backslash begins no escape; --escaped-tsv needs \\\\ for a backslash")
        })
    });
    cells.collect()
}

/// `None` for an escape that neither database writes. Dropping the backslash would damage text such as `C:\Users`.
pub(super) fn unescaped(text: &[u8]) -> Option<Cell> {
    if text == b"\\N" {
        return Some(Cell { content: Vec::new(), form: CellForm::Null });
    }

    let mut content = Vec::with_capacity(text.len());
    let mut bytes = text.iter().copied();
    while let Some(byte) = bytes.next() {
        content.push(if byte == b'\\' { byte_of_escape(bytes.next()?)? } else { byte });
    }
    Some(Cell { content, form: CellForm::Escaped })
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
