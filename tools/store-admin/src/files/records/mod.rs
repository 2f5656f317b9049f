//! Files of records: one JSON object per line, a JSON array, or CSV.

mod batches;
mod cell;
mod cell_values;
mod column_names;
mod column_value;
mod csv_cells;
mod csv_numbers;
mod csv_reader;
mod csv_rows;
mod escaped_rows;
mod example_values;
mod export_advice;
#[cfg(test)]
mod export_tests;
mod exported_json;
mod exported_values;
mod format;
mod json_array;
#[cfg(test)]
mod missing_tests;
mod missing_words;
mod quoted_rows;
#[cfg(test)]
mod refusal_tests;
mod remarks;
mod source;
#[cfg(test)]
mod tests;
mod writer;
#[cfg(test)]
mod writer_tests;

pub(crate) use batches::{BadLine, Batch, Batches};
pub(crate) use format::Format;
pub(crate) use remarks::FileReport;
pub(crate) use source::{ReadOptions, RecordReader};
pub(crate) use writer::{RecordWriter, WriteOptions};
