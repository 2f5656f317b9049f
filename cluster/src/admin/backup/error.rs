//! Why a backup or a restore failed.

use tabularaft_engine::base::text::joined;
use tabularaft_schema::{Difference, SchemaError, TableName};
use tabularaft_store::BackupError;

use crate::admin::AdminError;

/// Why a backup, restore or import failed. A failed restore has changed no table except for raising sequences, unless
/// [`RestoreOptions`](super::RestoreOptions) asked for a merge.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum BackupFailure {
    /// The file cannot be written or read, is damaged, cut short, of a newer format or no backup.
    #[error(transparent)]
    File(#[from] BackupError),
    /// The node rejected a request, or failed.
    #[error(transparent)]
    Node(#[from] AdminError),
    /// A table exists and holds records.
    #[error(
        "table {table} exists with {records} records; --replace replaces it with the backup's table, \
         --merge adds the backup's records to it, --only-absent adds only the records that it lacks, \
          --into {table}=NEW restores the backup's table under \
         another name, --table restores only the tables that it names"
    )]
    Exists {
        /// The table.
        table: TableName,
        /// How many records it holds, as far as the node knows.
        records: String,
    },
    /// A table exists with another definition.
    #[error(
        "table {table} exists with another definition: {}; --into {table}=NEW restores the backup's table beside it, \
         --replace replaces it with the backup's table",
        differences_text(.differences)
    )]
    Definition {
        /// The table.
        table: TableName,
        /// Every differing property, the backup's value first.
        differences: Vec<Difference>,
    },
    /// The table was named and is not in the backup.
    #[error("there is no table {table} in the backup; it holds {}", if known.is_empty() { "none" } else { known.as_str() })]
    NotInBackup {
        /// The table.
        table: TableName,
        /// The tables that it holds.
        known: String,
    },
    /// A table of the backup would get a reserved name.
    #[error("{0}, with --into")]
    Name(#[from] SchemaError),
    /// Two tables of the backup would get the same name.
    #[error("two tables would be restored as {table}; give each a name of its own with --into")]
    SameName {
        /// The name.
        table: TableName,
    },
    /// What was loaded is not what the backup holds.
    #[error(
        "table {table} was loaded and holds {found}, the backup holds {expected}; it was not put into use"
    )]
    Differs {
        /// The table.
        table: TableName,
        /// Count and digest of the backup.
        expected: String,
        /// Count and digest of what was loaded.
        found: String,
    },
    /// The restore failed, and its hidden tables could not be removed.
    #[error(
        "{cause}; unused tables were left behind: {tables}; restore again, or drop each with `store-admin \
         table drop`"
    )]
    LeftBehind {
        /// What went wrong.
        cause: Box<BackupFailure>,
        /// The hidden tables.
        tables: String,
    },
    /// A thread that reads or writes the file panicked.
    #[error("a thread of the backup panicked: this is a bug, please report it")]
    Panicked,
    /// A schedule or a location is not valid, or does not have the wanted backup.
    #[error("{0}")]
    Setting(String),
    /// The folder or the bucket cannot be reached, or refuses.
    #[error("{0}")]
    Location(String),
    /// A merge has stopped after it had written records, which stay.
    #[error(
        "{cause}; the merge stopped part-way, and has written {written}, which stay; no other table was restored; \
         remove the cause and repeat the command, or restore beside the table with --into T=NEW"
    )]
    PartlyMerged {
        /// What went wrong.
        cause: Box<BackupFailure>,
        /// How many records went into which table.
        written: String,
    },
}

fn differences_text(differences: &[Difference]) -> String {
    let texts = differences
        .iter()
        .map(|it| format!("{} is {} in the backup and {} in the live table", it.field, it.ours, it.theirs));
    joined(texts, "; ")
}
