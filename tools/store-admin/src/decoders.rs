//! Entry points for the fuzzer: what this command reads from files.

use tabularaft::NodeConfig;
use tabularaft::schema::{FieldType, Layout, TableDef};

use crate::files::records::{CheckedFile, ReadOptions, RecordReader};
use crate::files::text_file::TextInput;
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
    let builder = TableDef::builder("t").map_err(|error| error.to_string())?;
    let builder = fields.into_iter().fold(builder, |builder, (name, of)| builder.field(name, of));
    let def = builder.key("name").build().map_err(|error| error.to_string())?;
    let reader = RecordReader::new(Layout::of_shape(&def.shape).into(), 4_096, ReadOptions::default())?;
    let text = TextInput::of(std::io::Cursor::new(bytes.to_vec()), None).text;
    let file = CheckedFile::read(text, reader, def).map_err(|refusals| refusals.messages().concat())?;
    Ok(file.batches.records as usize)
}

/// The output of `dump --all`.
///
/// # Errors
/// Why a line is invalid.
pub fn dump_of_all(bytes: &[u8]) -> Result<(), String> {
    text_dump::make(bytes, std::io::sink(), false).map(drop).map_err(|refusals| refusals.messages().concat())
}
