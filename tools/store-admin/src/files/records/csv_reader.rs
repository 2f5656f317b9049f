//! Records from rows of cells: a row with the names of the fields, then a row for each record.

use serde_json::Map;
use tabularaft::schema::__private::{LogicalType, Named};

use super::cell::{Cell, CellForm, RowSource, shown};
use super::cell_values::{CellValues, is_optional, is_text};
use super::column_names::field_of;
use super::csv_cells::{may_be_empty, unmarked};
use super::escaped_rows::unescaped;
use super::export_advice;
use super::missing_words::ESCAPED_NULL;
use super::remarks::{FileReport, Remark, Remarks};
use super::source::{NO_COMMENTS, ReadOptions, RecordReader, Source};

pub(super) struct CsvRecords<'i> {
    rows: Box<dyn RowSource + 'i>,
    values: CellValues,
    /// Empty before the first row.
    columns: Vec<Column>,
    /// Tabs separate the cells, and the file is read as CSV.
    may_be_escaped: bool,
    /// A program that quotes every name in the header means nothing by its quotes.
    quotes_all_text: bool,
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
            values: CellValues::new(separator, options),
            columns: Vec::new(),
            may_be_escaped: separator == Some(b'\t') && !options.escaped_tsv,
            quotes_all_text: false,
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
            self.values.is_spaced = cells.iter().any(|cell| cell.content.starts_with(b" "));
            self.may_be_escaped &= !self.quotes_all_text;
        }
        Ok(())
    }

    fn record(&mut self, cells: &[Cell], reader: &RecordReader) -> Result<Vec<u8>, String> {
        let named =
            self.columns.iter().rposition(|column| *column != Column::Unnamed).map_or(0, |last| last + 1);
        if cells.len() < named {
            return Err(format!(
                "the row has {} cells, and the first row names {named} columns",
                cells.len()
            ));
        }

        let mut object = Map::with_capacity(named);
        for (at, cell) in cells.iter().enumerate() {
            match self.columns.get(at) {
                Some(Column::Skipped) => {}
                Some(Column::Field(field)) => {
                    let value = self.values.value(cell, field);
                    let value =
                        value.map_err(|why| format!("column {} has {}: {why}", at + 1, cell.shown()))?;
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
                    ));
                }
            }
        }

        let object = object.into();
        reader.of_json(&object).map_err(|why| {
            let example =
                reader.refused_field(&object).and_then(|field| self.values.example_cell(field.of.required()));
            export_advice::refusal(&why, example, None)
        })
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
        if self.values.is_missing(cell, field) {
            return None;
        }
        if self.may_be_escaped && looks_escaped(cell) && !self.values.has_named_word(cell) {
            return Some(Remark::LooksEscaped);
        }
        if let Some(word) =
            self.values.known_missing_word(cell, field).filter(|word| is_in_doubt(word, field))
        {
            return Some(Remark::LooksMissing(word));
        }
        if loses_apostrophe(cell, field) {
            return Some(Remark::LostApostrophe);
        }

        if self.values.is_spaced
            && cell.content.starts_with(b" ")
            && *field.of.required() == LogicalType::String
        {
            return Some(Remark::LeadingSpace);
        }

        let is_empty_text =
            cell.content.is_empty() && is_optional(field) && may_be_empty(field.of.required());
        match cell.form {
            _ if !is_empty_text => None,
            CellForm::Bare if self.values.keeps_empty_text() => Some(Remark::BareEmpty),
            CellForm::Quoted if !self.values.keeps_empty_text() && !self.quotes_all_text => {
                Some(Remark::QuotedEmpty)
            }
            _ => None,
        }
    }

    fn with_flag_advice(&self, why: String, cells: &[Cell]) -> String {
        let has_sign = cells.iter().any(|cell| cell.form == CellForm::Quoted || cell.has_any_of(b"\\"));
        if self.may_be_escaped && has_sign {
            return format!("{why}; {}", export_advice::ESCAPED_TSV);
        }
        why
    }
}

/// Whether the field would store the word as a value, although the file may mean that there is none.
fn is_in_doubt(word: &str, field: &Named) -> bool {
    match field.of.required() {
        // The word is the name of a variant, or it is refused.
        LogicalType::Enum(_) => false,
        LogicalType::Json | LogicalType::Tagged(_) if word == "null" => false,
        _ => is_optional(field) || word == ESCAPED_NULL,
    }
}

fn loses_apostrophe(cell: &Cell, field: &Named) -> bool {
    is_text(field.of.required())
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

fn columns(names: &[&str], reader: &mut RecordReader) -> Result<Vec<Column>, String> {
    let skipped = reader.skipped.in_header(names, &reader.layout);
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
                let record = self.record(&cells, reader).map_err(|why| self.with_flag_advice(why, &cells))?;
                for (cell, column) in cells.iter().zip(&self.columns) {
                    if let Some(remark) = self.remark_on(cell, column) {
                        self.remarks.add(remark, self.rows.line());
                    }
                }
                return Ok(Some(record));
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
