//! CSV as spreadsheets save it: a row with the names of the fields, then a row for each record.

use std::io::BufRead;

use csv_core::{ReadFieldResult, ReaderBuilder};
use serde_json::Map;
use tabularaft::schema::__private::Named;

use super::csv_cells::{field_of, from_cell, is_number};
use super::csv_numbers::Numbers;
use super::source::{NO_COMMENTS, RecordReader, Source};

/// The separator for a file with one column: a byte that UTF-8 does not have.
const NO_SEPARATOR: u8 = 0xff;

pub(super) struct CsvRows<R> {
    input: R,
    parser: csv_core::Reader,
    numbers: Numbers,
    bytes_max: u64,
    position: Position,
    /// Empty before the first row.
    columns: Vec<Column>,
}

#[derive(PartialEq)]
enum Column {
    Field(Box<Named>),
    Skipped,
    Unnamed,
}

#[derive(Default)]
struct Position {
    bytes: u64,
    ended_lines: u64,
    last_byte: u8,
    /// The line in which the last row began.
    row_line: u64,
    /// Bytes of the present row; 0 before it begins.
    row_bytes: u64,
}

impl Position {
    fn advance(&mut self, read: &[u8]) {
        for byte in read {
            let is_line_end = matches!(byte, b'\r' | b'\n');
            if self.row_bytes == 0 && !is_line_end {
                self.row_line = self.ended_lines + 1;
            }
            self.row_bytes += u64::from(self.row_bytes > 0 || !is_line_end);
            self.ended_lines += u64::from(is_line_end && (self.last_byte, *byte) != (b'\r', b'\n'));
            self.last_byte = *byte;
        }
        self.bytes += read.len() as u64;
    }
}

impl<R: BufRead> CsvRows<R> {
    pub(super) fn new(separator: Option<u8>, input: R, reader: &RecordReader) -> Self {
        let parser = ReaderBuilder::new().delimiter(separator.unwrap_or(NO_SEPARATOR)).build();
        let numbers = Numbers::new(reader.options.decimal_mark, separator);
        Self {
            input,
            parser,
            numbers,
            bytes_max: reader.text_bytes_max(),
            position: Position::default(),
            columns: Vec::new(),
        }
    }

    /// The cells of the next row; nothing at the end.
    fn row(&mut self) -> Result<Option<Vec<String>>, String> {
        let (mut cells, mut cell, mut piece) = (Vec::new(), Vec::new(), [0; 1_024]);
        self.position.row_bytes = 0;
        while self.position.row_bytes <= self.bytes_max {
            let input = self.input.fill_buf().map_err(|error| format!("cannot be read: {error}"))?;
            let is_at_end = input.is_empty();
            // At the end a line break completes the last row, unless a quote is open.
            let (result, read, written) =
                self.parser.read_field(if is_at_end { b"\n" } else { input }, &mut piece);
            if !is_at_end {
                self.position.advance(input.get(..read).unwrap_or_default());
                self.input.consume(read);
            }
            cell.extend(piece.iter().take(written));
            match result {
                ReadFieldResult::Field { record_end } => {
                    let text = String::from_utf8(std::mem::take(&mut cell));
                    cells.push(text.map_err(|_| "the text is not in UTF-8: save the file as \"CSV UTF-8\"")?);
                    if record_end {
                        return Ok(Some(cells));
                    }
                }
                _ if is_at_end && written > 0 => {
                    return Err("a quote that opens a cell is never closed".into());
                }
                _ if is_at_end => return Ok(None),
                _ => {}
            }
        }
        Err(format!(
            "the row is longer than {} bytes, which is more than any record needs; a quote may be unclosed",
            self.bytes_max
        ))
    }

    fn record(&mut self, cells: &[String], reader: &RecordReader) -> Result<Vec<u8>, String> {
        let named =
            self.columns.iter().rposition(|column| *column != Column::Unnamed).map_or(0, |last| last + 1);
        if cells.len() < named {
            return Err(format!(
                "the row has {} cells, and the first row names {named} columns",
                cells.len()
            ));
        }
        let mut object = Map::new();
        for (at, cell) in cells.iter().enumerate() {
            match self.columns.get(at) {
                Some(Column::Skipped) => {}
                Some(Column::Field(field)) => {
                    let has_marks = is_number(&field.of) && cell.contains(['.', ',']);
                    let number = has_marks.then(|| self.numbers.plain(cell.trim())).transpose();
                    let number = number.map_err(|why| format!("field `{}`: {why}", field.name))?;
                    let value = from_cell(&field.of, number.as_ref().unwrap_or(cell));
                    let value = value.map_err(|error| error.within(&field.name).to_string())?;
                    object.extend(value.map(|value| (field.name.clone(), value)));
                }
                _ if cell.trim().is_empty() => {}
                _ => {
                    return Err(format!(
                        "column {} has no name in the first row; a cell that contains the separator needs quotes",
                        at + 1
                    ));
                }
            }
        }
        reader.of_json(&object.into())
    }
}

fn columns(names: &[String], reader: &RecordReader) -> Result<Vec<Column>, String> {
    let is_comment = names.first().is_some_and(|first| first.starts_with('#'))
        && names.iter().all(|name| field_of(&reader.layout, name).is_none());

    let mut columns = Vec::new();
    for name in names.iter().map(|name| name.trim()) {
        let is_skipped = reader.options.skipped.iter().any(|skipped| skipped.eq_ignore_ascii_case(name));
        let field = field_of(&reader.layout, name).map(|field| Column::Field(Box::new(field.clone())));
        let name: String = name.chars().take(64).collect();
        columns.push(match field {
            _ if is_skipped => Column::Skipped,
            None if name.is_empty() => Column::Unnamed,
            None if is_comment => return Err(NO_COMMENTS.to_owned()),
            None => {
                return Err(format!(
                    "there is no field `{name}`; the first row of a CSV file names the fields, which are {}; \
                     --skip-column leaves a column out",
                    reader.field_names()
                ));
            }
            Some(field) if columns.contains(&field) => {
                return Err(format!("the column `{name}` occurs twice"));
            }
            Some(field) => field,
        });
    }
    Ok(columns)
}

impl<R: BufRead + Send> Source for CsvRows<R> {
    fn next(&mut self, reader: &RecordReader) -> Result<Option<Vec<u8>>, String> {
        while let Some(cells) = self.row()? {
            match cells.first().map(String::as_str) {
                _ if cells.iter().all(|cell| cell.trim().is_empty()) => {}
                // Excel names the separator in such a line.
                Some("sep=") if self.columns.is_empty() => {}
                _ if self.columns.is_empty() => self.columns = columns(&cells, reader)?,
                _ => return self.record(&cells, reader).map(Some),
            }
        }
        Ok(None)
    }

    fn number(&self) -> u64 {
        self.position.row_line
    }

    fn input_bytes(&self) -> u64 {
        self.position.bytes
    }
}
