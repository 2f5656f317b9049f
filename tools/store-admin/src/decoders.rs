//! Entry points for the fuzzer: what this command reads from files.

use tabularaft::NodeConfig;
use tabularaft::schema::{FieldType, Layout, RecordShape};

use crate::files::records::{Batches, RecordReader};
use crate::files::{node_file, text_dump};

/// The settings file of `node run`.
///
/// # Errors
/// Why the text is no valid settings file.
pub fn node_file(text: &str) -> Result<NodeConfig, String> {
    node_file::parse(text).map(|file| file.config)
}

/// Reads a file of records, in any of its formats, for a table with some fields, and returns how many there are.
///
/// # Errors
/// Why a line is no record.
pub fn ndjson(bytes: &[u8]) -> Result<usize, String> {
    let fields = [
        ("name", FieldType::String),
        ("size", FieldType::optional(FieldType::I64)),
        ("tags", FieldType::list(FieldType::Bytes)),
    ];
    let reader = RecordReader::of(Layout::of_shape(&RecordShape::new(1, fields)).into(), 4_096);
    let mut batches = Batches::open(bytes, None, reader).map_err(|error| error.to_string())?;
    let mut records = 0;
    while let Some(batch) = batches.next().map_err(|bad| bad.why)? {
        records += batch.records.len();
    }
    Ok(records)
}

/// The output of `dump --all`.
///
/// # Errors
/// The number of the first invalid line, and why it is invalid.
pub fn dump_of_all(bytes: &[u8]) -> Result<(), (u64, String)> {
    text_dump::make(bytes, std::io::sink()).map(drop)
}
