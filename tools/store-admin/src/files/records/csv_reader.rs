//! Records from rows of cells: a header with the names of the fields, then a row for each record.

use std::io::BufRead;

use tabularaft::schema::__private::{LogicalType, Named};
use tabularaft::schema::Value;

use super::byte_forms::{ByteForms, FieldText};
use super::cell::{Cell, CellForm, Row, RowSource};
use super::cell_values::{CellFault, CellValues, is_optional, may_be_missing, missing_value};
use super::csv_cells::{is_binary, may_be_empty};
use super::csv_doubts::CsvDoubts;
use super::csv_header::{ColumnRole, Header, has_mark};
use super::escaped_rows::EscapedRows;
use super::export_advice;
use super::head::{Head, HeadLine};
use super::quoted_rows::QuotedRows;
use super::record_reader::RecordReader;
use super::spool::{FoundRecord, Spool};
use crate::files::refusals::{Fault, Refusals, Stop};
use crate::files::text_file::BYTE_ORDER_MARK;

/// Reads a whole file into the spool, and returns the notes for the user.
pub(super) fn read(
    head: &Head,
    rest: impl BufRead,
    reader: &mut RecordReader,
    spool: &mut Spool,
    refusals: &mut Refusals,
) -> Result<Vec<String>, Stop> {
    let Some(header_line) = head.header(&reader.layout) else { return Ok(Vec::new()) };
    let separator = header_line.separator();
    let mut rows = row_source(head.from(Some(header_line), rest), header_line.number, separator, reader);
    let mut row = Row::default();
    rows.read(&mut row, true)?;

    let header = Header::read(&row, reader, refusals)?;
    let options = &reader.options;
    let is_settled = options.format.is_some() || options.escaped_tsv || header.is_quoted;
    let mut file = CsvFile {
        values: CellValues::new(separator, options),
        bytes: reader.byte_forms.clone(),
        doubts: CsvDoubts::new(separator, is_settled),
        header,
        titles: Vec::new(),
        given: Vec::new(),
    };
    for title in head.lines().take_while(|line| line.number < header_line.number) {
        file.skip_title(title, separator, reader)?;
    }

    let ended = file.read_rows(&mut *rows, reader, spool, refusals);
    file.doubts.refuse(reader.options.escaped_tsv, refusals);
    file.bytes.refuse_doubts(&reader.layout, refusals);
    spool.is_quoted_empty_missing = file.doubts.is_quoted_empty_missing();
    ended.map(|()| file.doubts.notes())
}

fn row_source<'i>(
    input: impl BufRead + 'i,
    first_line: u64,
    separator: Option<u8>,
    reader: &RecordReader,
) -> Box<dyn RowSource + 'i> {
    match reader.options.escaped_tsv {
        true => Box::new(EscapedRows::new(input, first_line, reader.text_bytes_max())),
        false => Box::new(QuotedRows::new(separator, input, first_line, reader.text_bytes_max())),
    }
}

#[derive(Clone)]
struct CsvFile {
    header: Header,
    values: CellValues,
    bytes: ByteForms,
    doubts: CsvDoubts,
    /// The content of each line above the header.
    titles: Vec<Vec<u8>>,
    /// The values of the present row, by the places of the fields.
    given: Vec<Option<Value>>,
}

impl CsvFile {
    fn read_rows(
        &mut self,
        rows: &mut dyn RowSource,
        reader: &mut RecordReader,
        spool: &mut Spool,
        refusals: &mut Refusals,
    ) -> Result<(), Stop> {
        let mut row = Row::default();
        while rows.read(&mut row, self.header.is_spaced)? {
            if self.is_filler(&row, reader) {
                continue;
            }
            if !self.takes_as_no_record(&row, reader, refusals)?
                && let Some(record) = self.record(&row, reader, refusals)?
            {
                spool.push(record, refusals)?;
            }
        }
        Ok(())
    }

    /// Spreadsheets save rows of blank cells. A database exports such a row only for a record.
    fn is_filler(&self, row: &Row, reader: &RecordReader) -> bool {
        let is_exported = reader.options.escaped_tsv && row.len() == self.header.columns.len();
        !is_exported
            && row.cells().all(|cell| cell.is_blank() && (self.header.is_quoted || !cell.is_quoted()))
    }

    /// A row with a doubt could be a record too. It leaves no trace in what is known about the file.
    fn could_be_record(&self, row: &Row, reader: &RecordReader) -> bool {
        let mut refusals = Refusals::new();
        self.clone().record(row, reader, &mut refusals).is_ok() && refusals.has_only_doubts()
    }

    fn skip_title(
        &mut self,
        title: HeadLine<'_>,
        separator: Option<u8>,
        reader: &RecordReader,
    ) -> Result<(), Stop> {
        let mut row = Row::default();
        let is_row = row_source(title.text, title.number, separator, reader)
            .read(&mut row, self.header.is_spaced)
            .is_ok();
        if is_row && self.is_filler(&row, reader) {
            return Ok(());
        }

        // Excel names the separator in such a line.
        if is_row && !title.text.starts_with(b"sep=") && self.could_be_record(&row, reader) {
            let why = "it stands above the header, and could be a record; delete it if it is a title, or move it below the header";
            return Err(Stop::At(title.number, why.to_owned()));
        }
        self.doubts.note_title(title.number);
        self.titles.push(row.content);
        Ok(())
    }

    /// Handles the titles and the header of a file that was joined to the first one. Its columns may differ.
    fn takes_as_no_record(
        &mut self,
        row: &Row,
        reader: &mut RecordReader,
        refusals: &mut Refusals,
    ) -> Result<bool, Stop> {
        let (has_mark, looks_like_header) =
            (has_mark(row), self.header.may_be_followed_by(row, &reader.layout));
        let content = row.content.strip_prefix(BYTE_ORDER_MARK.as_bytes()).unwrap_or(&row.content);
        let is_known_title = self.titles.iter().any(|title| title == content);
        if reader.options.one_header || !(has_mark || looks_like_header || is_known_title) {
            return Ok(false);
        }

        let could_be_record = !content.starts_with(b"sep=") && self.could_be_record(row, reader);
        let is_one_cell = row.cells().skip(1).all(|cell| cell.is_blank());
        if looks_like_header && (has_mark || !could_be_record) {
            self.header = Header { is_quoted: self.header.is_quoted, ..Header::read(row, reader, refusals)? };
        } else if !could_be_record && (is_known_title || is_one_cell) {
            self.doubts.note_title(row.line);
        } else if has_mark {
            refusals.add(Fault::SecondFile, row.line, || {
                "a byte-order mark begins another file here, whose first row could be a record; load each file by itself, or give \
                 --one-header if the mark is a part of the text"
                    .to_owned()
            });
        } else if looks_like_header && !self.header.is_quoted_as_record(row) {
            refusals.add(Fault::RepeatedHeader, row.line, || {
                "the row looks like a second header, and could be a record too; load each file by itself, or give --one-header to \
                 load the row as a record"
                    .to_owned()
            });
        } else {
            return Ok(false);
        }
        Ok(true)
    }

    /// `None` if the row has got a refusal.
    fn record(
        &mut self,
        row: &Row,
        reader: &RecordReader,
        refusals: &mut Refusals,
    ) -> Result<Option<FoundRecord>, Stop> {
        if let Some(why) = self.wrong_shape(row, reader) {
            refusals.add(Fault::Record, row.line, || self.with_flag_advice(why, row));
            return Ok(None);
        }

        let fields = reader.layout.fields();
        self.given.clear();
        self.given.resize(fields.len(), None);
        let (mut is_whole, mut quoted_empty) = (true, Vec::new());
        for (at, cell) in row.cells().take(self.header.named_columns).enumerate() {
            let Some(column) = self.header.columns.get(at) else { break };
            let (cell, role) = (column.trimmed(cell), column.role);
            self.doubts.note_form(cell, row.line);
            let ColumnRole::Field(place) = role else { continue };
            let Some(field) = fields.get(place) else { continue };

            match self.value(cell, (place, field), row.line, reader, refusals) {
                Ok(value) => {
                    if let Some(given) = self.given.get_mut(place) {
                        *given = value;
                    }
                }
                Err(fault) => {
                    self.refuse_cell(fault, (at, cell), (place, field), row, refusals);
                    is_whole = false;
                }
            }
            if self.is_in_doubt_as_quoted_empty(cell, field) {
                self.doubts.note_quoted_empty(row.line);
                quoted_empty.push(place);
            }
        }
        if is_whole { self.encode(row.line, &quoted_empty, reader, refusals) } else { Ok(None) }
    }

    fn wrong_shape(&self, row: &Row, reader: &RecordReader) -> Option<String> {
        let Header { columns, named_columns, .. } = &self.header;
        if row.len() < *named_columns {
            return Some(format!(
                "the row ends after column {}, and the header names {named_columns} columns",
                row.len()
            ));
        }

        let has_name = |at: usize| columns.get(at).is_some_and(|column| column.role != ColumnRole::Unnamed);
        let (at, cell) = row.cells().enumerate().find(|(at, cell)| !has_name(*at) && !cell.is_blank())?;
        let way_out = if at < *named_columns {
            export_advice::INDEX_COLUMN
        } else if reader.options.escaped_tsv {
            "write \\t for a tab in a text"
        } else {
            "a cell that contains the separator needs quotes"
        };
        Some(format!("column {} has no name in the header, but has {}; {way_out}", at + 1, cell.shown()))
    }

    /// A cell in doubt gets one of its meanings, so that the other checks of its row still run.
    fn value(
        &mut self,
        cell: Cell<'_>,
        (place, field): (usize, &Named),
        line: u64,
        reader: &RecordReader,
        refusals: &mut Refusals,
    ) -> Result<Option<Value>, CellFault> {
        if self.values.is_missing(cell, field) {
            return self.values.value(cell, field);
        }
        if !self.values.has_named_word(cell) {
            self.doubts.note_text(cell, field, line);
        }

        if let Some(word) = self.values.word_in_doubt(cell, field) {
            let value = self.values.value(cell, field);
            let is_variant = value.is_ok() && matches!(field.of.required(), LogicalType::Enum(_));
            if !is_variant && (value.is_ok() || may_be_missing(field)) {
                self.doubts.note_word(word, field, value.is_ok(), line);
                return value.or_else(|_| Ok(missing_value(field)));
            }
            return value;
        }

        let Some(text) = cell.text().filter(|_| is_binary(field.of.required())) else {
            return self.values.value(cell, field);
        };
        // MySQL writes a blob as it is, and such bytes may look like base64.
        let is_raw = cell.form == CellForm::Escaped && self.bytes.is_open(place);
        let text = text.trim();
        let shown = FieldText {
            place,
            text: text.trim_start_matches('\''),
            line,
            is_suspect: !text.starts_with('\''),
            may_be_base64: !is_raw,
        };
        match self.bytes.note(&shown, &reader.layout, refusals) {
            Some(hexadecimal) => self.values.value(Cell { content: hexadecimal.as_bytes(), ..cell }, field),
            None if is_raw && !cell.content.is_empty() && !cell.content.starts_with(b"\\x") => {
                Err(CellFault::Invalid(format!(
                    "field `{}`: --escaped-tsv needs bytes in hexadecimal digits",
                    field.name
                )))
            }
            None => self.values.value(cell, field),
        }
    }

    fn is_in_doubt_as_quoted_empty(&self, cell: Cell<'_>, field: &Named) -> bool {
        let is_empty_text = cell.content.is_empty() && cell.is_quoted() && may_be_empty(field.of.required());
        is_empty_text && self.header.is_quoted && is_optional(field) && !self.values.keeps_empty_text()
    }

    fn refuse_cell(
        &self,
        fault: CellFault,
        (at, cell): (usize, Cell<'_>),
        (place, field): (usize, &Named),
        row: &Row,
        refusals: &mut Refusals,
    ) {
        let (fault, why) = match fault {
            CellFault::NotText => (Fault::NotText, String::new()),
            CellFault::DecimalMark(why) => (Fault::DecimalMark, why),
            CellFault::Invalid(why) => (Fault::Value(place), why),
        };
        refusals.add(fault, row.line, || {
            let why = self.values.explained(&why, cell, field);
            self.with_flag_advice(format!("column {} has {}: {why}", at + 1, cell.shown()), row)
        });
    }

    /// `quoted_empty` has the places of the fields whose empty text may turn out to be a missing value.
    fn encode(
        &mut self,
        line: u64,
        quoted_empty: &[usize],
        reader: &RecordReader,
        refusals: &mut Refusals,
    ) -> Result<Option<FoundRecord>, Stop> {
        let layout = &reader.layout;
        let with_missing = (!quoted_empty.is_empty()).then(|| {
            let value = |(place, value): (usize, &Option<Value>)| {
                if quoted_empty.contains(&place) { Some(Value::Null) } else { value.clone() }
            };
            layout.from_values(self.given.iter().enumerate().map(value))
        });

        match layout
            .from_values(self.given.drain(..))
            .and_then(|record| Ok((record, with_missing.transpose()?)))
        {
            Ok((record, with_missing)) => {
                reader.check_size(&record).map_err(|why| Stop::At(line, why))?;
                Ok(Some(FoundRecord { line, record, with_missing }))
            }
            Err(error) => {
                let field = reader.refused_field(&error);
                refusals.add(field.map_or(Fault::Record, |(place, _)| Fault::Value(place)), line, || {
                    let example = field.and_then(|(_, field)| self.values.example_cell(field.of.required()));
                    export_advice::refusal(&error.to_string(), example, None)
                });
                Ok(None)
            }
        }
    }

    fn with_flag_advice(&self, why: String, row: &Row) -> String {
        let has_sign = row.cells().any(|cell| cell.is_quoted() || cell.has_any_of(b"\\"));
        if self.doubts.may_be_escaped && has_sign {
            return format!("{why}; {}", export_advice::ESCAPED_TSV);
        }
        why
    }
}
