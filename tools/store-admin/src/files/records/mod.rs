//! Files of records: one JSON object per line, a JSON array, or CSV.

mod batches;
mod csv_cells;
mod csv_numbers;
mod csv_reader;
mod format;
mod json_array;
mod source;
#[cfg(test)]
mod tests;
mod writer;

pub(crate) use batches::{BadLine, Batch, Batches};
pub(crate) use format::Format;
pub(crate) use source::{ReadOptions, RecordReader};
pub(crate) use writer::RecordWriter;
