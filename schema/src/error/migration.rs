//! What is wrong with records of former versions.

use thiserror::Error;

use crate::name::TableName;

/// Why a record of a former version cannot be read as one of the present version.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum MigrationError {
    /// The change of shape needs a registered migration, and there is none.
    #[error(
        "table `{table}`: there is no migration from record version {from} to {to}: {why}; register a \
         migration (`register_migration!`) in the programs of all nodes"
    )]
    Missing {
        /// The table.
        table: TableName,
        /// The version that records have.
        from: u32,
        /// The version that they cannot be migrated to.
        to: u32,
        /// Why they cannot be converted without a migration.
        why: String,
    },
    /// A migration rejected the record.
    #[error("table `{table}`: the migration from record version {from} to {to} refuses a record: {problem}")]
    Refused {
        /// The table.
        table: TableName,
        /// The version of the record.
        from: u32,
        /// The version to which it was to be migrated.
        to: u32,
        /// The migration's error message.
        problem: String,
    },
    /// The schema has no shape for this record version.
    #[error(
        "table `{table}` has a record of record version {version}, but no record should be older than version \
         {present}: this is a bug, please report it"
    )]
    UnknownVersion {
        /// The table.
        table: TableName,
        /// The record's version.
        version: u32,
        /// The table's.
        present: u32,
    },
}
