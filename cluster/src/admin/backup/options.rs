//! The options of a backup and of a restore.

use std::collections::BTreeMap;

use tabularaft_schema::TableName;

use crate::admin::protocol::ReadMode;
use crate::admin::protocol::control_request::SKIP_IDS_UNCHOSEN;

/// What goes into a backup.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BackupOptions {
    /// The tables; all if empty, which is the default. Of tables with local content only the definition is kept.
    /// The counters of the sequences are in every backup.
    pub tables: Vec<TableName>,
    /// How new it must be. Default `Linearizable`: everything that was acknowledged anywhere. `Local` needs no quorum, and
    /// saves what the node has applied.
    pub read: ReadMode,
}

impl Default for BackupOptions {
    fn default() -> Self {
        Self { tables: Vec::new(), read: ReadMode::Linearizable }
    }
}

/// What of a backup is restored, and how.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RestoreOptions {
    /// The tables, by their names in the backup. Default: all, unless `into` names some.
    pub tables: Vec<TableName>,
    /// New names for tables, by their names in the backup. These tables are restored beside those of `tables`.
    pub into: BTreeMap<TableName, TableName>,
    /// What becomes of tables that exist. Default [`OnExisting::Refuse`].
    pub on_existing: OnExisting,
}

impl RestoreOptions {
    /// Whether the backup's table of this name is restored.
    pub(super) fn selects(&self, table: &TableName) -> bool {
        (self.tables.is_empty() && self.into.is_empty())
            || self.tables.contains(table)
            || self.into.contains_key(table)
    }
}

/// [`RestoreOptions`], and how a restore treats definitions, ids and versions.
///
/// ```
/// use tabularaft::{OnExisting, RestoreOptions, RestoreSettings};
///
/// let options = RestoreOptions { on_existing: OnExisting::Replace, ..RestoreOptions::default() };
/// let mut settings = RestoreSettings::from(options);
/// settings.skip_ids = 10_000;
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct RestoreSettings {
    /// Which tables are restored, and what becomes of those that exist.
    pub options: RestoreOptions,
    /// Changes nothing, and reports what the restore would do. Default false.
    pub dry_run: bool,
    /// Takes the backup's `ttl` and `#[expires]` even if they delete records that the cluster's table keeps, and restores a table
    /// whose records a running program cannot migrate. Default false.
    pub exact_definition: bool,
    /// Restores each table without `ttl` and without `#[expires]`, whatever the backup, the cluster and the running programs
    /// say. A merge into a table with such a rule is refused. Default false.
    pub no_expiry: bool,
    /// How many ids each sequence of the backup skips, to cover those that were handed out after the backup. The default
    /// is `u64::MAX`, which stands for no choice: another cluster's backup with a sequence is then refused, and otherwise no id is skipped.
    pub skip_ids: u64,
    /// The lowest epoch that the cluster has afterwards. Default `None`: a backup of another
    /// cluster raises the epoch above its own.
    pub epoch: Option<u16>,
    /// The highest epoch among other backups of the backup's cluster. It counts as the backup's own. Default 0.
    pub highest_backup_epoch: u16,
    /// Merges only into a table that is empty, or that a running member has seen restart empty since the backup. Any other table
    /// is kept, with a warning, so that its deleted records do not return. Default false.
    pub if_restarted: bool,
}

impl From<RestoreOptions> for RestoreSettings {
    fn from(options: RestoreOptions) -> Self {
        Self {
            options,
            dry_run: false,
            exact_definition: false,
            no_expiry: false,
            skip_ids: SKIP_IDS_UNCHOSEN,
            epoch: None,
            highest_backup_epoch: 0,
            if_restarted: false,
        }
    }
}

impl Default for RestoreSettings {
    fn default() -> Self {
        RestoreOptions::default().into()
    }
}

/// What a restore does with a table that exists in the cluster.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum OnExisting {
    /// Refuses, before anything is changed, if the table holds records or has another definition. Also refuses if
    /// it holds records by the time the restored table would replace it. (Mnesia: no counterpart.)
    #[default]
    Refuse,
    /// Puts the backup's table, with its definition, in its place. No expiry rule that has been removed or relaxed returns,
    /// and a rule that a running program declares stays. (Mnesia: `recreate_tables`, and `clear_tables`.)
    Replace,
    /// Adds the backup's records to it; those under the same key are overwritten, others stay. A bag gets the union.
    /// Unlike the other choices, this is visible while it runs, and an interrupted merge has written some of the
    /// records. (Mnesia: `keep_tables`.)
    Merge,
    /// As [`Merge`](Self::Merge), but writes only the records whose keys the table lacks, and overwrites nothing. A bag gets
    /// each record that it lacks. Records that were deleted on purpose since the backup return too.
    OnlyAbsent,
}

impl OnExisting {
    /// Whether records are written to the existing table.
    pub(super) fn merges(self) -> bool {
        matches!(self, Self::Merge | Self::OnlyAbsent)
    }
}
