//! Records as lines of text, in each format.

use std::sync::Arc;

use serde_json::Map;
use tabularaft::schema::__private::FieldPath;
use tabularaft::schema::{Layout, RecordError, Value};

use super::csv_rows::{CsvRows, WrittenCell};
use super::format::{BYTE_ORDER_MARK, Format};
use crate::failure::Outcome;
use crate::files::output_file::OutputFile;

pub(crate) struct RecordWriter {
    out: OutputFile,
    format: Format,
    layout: Arc<Layout>,
    columns: Vec<FieldPath>,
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
    #[arg(long, requires = "format")]
    pub(crate) plain_text: bool,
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
        let columns = paths.iter().map(|path| layout.path(path)).collect::<Result<_, _>>()?;
        Ok(Self {
            out,
            format,
            layout,
            columns,
            held: None,
            has_begun: false,
            is_for_spreadsheets: !options.plain_text,
            rows: CsvRows::new(options.plain_text),
        })
    }

    /// The text of a record, for [`push`](Self::push).
    pub(crate) fn text(&mut self, record: &[u8]) -> Result<String, RecordError> {
        let values = self.layout.values(record)?;
        let (mut cells, mut object) = (Vec::new(), Map::new());
        for column in &self.columns {
            let written =
                column.value(values.get(column.first_field()).unwrap_or(&Value::Null)).and_then(|value| {
                    match self.format {
                        Format::Csv => {
                            WrittenCell::of_value(column.of(), &value).map(|cell| cells.push(cell))
                        }
                        _ => column
                            .of()
                            .to_json(&value)
                            .map(|json| drop(object.insert(column.name().to_owned(), json))),
                    }
                });
            written.map_err(|error| error.within(column.name()))?;
        }
        if self.format != Format::Csv {
            return Ok(serde_json::Value::Object(object).to_string());
        }
        Ok(self.rows.row(cells))
    }

    pub(crate) fn push(&mut self, text: String) -> Outcome {
        self.begin()?;
        match self.format {
            Format::Ndjson => self.out.write_line(&text),
            Format::Csv => self.write_row(&text),
            Format::Json => match self.held.replace(text) {
                Some(before) => self.out.write_line(&format!("{before},")),
                None => self.out.write_line("["),
            },
        }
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
        let mark = if has_mark { BYTE_ORDER_MARK } else { "" };
        let names =
            self.rows.row(self.columns.iter().map(|column| WrittenCell::of_name(column.name())).collect());
        self.write_row(&format!("{mark}{names}"))
    }

    fn write_row(&mut self, row: &str) -> Outcome {
        self.out.write_line(&format!("{row}\r"))
    }
}
