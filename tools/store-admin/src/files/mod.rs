//! The files that commands read and write: settings, records as JSON lines, and dumps.

pub(crate) mod ndjson;
pub(crate) mod node_file;
pub(crate) mod output_file;
pub(crate) mod text_dump;
pub(crate) mod text_file;
