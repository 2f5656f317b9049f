//! What the readers of all formats know: the table's records, and what the user says about the file.

use std::sync::Arc;

use tabularaft::schema::__private::{JsonFault, Named, checked_text};
use tabularaft::schema::{Layout, RecordError};

use super::byte_forms::ByteForms;
use super::column_names::SkippedColumns;
use super::csv_numbers::DecimalMark;
use super::format::Format;
use crate::files::json_values::{text_bytes_max, without_line};

pub(crate) struct RecordReader {
    pub(super) layout: Arc<Layout>,
    record_bytes_max: u32,
    pub(super) options: ReadOptions,
    pub(super) skipped: SkippedColumns,
    pub(super) byte_forms: ByteForms,
}

/// What the user says about a file.
#[derive(Clone, Debug, Default, clap::Args)]
pub(crate) struct ReadOptions {
    /// The format of the file [default: detected from its start].
    ///
    /// With `csv`, a backslash in tab-separated text is ordinary text.
    #[arg(long, value_enum, conflicts_with = "all")]
    pub(crate) format: Option<Format>,
    /// The decimal mark of the numbers in a CSV file.
    ///
    /// With this flag, the other mark may separate thousands. By default, the mark is a point if commas
    /// separate the cells. Otherwise the first unambiguous number decides, and an ambiguous number such as
    /// `1,250` is refused.
    #[arg(long, value_enum, value_name = "MARK", conflicts_with = "all")]
    pub(crate) decimal_mark: Option<DecimalMark>,
    /// The CSV file's word for a missing value; repeat for several.
    ///
    /// Usual words are NULL and NA. Any other word is then text, and so is the word in quotes. An empty cell
    /// in a text field is then empty text, unless you give `--missing ''` too.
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
    /// This field's bytes are hexadecimal digits; repeat for several
    #[arg(long, value_name = "FIELD", conflicts_with = "all")]
    pub(crate) hex: Vec<String>,
    /// This field's bytes are base64, although they look hexadecimal
    #[arg(long, value_name = "FIELD", conflicts_with = "all")]
    pub(crate) base64: Vec<String>,
    /// Load a CSV row that looks like a second header as a record
    #[arg(long, conflicts_with = "all")]
    pub(crate) one_header: bool,
    /// Of different records with one key in the file, keep the last
    #[arg(long)]
    pub(crate) keep_last: bool,
}

impl RecordReader {
    /// For records of this layout and size.
    ///
    /// # Errors
    /// An option does not fit the layout.
    pub(crate) fn new(
        layout: Arc<Layout>,
        record_bytes_max: u32,
        options: ReadOptions,
    ) -> Result<Self, String> {
        let skipped = SkippedColumns::new(&options.skipped, &layout);
        Ok(Self {
            byte_forms: ByteForms::new(&layout, &options)?,
            skipped,
            layout,
            record_bytes_max,
            options,
        })
    }

    /// The longest text that a record needs.
    pub(crate) fn text_bytes_max(&self) -> u64 {
        text_bytes_max(self.record_bytes_max)
    }

    /// The encoded record of a JSON object, or why it does not match the table.
    pub(crate) fn record(&self, json: &[u8]) -> Result<Vec<u8>, String> {
        checked_text(json).and_then(|text| self.encode_json(text)).map_err(|fault| match fault {
            JsonFault::Syntax(error) if error.is_data() => without_line(&error),
            JsonFault::Syntax(error) => {
                let (why, fields) = (without_line(&error), self.field_names());
                format!("not JSON: {why}; a record is one object, with the fields {fields}")
            }
            JsonFault::Record(error) => error.to_string(),
            JsonFault::TooLarge => self.too_large(),
        })
    }

    /// `text` is one JSON value.
    pub(super) fn encode_json(&self, text: &str) -> Result<Vec<u8>, JsonFault> {
        let record = self.layout.from_json_text(text, self.record_bytes_max as usize)?;
        self.check_size(&record).map_err(|_| JsonFault::TooLarge).map(|()| record)
    }

    pub(super) fn check_size(&self, record: &[u8]) -> Result<(), String> {
        if record.len() > self.record_bytes_max as usize { Err(self.too_large()) } else { Ok(()) }
    }

    pub(super) fn too_large(&self) -> String {
        format!("the record is too large: the limit is {} bytes", self.record_bytes_max)
    }

    /// The field whose value the record refuses, with its place.
    pub(super) fn refused_field(&self, error: &RecordError) -> Option<(usize, &Named)> {
        let (RecordError::Mistyped { field: path, .. }
        | RecordError::Inexact { field: path, .. }
        | RecordError::MissingField { field: path, .. }
        | RecordError::UnknownField { field: path, .. }) = error
        else {
            return None;
        };
        self.layout.field(path.split(['.', '[']).next()?)
    }

    pub(super) fn field_names(&self) -> String {
        self.layout.shape(1).field_names().to_string()
    }
}
