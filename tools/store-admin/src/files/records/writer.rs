//! Records as lines of text, in each format.

use std::sync::Arc;

use tabularaft::schema::__private::{FieldPath, FieldValue};
use tabularaft::schema::{Layout, RecordError, RecordShape};

use super::column_value::ColumnValue;
use super::csv_cells::is_number;
use super::csv_rows::{CsvRows, WrittenCell};
use super::format::Format;
use crate::failure::{Failure, Outcome};
use crate::files::output_file::OutputFile;
use crate::files::text_file::BYTE_ORDER_MARK;

pub(crate) struct RecordWriter {
    out: OutputFile,
    format: Format,
    layout: Arc<Layout>,
    shape: RecordShape,
    columns: Vec<FieldPath>,
    /// The name of each column in JSON, with its colon.
    member_heads: Vec<String>,
    /// The memory of a line that has been written, for the next line.
    spare_line: String,
    /// The last item of a JSON array, which gets a comma if another one follows.
    held: Option<String>,
    has_begun: bool,
    is_for_spreadsheets: bool,
    rows: CsvRows,
}

/// What the user asks of the output, beside its format.
#[derive(Clone, Copy, Debug, Default, clap::Args)]
pub(crate) struct WriteOptions {
    /// Write each text into CSV as it is, for other programs.
    ///
    /// By default, text such as `+41 79` or `=A1` gets an apostrophe, so that a spreadsheet does not run the
    /// text as a formula. Do not open plain text from strangers in a spreadsheet.
    #[arg(long)]
    pub(crate) plain_text: bool,
}

impl WriteOptions {
    /// The format that the user has named, or else the usual one.
    pub(crate) fn format(
        self,
        given: Option<Format>,
        usual: impl FnOnce() -> Outcome<Format>,
    ) -> Outcome<Format> {
        match given.map_or_else(usual, Ok)? {
            format if self.plain_text && given.is_none() && format != Format::Csv => {
                Err(Failure::usage("--plain-text is for CSV; give --format csv too"))
            }
            format => Ok(format),
        }
    }
}

impl RecordWriter {
    /// Writes the fields at these paths, or all fields if none is named.
    pub(crate) fn new(
        out: OutputFile,
        format: Format,
        layout: Arc<Layout>,
        paths: &[String],
        options: WriteOptions,
    ) -> Result<Self, String> {
        let all: Vec<String> = layout.fields().iter().map(|field| field.name.clone()).collect();
        let paths = if paths.is_empty() { &all } else { paths };

        let mut columns: Vec<FieldPath> = Vec::new();
        for path in paths {
            let column = layout.path(path)?;
            // An object has each name once.
            if format == Format::Csv || columns.iter().all(|other| other.name() != column.name()) {
                columns.push(column);
            }
        }

        Ok(Self {
            out,
            format,
            shape: layout.shape(1),
            layout,
            member_heads: columns
                .iter()
                .map(|column| format!("{}:", serde_json::json!(column.name())))
                .collect(),
            columns,
            spare_line: String::new(),
            held: None,
            has_begun: false,
            is_for_spreadsheets: !options.plain_text,
            rows: CsvRows::new(options.plain_text),
        })
    }

    /// The text of a record, for [`push`](Self::push).
    pub(crate) fn text(&mut self, record: &[u8]) -> Result<String, RecordError> {
        // The layout also reads maps that were stored unordered, and names the field that is wrong.
        let by_layout = |_| {
            Ok::<_, RecordError>(self.layout.values(record)?.into_iter().map(FieldValue::Owned).collect())
        };
        let fields = FieldValue::read_all(&self.shape, record).or_else(by_layout)?;

        let mut line = std::mem::take(&mut self.spare_line);
        line.clear();
        if self.format == Format::Csv { self.csv_row(&fields, line) } else { self.json_object(&fields, line) }
    }

    fn csv_row(&mut self, fields: &[FieldValue<'_>], mut line: String) -> Result<String, RecordError> {
        let mut cells = Vec::with_capacity(self.columns.len());
        for column in &self.columns {
            let cell =
                ColumnValue::of(column, fields).and_then(|value| WrittenCell::of_value(column.of(), value));
            cells.push(cell.map_err(|error| error.within(column.name()))?);
        }

        self.rows.append_row(cells, &self.layout, &mut line);
        // No comma shows the decimal mark of a single column, so there 1.125 could mean 1125.
        if let [only] = self.columns.as_slice()
            && is_number(only.of())
            && line
                .split_once('.')
                .is_some_and(|(_, decimals)| decimals.len() == 3 && !decimals.contains('e'))
        {
            line.push('0');
        }
        Ok(line)
    }

    fn json_object(&self, fields: &[FieldValue<'_>], line: String) -> Result<String, RecordError> {
        let mut line = line.into_bytes();
        line.push(b'{');
        for (place, (column, head)) in self.columns.iter().zip(&self.member_heads).enumerate() {
            line.extend((place > 0).then_some(b','));
            line.extend_from_slice(head.as_bytes());
            let written =
                ColumnValue::of(column, fields).and_then(|value| value.append_json(column.of(), &mut line));
            written.map_err(|error| error.within(column.name()))?;
        }

        line.push(b'}');
        Ok(String::from_utf8(line).expect("JSON is UTF-8"))
    }

    pub(crate) fn push(&mut self, mut text: String) -> Outcome {
        self.begin()?;
        match self.format {
            Format::Ndjson => {}
            Format::Csv => text.push('\r'),
            Format::Json => {
                text = self.held.replace(text).map_or_else(|| "[".to_owned(), |before| before + ",")
            }
        }

        self.out.write_line(&text)?;
        self.spare_line = text;
        Ok(())
    }

    /// Returns the warning that the user should get about the output.
    pub(crate) fn finish(mut self) -> Outcome<Option<String>> {
        self.begin()?;
        if self.format == Format::Json {
            self.held.iter().try_for_each(|last| self.out.write_line(last))?;
            self.out.write_line(if self.held.is_some() { "]" } else { "[]" })?;
        }
        self.out.finish().map(|()| self.rows.warning())
    }

    /// Writes the first row of CSV. Spreadsheets need the byte-order mark to read a file as UTF-8, and other
    /// programs take the mark for a part of the first name.
    fn begin(&mut self) -> Outcome {
        if std::mem::replace(&mut self.has_begun, true) || self.format != Format::Csv {
            return Ok(());
        }
        let has_mark = self.is_for_spreadsheets && matches!(self.out, OutputFile::File { .. });
        let mut line = if has_mark { BYTE_ORDER_MARK } else { "" }.to_owned();
        self.rows.append_header(&self.columns, &mut line);
        self.out.write_line(&(line + "\r"))
    }
}
