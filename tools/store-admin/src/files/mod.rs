//! The files that commands read and write: settings, records, and dumps.

pub(crate) mod backup_source;
pub(crate) mod json_values;
pub(crate) mod node_file;
pub(crate) mod output_file;
pub(crate) mod records;
pub(crate) mod refusals;
mod repeated_keys;
pub(crate) mod text_dump;
pub(crate) mod text_file;
