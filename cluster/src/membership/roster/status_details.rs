//! The part of a member's report that the status shows.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tabularaft_engine::base::progress::Progress;
use tabularaft_engine::replica::held_views::HeldView;
use tabularaft_schema::{NodeName, TableName};

/// What a member says about itself. [`NodeStatus`](crate::admin::NodeStatus) describes the fields.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct NodeDetails {
    pub(crate) name: NodeName,
    /// `None` if the member has not answered.
    pub(crate) version: Option<String>,
    pub(crate) feature_level_max: Option<u32>,
    pub(crate) oldest_view: Option<HeldView>,
    pub(crate) fsync_pending_ms: Option<u64>,
    pub(crate) slow_fsync_ms: Option<u64>,
    pub(crate) problem: Option<String>,
    pub(crate) tasks: Option<u64>,
    pub(crate) disk_free_bytes: Option<u64>,
    pub(crate) secrets: Option<Vec<String>>,
    #[serde(default)]
    pub(crate) copying: BTreeMap<TableName, Progress>,
    pub(crate) uptime_ms: Option<u64>,
    pub(crate) resident_bytes: Option<u64>,
    pub(crate) last_fsync_us: Option<u64>,
    pub(crate) last_backup_unix_ms: Option<u64>,
    pub(crate) last_log_term: Option<u64>,
    pub(crate) last_log_index: Option<u64>,
    pub(crate) last_error: Option<String>,
    #[serde(default)]
    pub(crate) discarded: Vec<String>,
    #[serde(default)]
    pub(crate) emptied_by_rejoin: Vec<TableName>,
}

impl NodeDetails {
    /// Of a member that has not answered.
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
            last_error: None,
            discarded: Vec::new(),
            emptied_by_rejoin: Vec::new(),
        }
    }
}
