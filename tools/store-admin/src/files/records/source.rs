//! Where the records of a load come from, and the encoding of each.

use std::io::BufRead;
use std::sync::Arc;

use tabularaft::schema::{Layout, read_json};

use super::csv_numbers::DecimalMark;
use crate::files::lines::{Lines, line_bytes_max, without_line};
use crate::session::OpenTable;

pub(super) const NO_COMMENTS: &str =
    "the line begins with `#`, but neither CSV nor JSON has comments; delete the line";

/// The records of a file in one format.
pub(super) trait Source: Send {
    /// The next encoded record; nothing at the end.
    fn next(&mut self, reader: &RecordReader) -> Result<Option<Vec<u8>>, String>;

    /// The number of the line or item that was read last, counted from 1.
    fn number(&self) -> u64;

    /// Bytes read so far.
    fn input_bytes(&self) -> u64;
}

impl<R: BufRead + Send> Source for Lines<R> {
    fn next(&mut self, reader: &RecordReader) -> Result<Option<Vec<u8>>, String> {
        Self::next(self)?.map(|line| reader.record(line)).transpose()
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
    /// Ignore this CSV column or JSON field; repeat for several
    #[arg(long = "skip-column", value_name = "NAME", conflicts_with = "all")]
    pub(crate) skipped: Vec<String>,
}

impl RecordReader {
    /// For the records of this table.
    pub(crate) fn new(table: &OpenTable) -> Self {
        Self::of(Arc::clone(&table.layout), table.info.record_bytes_max)
    }

    /// For records of this layout and size.
    pub(crate) fn of(layout: Arc<Layout>, record_bytes_max: u32) -> Self {
        Self { layout, record_bytes_max, options: ReadOptions::default() }
    }

    pub(crate) fn with(self, options: ReadOptions) -> Self {
        Self { options, ..self }
    }

    /// The longest text that a record needs.
    pub(crate) fn text_bytes_max(&self) -> u64 {
        line_bytes_max(self.record_bytes_max)
    }

    /// The encoded record of a JSON object, or why it does not match the table.
    pub(crate) fn record(&self, json: &[u8]) -> Result<Vec<u8>, String> {
        if json.trim_ascii_start().starts_with(b"#") {
            return Err(NO_COMMENTS.to_owned());
        }

        let mut json = read_json(json).map_err(|error| self.no_json(&error))?;
        if let Some(object) = json.as_object_mut() {
            self.options.skipped.iter().for_each(|name| drop(object.shift_remove(name)));
        }
        self.of_json(&json)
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
