//! Files of records: JSON objects, or CSV.
//!
//! # Invariants
//!
//! - A load stores no guess. What has two meanings is refused, with the flag that answers.
//! - A load writes nothing before it has read its file to the end (`checked_file.rs`).
//! - What `dump` writes without `--plain-text` loads without a flag. So each new doubt of a reader needs a form in which
//!   `csv_rows.rs` and `column_value.rs` rule that doubt out.

mod byte_forms;
mod cell;
mod cell_values;
mod checked_file;
mod column_names;
mod column_value;
mod csv_cells;
mod csv_doubts;
mod csv_header;
mod csv_numbers;
mod csv_reader;
mod csv_rows;
#[cfg(test)]
mod doubt_tests;
mod escaped_rows;
mod example_values;
mod export_advice;
#[cfg(test)]
mod export_tests;
mod exported_values;
mod format;
mod head;
mod json_reader;
#[cfg(test)]
mod missing_tests;
mod missing_words;
mod quoted_rows;
mod record_reader;
#[cfg(test)]
mod refusal_tests;
mod spool;
#[cfg(test)]
mod tests;
mod writer;
#[cfg(test)]
mod writer_tests;

pub(crate) use checked_file::CheckedFile;
pub(crate) use format::Format;
pub(crate) use record_reader::{ReadOptions, RecordReader};
pub(crate) use spool::{Batch, Batches};
pub(crate) use writer::{RecordWriter, WriteOptions};
