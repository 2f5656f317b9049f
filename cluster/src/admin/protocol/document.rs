//! The documents about tables and their copies: what `store-admin … --json` prints.
//!
//! The field names are an interface to scripts and the same types are sent between node and tool, so they obey
//! both rules: a name never changes, and nothing here uses serde attributes that only self-describing formats
//! understand (`skip_serializing_if`, `flatten`, `untagged`).

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tabularaft_engine::base::progress::Progress;
use tabularaft_schema::{CopyMode, IndexDef, NodeName, TableDef, TableId, TableKind, TableName};

/// One node's copy of one table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CopyStatus {
    /// The table.
    pub table: TableName,
    /// The node that holds the copy.
    pub node: NodeName,
    /// How it is held.
    pub mode: CopyMode,
    /// Whether it is served.
    pub state: CopyState,
    /// The number of its records, if the node answered.
    pub records: Option<u64>,
    /// Bytes of its encoded records and keys, if the node answered.
    pub bytes: Option<u64>,
    /// How far the copy is, while it is loading or converting. A move to the disk has no figures.
    #[serde(default)]
    pub progress: Option<Progress>,
    /// The indexes that cannot be used on this node yet, each with the progress of its build.
    #[serde(default)]
    pub index_builds: BTreeMap<String, Progress>,
}

/// Whether a copy is served.
///
/// Persistent: add, never change or reuse.
#[non_exhaustive]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CopyState {
    /// Complete and served.
    Ready,
    /// Being loaded from disk or from another node.
    Loading,
    /// No live node to load it from.
    Waiting,
    /// The node that holds it does not answer.
    Unknown,
    /// Complete and served, and on its way between memory and disk to its mode.
    Converting,
}

impl CopyState {
    /// Whether the copy has all records, and can be read.
    #[must_use]
    pub fn is_served(self) -> bool {
        matches!(self, Self::Ready | Self::Converting)
    }
}

/// One line of `table list`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TableSummary {
    /// Its name.
    pub name: TableName,
    /// Its id; never given to another table.
    pub id: TableId,
    /// Set, ordered set or bag.
    pub kind: TableKind,
    /// The mode on nodes for which no other mode is set.
    pub copy: CopyMode,
    /// The nodes that hold a copy.
    pub nodes: Vec<NodeName>,
    /// Records on the answering node, if it holds a copy.
    pub records: Option<u64>,
    /// Bytes of the encoded records and keys on the answering node, if it holds a copy.
    pub bytes: Option<u64>,
    /// Whether each node has its own records.
    pub local_content: bool,
}

/// Everything about one table.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TableInfo {
    /// Its id; never given to another table.
    pub id: TableId,
    /// Its definition.
    pub def: TableDef,
    /// Largest encoded record it takes, in bytes, as configured on the answering node.
    pub record_bytes_max: u32,
    /// All copies, by node.
    pub copies: Vec<CopyStatus>,
}

/// What `verify` found.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VerifyReport {
    /// The log index at which all copies were read.
    pub log_index: u64,
    /// One verdict per table, by name.
    pub tables: Vec<TableVerdict>,
    /// Members that did not answer.
    pub unreachable: Vec<NodeName>,
}

/// Whether the copies of one table are the same.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TableVerdict {
    /// The table.
    pub table: TableName,
    /// True when all copies that could be read have the same digest.
    pub equal: bool,
    /// The copies that were read, by node.
    pub copies: Vec<CopyDigest>,
}

/// The digest of one node's copy of one table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CopyDigest {
    /// The node that holds the copy.
    pub node: NodeName,
    /// How it is held.
    pub mode: CopyMode,
    /// Its records.
    pub records: u64,
    /// Digest over all its records, in hexadecimal.
    pub digest: String,
}

/// A secondary index on the answering node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IndexSummary {
    /// Its definition.
    pub def: IndexDef,
    /// Whether all nodes have built it.
    pub active: bool,
    /// `ready`, `building` or `unavailable`, on this node.
    pub state: String,
    /// Why it is unavailable, how many records are indexed so far, or that it is stored on disk.
    pub detail: Option<String>,
    /// How many entries it has.
    pub entries: u64,
    /// Bytes of memory that it takes, as an estimate.
    pub bytes: u64,
}
