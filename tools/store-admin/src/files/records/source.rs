//! Where the records of a load come from, and the encoding of each.

use std::io::BufRead;
use std::sync::Arc;

use tabularaft::schema::__private::{LogicalType, Named};
use tabularaft::schema::{Layout, RecordError, read_json};

use super::column_names::SkippedColumns;
use super::csv_numbers::DecimalMark;
use super::example_values::example;
use super::remarks::FileReport;
use super::{export_advice, exported_json};
use crate::files::lines::{Lines, line_bytes_max, without_line};
use crate::session::OpenTable;

pub(super) const NO_COMMENTS: &str =
    "the line begins with `#`, but neither CSV nor JSON has comments; delete the line";

/// The records of a file in one format.
pub(super) trait Source: Send {
    /// The next encoded record; nothing at the end.
    fn next(&mut self, reader: &mut RecordReader) -> Result<Option<Vec<u8>>, String>;

    /// The number of the line or item that was read last, counted from 1.
    fn number(&self) -> u64;

    /// Bytes read so far.
    fn input_bytes(&self) -> u64;

    fn report(&self) -> FileReport {
        FileReport::default()
    }
}

impl<R: BufRead + Send> Source for Lines<R> {
    fn next(&mut self, reader: &mut RecordReader) -> Result<Option<Vec<u8>>, String> {
        let is_first = self.line == 0;
        match Self::next(self) {
            Ok(line) => line.map(|line| reader.exported_record(line)).transpose(),
            Err(why) if is_first => Err(format!("{why}; {}", export_advice::ORIENT)),
            Err(why) => Err(why),
        }
    }

    fn number(&self) -> u64 {
        self.line
    }

    fn input_bytes(&self) -> u64 {
        self.input_bytes
    }
}

/// Encodes records from JSON text.
pub(crate) struct RecordReader {
    pub(super) layout: Arc<Layout>,
    pub(super) record_bytes_max: u32,
    pub(super) options: ReadOptions,
    pub(super) skipped: SkippedColumns,
}

/// What the user says about a file.
#[derive(Clone, Debug, Default, clap::Args)]
pub(crate) struct ReadOptions {
    /// The decimal mark of the numbers in a CSV file.
    ///
    /// With this flag, the other mark may separate thousands. By default, the mark is a point if commas
    /// separate the cells. Otherwise the first unambiguous number decides, and an ambiguous number such as
    /// `1,250` is refused.
    #[arg(long, value_enum, value_name = "MARK", conflicts_with = "all")]
    pub(crate) decimal_mark: Option<DecimalMark>,
    /// The CSV file's word for a missing value; repeat for several.
    ///
    /// Usual words are NULL and NA. The word in quotes stays text. With this flag, an empty cell in a text
    /// field is empty text, unless you give `--missing ''` too.
    #[arg(long = "missing", value_name = "WORD", allow_negative_numbers = true, conflicts_with = "all")]
    pub(crate) missing_words: Vec<String>,
    /// Ignore this CSV column or JSON field; repeat for several
    #[arg(long = "skip-column", value_name = "NAME", conflicts_with = "all")]
    pub(crate) skipped: Vec<String>,
    /// Read the tab-separated text of PostgreSQL or MySQL.
    ///
    /// A quote is ordinary text, `\N` is a missing value, and a backslash begins an escape such as `\t`.
    /// The first row names the fields.
    #[arg(long, conflicts_with_all = ["all", "format"])]
    pub(crate) escaped_tsv: bool,
}

impl RecordReader {
    /// For the records of this table.
    pub(crate) fn new(table: &OpenTable) -> Self {
        Self::of(Arc::clone(&table.layout), table.info.record_bytes_max)
    }

    /// For records of this layout and size.
    pub(crate) fn of(layout: Arc<Layout>, record_bytes_max: u32) -> Self {
        Self { layout, record_bytes_max, options: ReadOptions::default(), skipped: SkippedColumns::default() }
    }

    pub(crate) fn with(self, options: ReadOptions) -> Self {
        Self { skipped: SkippedColumns::new(&options.skipped, &self.layout), options, ..self }
    }

    /// The longest text that a record needs.
    pub(crate) fn text_bytes_max(&self) -> u64 {
        line_bytes_max(self.record_bytes_max)
    }

    /// The encoded record of a JSON object, or why it does not match the table.
    pub(crate) fn record(&self, json: &[u8]) -> Result<Vec<u8>, String> {
        self.of_json(&self.parse(json)?)
    }

    /// As [`record`](Self::record), without the skipped members, and with the forms of values that other programs export.
    pub(super) fn exported_record(&mut self, text: &[u8]) -> Result<Vec<u8>, String> {
        self.converted_record(text).map_err(|why| self.with_export_advice(why, text))
    }

    fn converted_record(&mut self, text: &[u8]) -> Result<Vec<u8>, String> {
        let mut json = self.parse(text)?;
        if let Some(object) = json.as_object_mut().filter(|_| !self.skipped.is_empty()) {
            let names: Vec<_> = object.keys().map(String::as_str).collect();
            let skipped = self.skipped.in_object(&names, &self.layout);
            object.retain(|name, _| !skipped.contains(name));
        }

        self.of_json(&json).or_else(|why| {
            exported_json::convert(json.as_object_mut().ok_or(why)?, text, &self.layout)?;
            self.of_json(&json).map_err(|why| {
                let example = self.refused_field(&json).and_then(|field| example(&field.of));
                export_advice::refusal(&why, example.map(|example| example.to_string()), None)
            })
        })
    }

    /// The field whose value the record refuses. Only the whole record checks the content of a tagged enum.
    pub(super) fn refused_field(&self, json: &serde_json::Value) -> Option<&Named> {
        let (RecordError::Mistyped { field: path, .. }
        | RecordError::MissingField { field: path, .. }
        | RecordError::UnknownField { field: path, .. }) = self.layout.from_json(json).err()?
        else {
            return None;
        };
        let name = path.split(['.', '[']).next()?;
        json.get(name).and(self.layout.field(name)).map(|(_, field)| field)
    }

    fn with_export_advice(&self, why: String, text: &[u8]) -> String {
        let has_bytes = self.layout.fields().iter().any(|field| *field.of.required() == LogicalType::Bytes);
        let way_out = match std::str::from_utf8(text) {
            Ok(text) => export_advice::for_json_line(text),
            Err(_) => (has_bytes && text.starts_with(b"{")).then_some(export_advice::BYTES),
        };
        way_out.map(|way_out| format!("{why}; {way_out}")).unwrap_or(why)
    }

    fn parse(&self, text: &[u8]) -> Result<serde_json::Value, String> {
        if text.trim_ascii_start().starts_with(b"#") {
            return Err(NO_COMMENTS.to_owned());
        }
        read_json(text).map_err(|error| self.no_json(&error))
    }

    pub(super) fn of_json(&self, json: &serde_json::Value) -> Result<Vec<u8>, String> {
        let record = self.layout.from_json(json).map_err(|error| error.to_string())?;
        if record.len() as u64 > u64::from(self.record_bytes_max) {
            return Err(format!(
                "the record has {} bytes, the limit is {}",
                record.len(),
                self.record_bytes_max
            ));
        }
        Ok(record)
    }

    pub(super) fn field_names(&self) -> String {
        self.layout.shape(1).field_names().to_string()
    }

    fn no_json(&self, error: &serde_json::Error) -> String {
        let why = without_line(error);
        match error.is_data() {
            true => why,
            false => {
                format!(
                    "not JSON: {why}; a record is one object in one line, with the fields {}",
                    self.field_names()
                )
            }
        }
    }
}
