//! The rows of CSV, in which quotes protect separators and line breaks.

use std::io::BufRead;

use csv_core::{ReadFieldResult, ReaderBuilder};

use super::cell::{CellForm, Row, RowSource, shown};
use super::export_advice;
use crate::files::json_values::too_long;
use crate::files::refusals::Stop;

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
    ended_lines: u64,
    last_byte: u8,
    /// The line in which the last row began.
    row_line: u64,
    /// Bytes of the present row; 0 before the row begins.
    row_bytes: u64,
    place: PlaceInCell,
    /// The line of the present cell's opening quote.
    quote_line: Option<u64>,
    /// The blanks after the present cell's closing quote, which the parser takes for content.
    trailing_blanks: usize,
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
            (_, b' ' | b'\t') => {
                self.trailing_blanks += 1;
                PlaceInCell::BlanksAfterQuotes
            }
            _ => return Err(StrayQuote(line)),
        };

        self.row_bytes += u64::from(self.row_bytes > 0 || !is_line_end);
        self.ended_lines += u64::from(is_line_end && (self.last_byte, byte) != (b'\r', b'\n'));
        self.last_byte = byte;
        Ok(())
    }

    fn bad_quote(&self, column: usize, fault: &str) -> Stop {
        let line = self.quote_line.unwrap_or(self.row_line);
        let way_out = match self.separator {
            b'\t' => &format!("{}; otherwise {}", export_advice::ESCAPED_TSV, export_advice::DOUBLED_QUOTES),
            _ => export_advice::DOUBLED_QUOTES,
        };
        Stop::At(
            self.row_line,
            format!("the quote that opens column {column} in line {line} {fault}; {way_out}"),
        )
    }
}

impl<R: BufRead> QuotedRows<R> {
    pub(super) fn new(separator: Option<u8>, input: R, first_line: u64, bytes_max: u64) -> Self {
        let separator = separator.unwrap_or(NO_SEPARATOR);
        let parser = ReaderBuilder::new().delimiter(separator).build();
        let position = Position { separator, ended_lines: first_line - 1, ..Position::default() };
        Self { input, parser, bytes_max, position }
    }

    fn check_length(&self, column: usize) -> Result<(), Stop> {
        match self.position.quote_line {
            _ if self.position.row_bytes <= self.bytes_max => Ok(()),
            Some(_) => {
                Err(self.position.bad_quote(column, &format!("makes the row {}", too_long(self.bytes_max))))
            }
            None => Err(Stop::At(self.position.row_line, format!("the row is {}", too_long(self.bytes_max)))),
        }
    }

    /// Takes the spaces at the start of a cell past the parser, so that a quote after them opens the cell.
    fn read_spaces(&mut self, row: &mut Row) -> Result<bool, Stop> {
        let start = row.content.len();
        while self.input.fill_buf()?.starts_with(b" ") {
            self.input.consume(1);
            self.position.row_bytes += 1;
            self.check_length(row.len() + 1)?;
            row.content.push(b' ');
        }

        let has_spaces = row.content.len() > start;
        if self.input.fill_buf()?.starts_with(b"\"") {
            row.content.truncate(start);
        }
        Ok(has_spaces)
    }

    /// Returns whether the cell ends its row; `None` at the end of the file.
    fn read_cell(&mut self, row: &mut Row, follows_space: bool) -> Result<Option<bool>, Stop> {
        let column = row.len() + 1;
        let mut piece = [0; 128];
        loop {
            let input = self.input.fill_buf()?;
            let is_at_end = input.is_empty();
            // At the end a line break completes the last row, unless a quote is open.
            let (result, read, written) =
                self.parser.read_field(if is_at_end { b"\n" } else { input }, &mut piece);
            row.content.extend_from_slice(piece.get(..written).unwrap_or_default());

            if let Err(StrayQuote(line)) =
                input.iter().take(read).try_for_each(|byte| self.position.advance(*byte))
            {
                let cell =
                    shown(&String::from_utf8_lossy(row.content.get(row.cell_start()..).unwrap_or_default()));
                let fault = format!("closes in line {line}, in the middle of the cell {cell}");
                return Err(self.position.bad_quote(column, &fault));
            }
            self.input.consume(if is_at_end { 0 } else { read });
            self.check_length(column)?;

            match result {
                ReadFieldResult::Field { record_end } => {
                    let Position { row_line, quote_line, trailing_blanks, .. } = &mut self.position;
                    row.line = *row_line;
                    row.content.truncate(row.content.len() - std::mem::take(trailing_blanks));
                    row.end_cell(
                        quote_line.take().map_or(CellForm::Bare, |_| CellForm::Quoted { follows_space }),
                    )?;
                    return Ok(Some(record_end));
                }
                _ if is_at_end && written > 0 => {
                    return Err(self.position.bad_quote(column, "is never closed"));
                }
                _ if is_at_end => return Ok(None),
                _ => {}
            }
        }
    }
}

impl<R: BufRead> RowSource for QuotedRows<R> {
    fn read(&mut self, row: &mut Row, is_spaced: bool) -> Result<bool, Stop> {
        row.clear();
        self.position.row_bytes = 0;
        loop {
            let follows_space = is_spaced && row.len() > 0 && self.read_spaces(row)?;
            match self.read_cell(row, follows_space)? {
                Some(false) => {}
                ends_row => return Ok(ends_row.is_some()),
            }
        }
    }
}
