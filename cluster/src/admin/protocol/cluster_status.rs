//! The status of the cluster: what `store-admin cluster status --json` prints.
//!
//! It also travels as JSON, so fields can be added. The field names are an interface to scripts, and never change.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tabularaft_engine::base::progress::Progress;
use tabularaft_engine::replica::held_views::HeldView;
use tabularaft_schema::{NodeName, TableName};

use super::document::CopyStatus;
use crate::data::events::ClusterPosition;
use crate::membership::roster::status_advice::{NextStep, StatusWarning};

/// The cluster, as seen by the node that answered.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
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
    /// The feature level of the cluster; `None` if the node is in no cluster.
    pub feature_level: Option<u32>,
    /// The disc tables that are on the disks of no majority of the voters, each with what it does not survive.
    #[serde(default)]
    pub on_few_disks: BTreeMap<TableName, String>,
    /// The age of the newest backup that a member [knows of](NodeStatus::last_backup_unix_ms).
    pub last_backup_age_ms: Option<u64>,
    /// The same warnings as in [`warnings`](Self::warnings), with their codes.
    #[serde(default)]
    pub coded_warnings: Vec<StatusWarning>,
    /// `None` if the operator need do nothing about the members.
    pub next_step: Option<NextStep>,
}

impl ClusterStatus {
    /// The member with this name.
    pub fn node(&self, name: &NodeName) -> Option<&NodeStatus> {
        self.nodes.iter().find(|node| node.name == *name)
    }

    /// Whether the node that answered has left a cluster, and is still alone.
    pub(crate) fn has_left_cluster(&self) -> bool {
        self.coded_warnings.iter().any(|warning| warning.code == StatusWarning::LEFT_CLUSTER)
    }
}

impl StatusWarning {
    pub(in crate::admin) const LEFT_CLUSTER: &str = "left-cluster";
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

/// One member of the cluster. What only the member itself knows is `None` or empty if the member has not answered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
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
    /// The version of Tabularaft that it runs.
    pub version: Option<String>,
    /// The newest feature level that it understands.
    pub feature_level_max: Option<u32>,
    /// The oldest view that it holds, if that is older than 5 s.
    pub oldest_view: Option<HeldView>,
    /// For how long an fsync of its log has not returned, if its disk counts as hung.
    pub fsync_pending_ms: Option<u64>,
    /// How long its log has last waited for an fsync, if its disk counts as slow.
    pub slow_fsync_ms: Option<u64>,
    /// Why the cluster cannot count on it although it answers: it is not ready, or it is stopping.
    pub problem: Option<String>,
    /// How many tasks are alive on its runtimes, those of the application included.
    pub tasks: Option<u64>,
    /// How many more bytes the volume of its data directory takes.
    pub disk_free_bytes: Option<u64>,
    /// The [fingerprints](crate::Secret::fingerprints) of the secrets that it accepts.
    pub secrets: Option<Vec<String>>,
    /// The tables that it is copying from other nodes.
    #[serde(default)]
    pub copying: BTreeMap<TableName, Progress>,
    /// The time since its start.
    pub uptime_ms: Option<u64>,
    /// The resident memory of its process.
    pub resident_bytes: Option<u64>,
    /// How long its log has last waited for an fsync, if that was within a minute.
    pub last_fsync_us: Option<u64>,
    /// The time of the last scheduled backup that was verified, or of a later backup of all tables that this member has sent, in
    /// milliseconds since 1970.
    pub last_backup_unix_ms: Option<u64>,
    /// The term of its last log entry.
    pub last_log_term: Option<u64>,
    /// The index of its last log entry.
    pub last_log_index: Option<u64>,
    /// Whether it could vote now, if it is a voter. It cannot after a power loss, or with a failed disk.
    pub can_vote: Option<bool>,
    /// Whether it has a data directory. For a member that does not answer, this is what the member said earlier.
    pub has_disk: Option<bool>,
    /// The error that keeps it from working or from starting again.
    pub last_error: Option<String>,
    /// The replicated tables that it has not loaded; empty if it has not answered.
    #[serde(default)]
    pub missing_tables: Vec<TableName>,
    /// If it has not answered: the tables that it is meant to have on disk.
    #[serde(default)]
    pub expected_on_disk: Vec<TableName>,
    /// Its [`hold_only`](crate::NodeBuilder::hold_only) list, if it has one.
    pub held_tables: Option<Vec<TableName>>,
    /// The folders in which it [keeps](crate::NodeBuilder::keep_discarded_days) the records that a join has discarded.
    #[serde(default)]
    pub discarded: Vec<String>,
    /// The ram tables whose records it has given up in its last rejoin, although the voters had lost those records. Such a table
    /// has restarted empty, unless another member could give its copy. The list is empty again after a restart.
    #[serde(default)]
    pub emptied_by_rejoin: Vec<TableName>,
    /// Whether it is [disposable](crate::NodeBuilder::disposable).
    #[serde(default)]
    pub disposable: bool,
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
