//! The part of the status that [`ClusterStatus`](crate::admin::ClusterStatus) has no fields for.
//!
//! Programs can write that struct out, so it cannot grow. These types can: they travel as JSON, a field that an older
//! node lacks has its default, and `store-admin cluster status --json` merges them into the same document.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tabularaft_engine::base::progress::Progress;
use tabularaft_engine::replica::held_views::HeldView;
use tabularaft_schema::{NodeName, TableName};

use super::status_advice::{NextStep, StatusWarning};

/// More about the cluster, as seen by the node that answered.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct StatusDetails {
    /// The feature level of the cluster; `None` if the node is in no cluster.
    pub feature_level: Option<u32>,
    /// The members. A node of release 0.1.0 reports only itself.
    pub nodes: Vec<NodeDetails>,
    /// The disc tables that are on the disks of no majority of the voters, each with what it does not survive.
    pub on_few_disks: BTreeMap<TableName, String>,
    /// The age of the newest backup that a member [knows of](NodeDetails::last_backup_unix_ms).
    pub last_backup_age_ms: Option<u64>,
    /// The warnings of the status, with their codes.
    pub coded_warnings: Vec<StatusWarning>,
    /// `None` if the operator need do nothing about the members.
    pub next_step: Option<NextStep>,
}

/// More about one member. A field is `None` if the member has not answered.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct NodeDetails {
    /// Its name.
    pub name: NodeName,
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

impl StatusDetails {
    /// The details of the member with this name.
    pub fn node(&self, name: &NodeName) -> Option<&NodeDetails> {
        self.nodes.iter().find(|node| node.name == *name)
    }
}

impl NodeDetails {
    pub(crate) fn unknown(name: NodeName) -> Self {
        Self {
            name,
            version: None,
            feature_level_max: None,
            oldest_view: None,
            fsync_pending_ms: None,
            slow_fsync_ms: None,
            problem: None,
            tasks: None,
            disk_free_bytes: None,
            secrets: None,
            copying: BTreeMap::new(),
            uptime_ms: None,
            resident_bytes: None,
            last_fsync_us: None,
            last_backup_unix_ms: None,
            last_log_term: None,
            last_log_index: None,
            can_vote: None,
            has_disk: None,
            last_error: None,
            missing_tables: Vec::new(),
            expected_on_disk: Vec::new(),
            held_tables: None,
            discarded: Vec::new(),
            emptied_by_rejoin: Vec::new(),
            disposable: false,
        }
    }
}
