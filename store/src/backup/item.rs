//! What a backup consists of.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tabularaft_schema::{Layout, Record, RecordError, TableDef, TableId};

use crate::data_dir::incarnation::Incarnation;
use crate::entry::position::LogIndex;
use crate::table::content_digest::ContentDigest;

/// Where and when a backup was taken.
// Persistent: the order of the fields is the format.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupHeader {
    /// The name of the cluster.
    pub cluster_name: String,
    /// Its identifier; 0 if it had none.
    pub cluster_id: u128,
    /// How often the cluster had been recovered from the loss of its majority.
    pub recoveries: u16,
    /// The Raft group whose log `log_index` refers to; always 0 so far.
    pub group: u32,
    /// The node whose view was written.
    pub node: String,
    /// The log index of the view: the backup holds everything up to it and nothing after it.
    pub log_index: LogIndex,
    /// The version of the schema there.
    pub schema_version: u64,
    /// When it was taken, in milliseconds since 1970. For information only.
    pub created_unix_ms: u64,
    /// The software that wrote it, with its version.
    pub written_by: String,
}

/// A table of a backup.
// Persistent: the order of the fields is the format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupTable {
    /// The number it had in its cluster.
    pub id: TableId,
    /// Its definition. Copy modes of single nodes are not included: a backup can be restored into any cluster.
    pub def: Arc<TableDef>,
    /// False for tables of which only the definition is kept, because each node has its own content.
    pub has_records: bool,
}

/// A record of a backup.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BackupRecord {
    /// The version it had. A restored record gets a new one.
    pub version: u64,
    /// The incarnation it belonged to, in an `owned` table.
    pub owner: Option<Incarnation>,
    /// Its bytes.
    pub record: Vec<u8>,
}

/// Totals of a table's records.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct TableSummary {
    /// Count and digest of its records.
    pub content: ContentDigest,
    /// Bytes of its encoded records.
    pub bytes: u64,
}

/// Totals of a backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct BackupSummary {
    /// Records of all tables.
    pub records: u64,
    /// Bytes of the file.
    pub bytes: u64,
}

/// One piece of a backup, in the order of the file.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum BackupItem {
    /// The beginning.
    Header(BackupHeader),
    /// The next definition. All definitions come before the first record.
    Table(BackupTable),
    /// Some records of a table, at least one.
    Records {
        /// The place of the table among the definitions, from 0.
        table: usize,
        /// The records.
        records: Vec<BackupRecord>,
    },
    /// All records of a table have been read, and their digest is correct.
    TableEnd {
        /// The place of the table among the definitions, from 0.
        table: usize,
        /// Their totals.
        summary: TableSummary,
    },
    /// The backup is complete, and its digest is correct.
    End(BackupSummary),
    /// The layout of the table whose definition came last, if it has one.
    Layout(Arc<Layout>),
}

/// A record of a backup with the table it is of.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BackedUp {
    /// The place of the table among the definitions, from 0.
    pub table: usize,
    /// The table's definition.
    pub def: Arc<TableDef>,
    /// The record.
    pub record: BackupRecord,
}

impl BackedUp {
    /// The record as its Rust type.
    ///
    /// # Errors
    /// [`RecordError`] if its table has other fields than `R`, or fields with logical types such as a nested struct.
    /// [`BackupReader::decode`](crate::BackupReader::decode) reads those.
    pub fn decode<R: Record>(&self) -> Result<R, RecordError> {
        let declared = R::declaration();
        if declared.def.shape.fields != self.def.shape.fields || !declared.layout.fits_its_shape() {
            let problem = format!(
                "the shape of table {} is not enough to confirm that the record type matches; use \
                 `BackupReader::decode`",
                self.def.name
            );
            return Err(RecordError::Decode { table: R::TABLE, problem });
        }
        R::decode(&self.record.record)
    }

    /// The record as a JSON object of its stored values; [`BackupReader::to_json`](crate::BackupReader::to_json) gives
    /// their readable forms.
    ///
    /// # Errors
    /// [`RecordError`] if a float in it is NaN or infinite, or the bytes are no record of the table.
    pub fn to_json(&self) -> Result<serde_json::Value, RecordError> {
        self.def.shape.to_json(&self.record.record)
    }
}
