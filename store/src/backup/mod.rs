//! The format of backup files, and reading and writing them.
//!
//! ```text
//! preamble   magic (8 bytes), format version (u32), CRC-32C of these twelve bytes        keeps this shape in every version
//! frame *    kind (1 byte), length of the payload (u32), CRC-32C of kind, length and payload, payload (postcard)
//! ```
//!
//! Integers are little-endian. The frames are, in this order: one header; the definition of each table; for each
//! table with records, in the order of the definitions, its records in chunks and then their totals; the end, with
//! a digest of every byte before it. A flipped bit is detected at its frame, missing, duplicate or reordered frames
//! by the digests, and a truncated file by its missing end.

mod decoder;
mod error;
mod file;
mod form;
mod item;
mod reader;
mod source;
mod writer;

pub use decoder::BackupDecoder;
pub use error::BackupError;
pub use file::BackupFile;
pub use item::{BackedUp, BackupHeader, BackupItem, BackupRecord, BackupSummary, BackupTable, TableSummary};
pub use reader::BackupReader;
pub use source::{BackupPart, BackupSource, RESTORING_PREFIX};
pub use writer::BackupWriter;
