//! What a node reports about its discovery.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// What the discovery of a node does.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct DiscoveryStatus {
    /// The strategy, as in the settings; `custom` for one of the application.
    pub strategy: String,
    /// When this node forms a cluster, as in the settings.
    pub form: String,
    /// The present step.
    pub phase: DiscoveryPhase,
    /// Why the last attempt did not succeed.
    pub waiting_for: Option<String>,
    /// How many attempts have begun.
    pub attempts: u64,
    /// How many addresses were probed in all: at most 50 a second, on average.
    pub probes: u64,
    /// What each address answered in the last attempt.
    pub contacts: BTreeMap<String, String>,
}

/// A step of the discovery.
///
/// Persistent: add, never change or reuse.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum DiscoveryPhase {
    /// The node has no discovery.
    #[default]
    Off,
    /// It waits until the application is ready.
    Starting,
    /// It waits for the lock.
    Locking,
    /// It asks for addresses.
    Discovering,
    /// It asks those addresses for a cluster.
    Probing,
    /// It joins a cluster.
    Joining,
    /// It forms a cluster.
    Forming,
    /// It pauses before the next attempt.
    Waiting,
    /// It is a member, and only looks for new addresses of members, and for other clusters.
    Member,
    /// An operator has paused it, or the node has left its cluster.
    Paused,
}
