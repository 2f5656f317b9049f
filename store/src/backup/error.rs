//! What can be wrong with a backup.

use std::io;
use std::path::Path;

use tabularaft_schema::RecordError;

use crate::error::StoreError;

/// Why a backup could not be written or read. The target of a restore is unchanged unless the function called says
/// otherwise.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum BackupError {
    /// The system failed to read or write.
    #[error("{doing} {file} failed: {source}")]
    Io {
        /// What was being done.
        doing: &'static str,
        /// The file, or where the stream comes from.
        file: String,
        /// What the system said.
        source: io::Error,
    },
    /// It is no backup at all.
    #[error("{file} is no tabularaft backup: it does not begin with a backup header")]
    Foreign {
        /// The file, or where the stream comes from.
        file: String,
    },
    /// A newer build wrote it.
    #[error(
        "{file} is a backup of format version {found}, this build reads up to {newest}: use a newer build"
    )]
    NewerFormat {
        /// The file, or where the stream comes from.
        file: String,
        /// The version found.
        found: u32,
        /// The newest version that this build reads.
        newest: u32,
    },
    /// It is intact, and was written by a build before the first release.
    #[error(
        "{file} is a backup of a build before release 0.1.0, whose layout this build does not read: \
         `store-admin migrate` converts it"
    )]
    OlderLayout {
        /// The file, or where the stream comes from.
        file: String,
    },
    /// It ends early.
    #[error(
        "{file} was cut short: it ends at byte {offset}, before the end of the backup; copy the file from \
         its source again"
    )]
    Truncated {
        /// The file, or where the stream comes from.
        file: String,
        /// Where it ends.
        offset: u64,
    },
    /// Its content is damaged.
    #[error(
        "{file} is damaged at byte {offset}: {why}; copy the file from its source again, or use another \
         backup"
    )]
    Damaged {
        /// The file, or where the stream comes from.
        file: String,
        /// Where the damaged part begins.
        offset: u64,
        /// What is wrong there.
        why: String,
    },
    /// A record to be written is none of its table.
    #[error("a record of table {table} cannot be backed up: {source}")]
    Record {
        /// The table.
        table: String,
        /// What is wrong with it.
        source: RecordError,
    },
    /// Records must be written table by table, in the order of the definitions.
    #[error(
        "a record of table number {table} is out of order: the backup has {tables} tables and has reached \
         table number {at}"
    )]
    OutOfOrder {
        /// The table whose record came.
        table: usize,
        /// The table that is being written.
        at: usize,
        /// How many there are.
        tables: usize,
    },
    /// The requested table does not exist.
    #[error("there is no table {table}; the tables are {}", if known.is_empty() { "none" } else { known.as_str() })]
    NoSuchTable {
        /// The table.
        table: String,
        /// The existing tables.
        known: String,
    },
    /// The tables cannot be read.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// A layout is not that of its table.
    #[error(transparent)]
    Layout(#[from] tabularaft_schema::TableDefError),
}

impl BackupError {
    pub(super) fn io(doing: &'static str, file: &Path, source: io::Error) -> Self {
        BackupError::Io { doing, file: file.display().to_string(), source }
    }
}
