//! The documents an administrator reads: what `store-admin … --json` prints.
//!
//! The field names are an interface to scripts and the same types are sent between node and tool, so they obey
//! both rules: a name never changes, and nothing here uses serde attributes that only self-describing formats
//! understand (`skip_serializing_if`, `flatten`, `untagged`).

use serde::{Deserialize, Serialize};
use tabularaft_schema::{CopyMode, IndexDef, NodeName, TableDef, TableId, TableKind, TableName};

use crate::data::events::ClusterPosition;

/// The cluster, as seen by the node that answered.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ClusterStatus {
    /// Name of the cluster.
    pub cluster: String,
    /// The node that answered.
    pub node: NodeName,
    /// Software version of the node that answered.
    pub version: String,
    /// The leader, if this node knows one.
    pub leader: Option<NodeName>,
    /// Raft term of the node that answered.
    pub term: u64,
    /// Last log index this node knows to be committed.
    pub committed: u64,
    /// A watch that starts here receives every change that this node has not applied yet.
    pub position: ClusterPosition,
    /// Version of the schema this node has applied.
    pub schema_version: u64,
    /// True when the node serves reads and writes of every table it holds.
    pub ready: bool,
    /// Why it is not ready; present exactly when `ready` is false.
    pub not_ready: Option<NotReadyStatus>,
    /// All members, by name.
    pub nodes: Vec<NodeStatus>,
    /// Names of removed nodes that have not rejoined under a new id.
    pub removed: Vec<NodeName>,
    /// How many more voters may fail without losing the quorum, counting only those that this node reaches; absent
    /// when there is no quorum.
    pub may_fail: Option<u32>,
    /// The recoveries from a lost majority, oldest first.
    pub recoveries: Vec<RecoveryStatus>,
    /// What needs an operator: another cluster of this name, or that this node is down or prepared for a shutdown.
    pub warnings: Vec<String>,
}

/// One recovery of the cluster from a lost majority.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecoveryStatus {
    /// The id of the cluster before the recovery, in hexadecimal digits. Nodes that still have it are rejected.
    pub former_cluster_id: String,
    /// The id of the cluster since the recovery.
    pub cluster_id: String,
    /// The log index of the recovery.
    pub at_log_index: u64,
    /// When, in milliseconds since 1970, by the clock of the machine.
    pub at_unix_ms: u64,
    /// The node from whose data the cluster was recovered.
    pub by: NodeName,
    /// The members that the recovery removed.
    pub without: Vec<NodeName>,
}

/// Why a node is not ready.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NotReadyStatus {
    /// One sentence for a human.
    pub why: String,
    /// Voters that must be present.
    pub need: u32,
    /// Voters that are present, this node included.
    pub have: u32,
    /// The voters that are not present.
    pub missing: Vec<NodeName>,
    /// Tables that are not served yet.
    pub tables: Vec<TableName>,
}

/// One member of the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeStatus {
    /// Its name.
    pub name: NodeName,
    /// Its Raft node id; never given to another node.
    pub id: u64,
    /// Where other nodes reach it, `host:port`.
    pub address: String,
    /// Its role in the Raft group.
    pub role: NodeRole,
    /// Whether it is running.
    pub state: NodeState,
    /// Number of its present incarnation; 0 when unknown.
    pub incarnation: u64,
    /// Last log index it has applied, if known.
    pub applied: Option<u64>,
    /// Entries it is behind the committed index; also unknown while the answering node has no contact with a
    /// leader, because it does not know then what is committed.
    pub lag: Option<u64>,
    /// The tables it holds, by name; empty when the node does not answer.
    pub tables: Vec<CopyStatus>,
    /// Why it has no vote or cannot rejoin, and what to do.
    pub note: Option<String>,
}

/// A node's role in the Raft group.
///
/// Persistent: add, never change or reuse.
#[non_exhaustive]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum NodeRole {
    /// Votes in elections, and counts for the quorum of a commit.
    Voter,
    /// Receives the log and serves reads, without a vote.
    Learner,
}

/// Whether a member is running.
///
/// Persistent: add, never change or reuse.
#[non_exhaustive]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum NodeState {
    /// Connected and serving.
    Running,
    /// Its process does not run.
    Stopped,
    /// Between the start of its join and its first service.
    Joining,
    /// Leaving the cluster.
    Leaving,
    /// It does not answer: it hangs, or the network between the nodes does not work.
    Unreachable,
}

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
