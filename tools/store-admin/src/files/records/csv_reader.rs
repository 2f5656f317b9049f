//! Records from rows of cells: a row with the names of the fields, then a row for each record.

use serde_json::{Map, Value as Json};
use tabularaft::schema::__private::{LogicalType, Named};

use super::cell::{Cell, CellForm, RowSource, shown};
use super::column_names::field_of;
use super::csv_cells::{from_cell, from_text, is_number, may_be_empty, unmarked};
use super::csv_numbers::Numbers;
use super::escaped_rows::unescaped;
use super::export_advice::{self, is_escaped_null, with_way_out};
use super::remarks::{FileReport, Remark, Remarks};
use super::source::{NO_COMMENTS, ReadOptions, RecordReader, Source};

pub(super) struct CsvRecords<'i> {
    rows: Box<dyn RowSource + 'i>,
    numbers: Numbers,
    /// Empty before the first row.
    columns: Vec<Column>,
    /// Tabs separate the cells, and the file is read as CSV.
    may_be_escaped: bool,
    /// A program that quotes every name in the header means nothing by its quotes.
    quotes_all_text: bool,
    /// A space follows a separator in the header.
    is_spaced: bool,
    remarks: Remarks,
}

#[derive(PartialEq)]
enum Column {
    Field(Box<Named>),
    Skipped,
    Unnamed,
}

impl<'i> CsvRecords<'i> {
    pub(super) fn new(rows: Box<dyn RowSource + 'i>, separator: Option<u8>, options: &ReadOptions) -> Self {
        Self {
            rows,
            numbers: Numbers::new(options.decimal_mark, options.escaped_tsv || separator == Some(b',')),
            columns: Vec::new(),
            may_be_escaped: separator == Some(b'\t') && !options.escaped_tsv,
            quotes_all_text: false,
            is_spaced: false,
            remarks: Remarks::default(),
        }
    }

    fn read_header(&mut self, cells: &[Cell], reader: &mut RecordReader) -> Result<(), String> {
        let names = cells.iter().map(|cell| cell.text().map(str::trim)).collect::<Result<Vec<_>, _>>();
        let names = names
            .map_err(|why| format!("{why}; the first row must name the fields; {}", export_advice::HEADER))?;
        // Excel names the separator in such a line.
        if names.first() != Some(&"sep=") {
            self.columns = columns(&names, reader)?;
            self.quotes_all_text = cells.iter().all(|cell| cell.form == CellForm::Quoted);
            self.is_spaced = cells.iter().any(|cell| cell.content.starts_with(b" "));
            self.may_be_escaped &= !self.quotes_all_text;
        }
        Ok(())
    }

    fn record(&mut self, cells: &[Cell], reader: &RecordReader) -> Result<Vec<u8>, BadRow> {
        let named =
            self.columns.iter().rposition(|column| *column != Column::Unnamed).map_or(0, |last| last + 1);
        if cells.len() < named {
            return Err(format!(
                "the row has {} cells, and the first row names {named} columns",
                cells.len()
            )
            .into());
        }

        let mut object = Map::with_capacity(named);
        for (at, cell) in cells.iter().enumerate() {
            match self.columns.get(at) {
                Some(Column::Skipped) => {}
                Some(Column::Field(field)) => {
                    let value = value_of(cell, field, &mut self.numbers);
                    let value = value.map_err(|why| BadRow {
                        why: format!("column {} has {}: {why}", at + 1, cell.shown()),
                        names_escaped_tsv: cell.text().is_ok_and(|text| is_escaped_null(text.trim())),
                    })?;
                    object.extend(value.map(|value| (field.name.clone(), value)));
                }
                _ if cell.is_blank() => {}
                _ => {
                    let way_out = if at < named {
                        export_advice::INDEX_COLUMN
                    } else if reader.options.escaped_tsv {
                        "write \\t for a tab in a text"
                    } else {
                        "a cell that contains the separator needs quotes"
                    };
                    return Err(format!(
                        "column {} has no name in the first row, but has {}; {way_out}",
                        at + 1,
                        cell.shown()
                    )
                    .into());
                }
            }
        }
        Ok(reader.of_json(&object.into())?)
    }

    /// Spreadsheets save rows of blank cells. A database exports such a row only for a record.
    fn is_filler(&self, cells: &[Cell], options: &ReadOptions) -> bool {
        cells.iter().all(Cell::is_blank) && !(options.escaped_tsv && cells.len() == self.columns.len())
    }

    fn remark_on(&self, cell: &Cell, column: &Column) -> Option<Remark> {
        let is_quoted = cell.form == CellForm::Quoted;
        if is_quoted && cell.has_any_of(b"\r\n") {
            return Some(Remark::SpansLines);
        }

        let Column::Field(field) = column else { return None };
        if self.may_be_escaped && looks_escaped(cell) {
            return Some(Remark::LooksEscaped);
        }
        if cell.form == CellForm::Bare && cell.content == b"\\N" {
            return Some(Remark::LooksMissing);
        }
        if loses_apostrophe(cell, field) {
            return Some(Remark::LostApostrophe);
        }

        if self.is_spaced && cell.content.starts_with(b" ") && *field.of.required() == LogicalType::String {
            return Some(Remark::LeadingSpace);
        }

        let is_empty_text = is_quoted && cell.content.is_empty() && !self.quotes_all_text;
        let is_optional_text = matches!(&field.of, LogicalType::Optional(inner) if may_be_empty(inner));
        (is_empty_text && is_optional_text).then_some(Remark::QuotedEmpty)
    }

    fn with_flag_advice(&self, BadRow { why, names_escaped_tsv }: BadRow, cells: &[Cell]) -> String {
        let has_sign = cells.iter().any(|cell| cell.form == CellForm::Quoted || cell.has_any_of(b"\\"));
        if self.may_be_escaped && has_sign && !names_escaped_tsv {
            return format!("{why}; {}", export_advice::ESCAPED_TSV);
        }
        why
    }
}

/// Why a row is no record.
struct BadRow {
    why: String,
    /// Whether `why` advises the flag `--escaped-tsv` already.
    names_escaped_tsv: bool,
}

impl From<String> for BadRow {
    fn from(why: String) -> Self {
        Self { why, names_escaped_tsv: false }
    }
}

fn loses_apostrophe(cell: &Cell, field: &Named) -> bool {
    let is_text = matches!(field.of.required(), LogicalType::String | LogicalType::Char);
    is_text
        && cell.form != CellForm::Escaped
        && cell.content.starts_with(b"'")
        && cell.text().is_ok_and(|text| unmarked(text) != text)
}

/// Whether the cell has quotes that CSV does not need, or backslashes that all are escapes.
fn looks_escaped(cell: &Cell) -> bool {
    match cell.form {
        CellForm::Quoted => !cell.content.is_empty() && !cell.has_any_of(b"\t\""),
        _ => cell.has_any_of(b"\\") && unescaped(&cell.content).is_some(),
    }
}

/// `None` leaves the field to its default.
fn value_of(cell: &Cell, field: &Named, numbers: &mut Numbers) -> Result<Option<Json>, String> {
    let of = field.of.required();
    let is_binary = matches!(of, LogicalType::Bytes | LogicalType::ByteArray(_));
    // MySQL writes a blob as it is, and such bytes may look like base64.
    if is_binary
        && cell.form == CellForm::Escaped
        && !cell.content.is_empty()
        && !cell.content.starts_with(b"\\x")
    {
        return Err(export_advice::ESCAPED_BYTES.to_owned());
    }
    let text = cell.text().map_err(|why| if is_binary { export_advice::BYTES } else { why })?;

    let has_marks = is_number(of) && text.contains(['.', ',']);
    let is_integer = matches!(of, LogicalType::Integer(_));
    let number = has_marks.then(|| numbers.plain(unmarked(text.trim()), is_integer)).transpose();
    let number = number.map_err(|why| format!("field `{}`: {why}", field.name))?;
    let text = number.as_deref().unwrap_or(text);

    let value = match cell.form {
        CellForm::Null => Ok((*of != field.of).then_some(Json::Null)),
        CellForm::Escaped if may_be_empty(of) || *of == LogicalType::Char => from_text(of, text).map(Some),
        _ => from_cell(&field.of, text),
    };
    match value {
        Ok(None) if field.default.is_none() => {
            Err(format!("field `{}` is missing: expected {of}", field.name))
        }
        Ok(value) => Ok(value),
        Err(error) => Err(with_way_out(&error.within(&field.name).to_string(), of, text.trim())),
    }
}

fn columns(names: &[&str], reader: &mut RecordReader) -> Result<Vec<Column>, String> {
    let skipped = reader.skipped.among(names, &reader.layout);
    let mut columns = Vec::new();
    for name in names {
        let field = field_of(&reader.layout, name).map(|field| Column::Field(Box::new(field.clone())));
        columns.push(match field {
            _ if skipped.iter().any(|skipped| skipped == name) => Column::Skipped,
            None if name.is_empty() => Column::Unnamed,
            None => return Err(unknown_column(name, names, reader)),
            Some(field) if columns.contains(&field) => {
                return Err(format!("the column {} occurs twice", shown(name)));
            }
            Some(field) => field,
        });
    }
    Ok(columns)
}

fn unknown_column(name: &str, header: &[&str], reader: &RecordReader) -> String {
    let way_out = match name {
        _ if header.iter().any(|name| field_of(&reader.layout, name).is_some()) => {
            "--skip-column leaves a column out"
        }
        _ if name.starts_with('#') => return NO_COMMENTS.to_owned(),
        _ if name.contains('|') => export_advice::BARS,
        _ => export_advice::HEADER,
    };
    format!(
        "there is no field {}; the first row of a CSV file names the fields, which are {}; {way_out}",
        shown(name),
        reader.field_names()
    )
}

impl Source for CsvRecords<'_> {
    fn next(&mut self, reader: &mut RecordReader) -> Result<Option<Vec<u8>>, String> {
        while let Some(cells) = self.rows.row()? {
            if self.is_filler(&cells, &reader.options) {
                if !self.columns.is_empty() && self.record(&cells, reader).is_ok() {
                    self.remarks.add(Remark::BlankRow, self.rows.line());
                }
            } else if self.columns.is_empty() {
                self.read_header(&cells, reader)?;
            } else {
                for (cell, column) in cells.iter().zip(&self.columns) {
                    if let Some(remark) = self.remark_on(cell, column) {
                        self.remarks.add(remark, self.rows.line());
                    }
                }
                return self
                    .record(&cells, reader)
                    .map(Some)
                    .map_err(|bad| self.with_flag_advice(bad, &cells));
            }
        }
        Ok(None)
    }

    fn number(&self) -> u64 {
        self.rows.line()
    }

    fn input_bytes(&self) -> u64 {
        self.rows.input_bytes()
    }

    fn report(&self) -> FileReport {
        self.remarks.report(self.may_be_escaped)
    }
}
