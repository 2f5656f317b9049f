//! The rows of CSV, in which quotes protect separators and line breaks.

use std::io::BufRead;

use csv_core::{ReadFieldResult, ReaderBuilder};

use super::cell::{Cell, CellForm, RowSource};
use super::export_advice;

/// The separator for a file with one column: a byte that UTF-8 does not have.
const NO_SEPARATOR: u8 = 0xff;

pub(super) struct QuotedRows<R> {
    input: R,
    parser: csv_core::Reader,
    bytes_max: u64,
    position: Position,
}

/// Follows the bytes that the parser reads. The parser accepts any text after a closing quote, so two stray quotes would
/// merge the rows between them.
#[derive(Default)]
struct Position {
    separator: u8,
    bytes: u64,
    ended_lines: u64,
    last_byte: u8,
    /// The line in which the last row began.
    row_line: u64,
    /// Bytes of the present row; 0 before the row begins.
    row_bytes: u64,
    place: PlaceInCell,
    /// The line of the present cell's opening quote.
    quote_line: Option<u64>,
}

#[derive(Clone, Copy, Default)]
enum PlaceInCell {
    #[default]
    Start,
    Bare,
    InQuotes,
    /// The quote closes the cell, unless a second quote follows.
    AfterQuote,
    BlanksAfterQuotes,
}

/// Text follows a closing quote in this line.
struct StrayQuote(u64);

impl Position {
    fn advance(&mut self, byte: u8) -> Result<(), StrayQuote> {
        let line = self.ended_lines + 1;
        let is_line_end = matches!(byte, b'\r' | b'\n');
        if self.row_bytes == 0 && !is_line_end {
            self.row_line = line;
        }

        self.place = match (self.place, byte) {
            (PlaceInCell::InQuotes, b'"') => PlaceInCell::AfterQuote,
            (PlaceInCell::InQuotes, _) | (PlaceInCell::AfterQuote, b'"') => PlaceInCell::InQuotes,
            _ if is_line_end || byte == self.separator => PlaceInCell::Start,
            (PlaceInCell::Start, b'"') => {
                self.quote_line = Some(line);
                PlaceInCell::InQuotes
            }
            (PlaceInCell::Start | PlaceInCell::Bare, _) => PlaceInCell::Bare,
            (_, b' ' | b'\t') => PlaceInCell::BlanksAfterQuotes,
            _ => return Err(StrayQuote(line)),
        };

        self.row_bytes += u64::from(self.row_bytes > 0 || !is_line_end);
        self.ended_lines += u64::from(is_line_end && (self.last_byte, byte) != (b'\r', b'\n'));
        self.last_byte = byte;
        self.bytes += 1;
        Ok(())
    }

    fn bad_quote(&self, column: usize, fault: &str) -> String {
        let line = self.quote_line.unwrap_or(self.row_line);
        let way_out = match self.separator {
            b'\t' => &format!("{}; otherwise {}", export_advice::ESCAPED_TSV, export_advice::DOUBLED_QUOTES),
            _ => export_advice::DOUBLED_QUOTES,
        };
        format!("the quote that opens column {column} in line {line} {fault}; {way_out}")
    }
}

impl<R: BufRead> QuotedRows<R> {
    pub(super) fn new(separator: Option<u8>, input: R, bytes_max: u64) -> Self {
        let separator = separator.unwrap_or(NO_SEPARATOR);
        let parser = ReaderBuilder::new().delimiter(separator).build();
        Self { input, parser, bytes_max, position: Position { separator, ..Position::default() } }
    }

    fn too_long(&self, column: usize) -> String {
        let fault = format!("longer than {} bytes, which is more than any record needs", self.bytes_max);
        match self.position.quote_line {
            Some(_) => self.position.bad_quote(column, &format!("makes the row {fault}")),
            None => format!("the row is {fault}"),
        }
    }
}

impl<R: BufRead + Send> RowSource for QuotedRows<R> {
    fn row(&mut self) -> Result<Option<Vec<Cell>>, String> {
        let mut cells = Vec::new();
        let mut content = Vec::new();
        let mut piece = [0; 1_024];
        self.position.row_bytes = 0;

        while self.position.row_bytes <= self.bytes_max {
            let column = cells.len() + 1;
            let input = self.input.fill_buf().map_err(|error| format!("cannot be read: {error}"))?;
            let is_at_end = input.is_empty();
            // At the end a line break completes the last row, unless a quote is open.
            let (result, read, written) =
                self.parser.read_field(if is_at_end { b"\n" } else { input }, &mut piece);
            content.extend(piece.iter().take(written));

            if let Err(StrayQuote(line)) =
                input.iter().take(read).try_for_each(|byte| self.position.advance(*byte))
            {
                let cell = Cell { content, form: CellForm::Quoted }.shown();
                let fault = format!("closes in line {line}, in the middle of the cell {cell}");
                return Err(self.position.bad_quote(column, &fault));
            }
            if !is_at_end {
                self.input.consume(read);
            }

            match result {
                ReadFieldResult::Field { record_end } => {
                    let form = self.position.quote_line.take().map_or(CellForm::Bare, |_| CellForm::Quoted);
                    cells.push(Cell { content: std::mem::take(&mut content), form });
                    if record_end {
                        return Ok(Some(cells));
                    }
                }
                _ if is_at_end && written > 0 => {
                    return Err(self.position.bad_quote(column, "is never closed"));
                }
                _ if is_at_end => return Ok(None),
                _ => {}
            }
        }
        Err(self.too_long(cells.len() + 1))
    }

    fn line(&self) -> u64 {
        self.position.row_line
    }

    fn input_bytes(&self) -> u64 {
        self.position.bytes
    }
}
