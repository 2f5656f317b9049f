//! The reports of a backup and of a restore, for programs and `--json`. A field's name never changes.

use serde::{Deserialize, Serialize};
use tabularaft_schema::TableName;
use tabularaft_store::{BackupHeader, BackupSummary, BackupTable, TableSummary};

/// What a backup holds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupReport {
    /// The name of the cluster it was taken from.
    pub cluster: String,
    /// The node it was taken from.
    pub node: String,
    /// The log index of the backup: it holds every change up to this index and none after it.
    pub log_index: u64,
    /// When it was taken, in milliseconds since 1970.
    pub created_unix_ms: u64,
    /// The software that wrote it.
    pub written_by: String,
    /// Records of all tables.
    pub records: u64,
    /// Bytes of the file.
    pub bytes: u64,
    /// All tables, in the order of the file.
    pub tables: Vec<BackupTableReport>,
}

/// A table of a backup.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupTableReport {
    /// Its name.
    pub table: TableName,
    /// Its records; absent if only its definition is kept.
    pub records: Option<u64>,
    /// Bytes of its encoded records.
    pub bytes: u64,
    /// Digest of its records' content, in hexadecimal, as `store-admin verify --content` prints it.
    pub content: Option<String>,
}

/// What a restore or an import did.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestoreReport {
    /// The name of the cluster that the backup was taken from.
    pub cluster: String,
    /// The log index of the backup.
    pub log_index: u64,
    /// True if nothing was changed and this is what a restore would do.
    pub dry_run: bool,
    /// The tables that were asked for.
    pub tables: Vec<RestoredTable>,
}

/// What a restore or an import did, and its consequences.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct RestoreOutcome {
    /// What became of each table. In JSON its fields stand beside `warnings`.
    #[serde(flatten)]
    pub report: RestoreReport,
    /// What the operator should know, such as a lost unique index, with the command that undoes it.
    #[serde(default)]
    pub warnings: Vec<String>,
}

impl RestoreOutcome {
    /// For callers that cannot receive the warnings: those go to the log.
    pub(super) fn into_report(self) -> RestoreReport {
        for warning in &self.warnings {
            tracing::warn!(warning, dry_run = self.report.dry_run, "a restore has a consequence");
        }
        self.report
    }
}

/// What became of a table of the backup.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestoredTable {
    /// Its name in the backup.
    pub table: TableName,
    /// Its name in the cluster.
    pub into: TableName,
    /// What was done.
    pub outcome: Restored,
    /// Records that were loaded.
    pub records: u64,
    /// Digest of the loaded records before any migration, equal to the backup's; absent where records were merged or none were loaded.
    pub content: Option<String>,
}

/// What a restore did with a table.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Restored {
    /// It is new.
    Created,
    /// It replaced an existing table.
    Replaced,
    /// Its records were added to an existing table.
    Merged,
    /// It is new and empty: its records belong to single nodes or incarnations.
    DefinitionOnly,
    /// A table of this name existed and was left unchanged: its records belong to single nodes or incarnations, or say
    /// which shard owns a slot, or the restore was only for tables that have restarted empty.
    Kept,
    /// It holds the counters of sequences. Those that were below the backup's have risen, and none has fallen.
    Raised,
    /// The existing table has got the records that it lacked. The report counts only those records; a dry run counts all.
    Completed,
}

impl BackupReport {
    /// The report on a backup that was read or written to its end.
    pub fn new(
        header: &BackupHeader,
        tables: &[BackupTable],
        summaries: &[(usize, TableSummary)],
        end: BackupSummary,
    ) -> Self {
        let summary =
            |position: usize| summaries.iter().find(|(at, _)| *at == position).map(|(_, summary)| *summary);
        let report = |(position, table): (usize, &BackupTable)| {
            let summary = summary(position);
            BackupTableReport {
                table: table.def.name.clone(),
                records: summary.map(|summary| summary.content.records),
                bytes: summary.map_or(0, |summary| summary.bytes),
                content: summary.map(|summary| summary.content.to_string()),
            }
        };
        Self {
            cluster: header.cluster_name.clone(),
            node: header.node.clone(),
            log_index: header.log_index.0,
            created_unix_ms: header.created_unix_ms,
            written_by: header.written_by.clone(),
            records: end.records,
            bytes: end.bytes,
            tables: tables.iter().enumerate().map(report).collect(),
        }
    }
}
