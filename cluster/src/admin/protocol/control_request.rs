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
}
