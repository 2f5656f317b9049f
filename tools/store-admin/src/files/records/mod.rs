//! Files of records: one JSON object per line, a JSON array, or CSV.

mod batches;
mod cell;
mod column_names;
mod csv_cells;
mod csv_numbers;
mod csv_reader;
mod escaped_rows;
mod export_advice;
#[cfg(test)]
mod export_tests;
mod exported_json;
mod exported_values;
mod format;
mod json_array;
mod quoted_rows;
mod remarks;
mod source;
#[cfg(test)]
mod tests;
mod writer;

pub(crate) use batches::{BadLine, Batch, Batches};
pub(crate) use format::Format;
pub(crate) use remarks::FileReport;
pub(crate) use source::{ReadOptions, RecordReader};
pub(crate) use writer::RecordWriter;
