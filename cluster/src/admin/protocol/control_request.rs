//! The requests that read and steer the membership, the discovery and the drain of a node.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use tabularaft_schema::NodeName;
use tabularaft_store::LabelOverride;

/// A request for the method of [`Node`](crate::Node) with the same name.
///
/// Persistent: add, never change or reuse.
// The simulation's operator matches every variant, so that it misses no new one.
#[cfg_attr(not(feature = "test-hooks"), non_exhaustive)]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ControlRequest {
    /// Forms a cluster now.
    FormCluster,
    /// Makes this voter, or the best other one, the leader.
    TransferLeader(Option<NodeName>),
    /// Prepares the stop of the whole cluster.
    PrepareShutdown,
    /// Pauses the discovery.
    PauseDiscovery,
    /// Resumes the discovery.
    ResumeDiscovery,
    /// Sets the roles or the zone.
    SetLabel(LabelOverride),
    /// Advertises another address.
    SetAddress(String),
    /// Drains the node. A hook that fails makes the request fail; the node is drained then too.
    Drain,
    /// Ends the drain.
    Undrain,
    /// Waits at most so long until the node may stop.
    AwaitSafeToStop(Duration),
    /// Raises the feature level of the cluster.
    UpgradeCluster,
    /// Compacts the database file.
    Compact,
    /// Forms a cluster from a backup.
    FormClusterFrom(FoundingOptions),
    /// Prepares a planned stop of the node.
    PrepareStop {
        /// For how long the node serves on after it has reported that it is not ready.
        serve_for: Duration,
        /// For how long the node waits at most while its stop would end a working quorum.
        wait_at_most: Duration,
    },
}

/// The value of `skip_ids` until the caller has set it. No gap can be that large.
pub(crate) const SKIP_IDS_UNCHOSEN: u64 = u64::MAX;

/// The backup from which a node forms a cluster; see [`Node::form_cluster_from`](crate::Node::form_cluster_from).
// Persistent: the order of the fields is the format, so a further field needs a further request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct FoundingOptions {
    /// A backup file or a folder with scheduled backups on the node's machine, or `s3://BUCKET/PREFIX`.
    pub location: String,
    /// Of scheduled backups, those of the cluster with this name, or with an id that begins so.
    pub cluster: Option<String>,
    /// Of scheduled backups, the newest up to this time, in milliseconds since 1970. Default: the newest.
    pub until_unix_ms: Option<u64>,
    /// Whether the node may use the credentials of its machine or pod for S3.
    pub instance_credentials: bool,
    /// How many ids each sequence skips, because the lost cluster may have handed them out after the backup. A backup with a
    /// sequence is refused until this is set; 0 is allowed. The default, `u64::MAX`, stands for no choice.
    pub skip_ids: u64,
    /// The lowest epoch of the new cluster. Default: the next one after those of the backups.
    pub epoch: Option<u16>,
    /// Restores each table without `ttl` and without `#[expires]`. Default false.
    #[serde(default)]
    pub no_expiry: bool,
}

impl FoundingOptions {
    /// The newest verified backup in this location, or the backup in this file.
    #[must_use]
    pub fn new(location: impl Into<String>) -> Self {
        Self {
            location: location.into(),
            cluster: None,
            until_unix_ms: None,
            instance_credentials: false,
            skip_ids: SKIP_IDS_UNCHOSEN,
            epoch: None,
            no_expiry: false,
        }
    }
}
