//! The settings of downing.

use serde::{Deserialize, Serialize};
use tabularaft_schema::NodeName;

/// What becomes of the application's services while members are unreachable. A join compares the strategy and the
/// role with the cluster's.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct DowningConfig {
    /// Which side of a partition continues. Default `keep-majority`.
    pub strategy: DowningStrategy,
    /// Only members with this role count, if there are any. Default: all, and for a majority the voters.
    pub role: Option<String>,
    /// How long the unreachable members must stay the same before the strategy decides. Default 20,000.
    pub stable_after_ms: u64,
    /// If they still change so long after `stable_after_ms`, the node is down. Default: never.
    pub down_all_when_unstable_ms: Option<u64>,
    /// What a node does once it is down. Default `rejoin`. Set `stay` on all voters if any node has it: only such a
    /// leader waits `ram_grace_ms` for a member that is down, which may hold the last copy of a ram table.
    pub on_down: OnDown,
}

/// Which side of a partition continues. A member that has stopped cleanly makes no partition by itself.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum DowningStrategy {
    /// The side with more than half of the voters; of two halves, the one with the oldest voter.
    KeepMajority,
    /// The side with at least `size` members. If both sides could have this many, the larger one.
    StaticQuorum {
        /// At least 1, and best more than half of the members.
        size: u32,
    },
    /// The side with the oldest member.
    KeepOldest {
        /// But not if that member is alone, and there are at least two others.
        down_if_alone: bool,
    },
    /// The side with this member. While it is not active, as `keep-majority`.
    KeepReferee {
        /// Its name.
        name: NodeName,
    },
    /// The side that gets a [`Lease`](../discovery/trait.Lease.html): the builder's, or one in the etcd of the discovery
    /// settings. The minority asks 2 s later.
    LeaseMajority,
    /// No side.
    DownAll,
}

/// What a node does once it is down and its hooks have run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum OnDown {
    /// It runs its reboot hooks when the partition is over.
    Rejoin,
    /// It shuts down; [`Node::when_stopped`](../struct.Node.html#method.when_stopped) says why.
    Exit,
    /// Its store keeps running, and the node stays down until its process restarts.
    Stay,
}

impl Default for DowningConfig {
    fn default() -> Self {
        Self {
            strategy: DowningStrategy::KeepMajority,
            role: None,
            stable_after_ms: 20_000,
            down_all_when_unstable_ms: None,
            on_down: OnDown::Rejoin,
        }
    }
}

impl DowningConfig {
    pub(crate) fn validate(&self) -> Result<(), String> {
        if self.strategy == (DowningStrategy::StaticQuorum { size: 0 }) {
            return Err(
                "the size of the downing strategy static-quorum is 0, it must be at least 1".to_owned()
            );
        }
        crate::config::membership::check_labels("role", &self.role)
    }
}

/// Persistent: joins compare this text.
impl std::fmt::Display for DowningStrategy {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::KeepMajority => f.write_str("keep-majority"),
            Self::StaticQuorum { size } => write!(f, "static-quorum({size})"),
            Self::KeepOldest { down_if_alone: true } => f.write_str("keep-oldest(down-if-alone)"),
            Self::KeepOldest { down_if_alone: false } => f.write_str("keep-oldest"),
            Self::KeepReferee { name } => write!(f, "keep-referee({name})"),
            Self::LeaseMajority => f.write_str("lease-majority"),
            Self::DownAll => f.write_str("down-all"),
        }
    }
}
