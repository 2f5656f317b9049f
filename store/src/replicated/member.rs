//! One member of the cluster: its status and its labels.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tabularaft_schema::NodeName;

use crate::entry::position::LogIndex;

/// A node that belongs to the cluster, running or not.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// Its name.
    pub name: NodeName,
    /// Where its peers reach it, as of its newest incarnation.
    pub address: String,
    /// The number of its newest incarnation; 0 until it has started once.
    pub start: u64,
    /// The log index at which it was admitted.
    pub admitted_at: LogIndex,
    /// Whether it may be a voter. Whether it is one is recorded in the membership of the Raft group.
    pub may_vote: bool,
    /// The status of its newest incarnation.
    pub status: MemberStatus,
    /// Whether its newest incarnation takes no new work.
    pub draining: bool,
    /// The labels that its newest incarnation was configured with.
    pub labels: Labels,
    /// Roles that an operator has set in place of the configured ones.
    pub roles_override: Option<BTreeSet<String>>,
    /// A zone that an operator has set in place of the configured one.
    pub zone_override: Option<String>,
    /// The log index at which the leader last deleted what its newest incarnation owns, because it had lost contact.
    pub purged_at: Option<LogIndex>,
}

impl Member {
    /// The roles in effect.
    pub fn roles(&self) -> &BTreeSet<String> {
        self.roles_override.as_ref().unwrap_or(&self.labels.roles)
    }

    /// The zone in effect.
    pub fn zone(&self) -> Option<&str> {
        self.zone_override.as_deref().or(self.labels.zone.as_deref())
    }
}

/// What a node's configuration says about it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Labels {
    /// What the application uses it for.
    pub roles: BTreeSet<String>,
    /// Its failure domain.
    pub zone: Option<String>,
    /// The version of the application.
    pub app_version: Option<String>,
}

/// A label that an operator sets. `None` returns to the configured value.
///
/// Persistent: add, never change or reuse.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum LabelOverride {
    /// All roles.
    Roles(Option<BTreeSet<String>>),
    /// The zone.
    Zone(Option<String>),
}

/// The status of one incarnation of a member. Whether it is reachable is a separate matter, and is not in the log.
///
/// Persistent: add, never change or reuse.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum MemberStatus {
    /// It is admitted, and copies the tables.
    Joining,
    /// Its store serves. It is `Up` as soon as the cluster has the minimum number of members.
    WeaklyUp,
    /// It takes work.
    Up,
    /// It has given up its vote, and hands its work over.
    Leaving,
    /// It has handed over its work, and waits for its removal.
    Exiting,
    /// It has stopped, or the leader has given it up. The node may return as a new incarnation.
    Down,
    /// It is no member any more.
    Removed,
    /// The whole cluster is about to stop.
    PreparingForShutdown,
    /// It syncs all that it acknowledges, so its machine may lose power.
    ReadyForShutdown,
}

impl MemberStatus {
    /// Whether an incarnation can go from this status to `next`.
    pub fn can_become(self, next: Self) -> bool {
        match next {
            Self::Joining => false,
            Self::WeaklyUp => self == Self::Joining,
            Self::Up => matches!(self, Self::Joining | Self::WeaklyUp),
            Self::PreparingForShutdown => self == Self::Up,
            Self::ReadyForShutdown => self == Self::PreparingForShutdown,
            Self::Leaving => self == Self::Joining || self.is_active(),
            Self::Exiting => self == Self::Leaving,
            Self::Down => !matches!(self, Self::Down | Self::Removed),
            Self::Removed => self != Self::Removed,
        }
    }

    /// Whether it has started, and is neither down nor on its way out.
    pub fn is_active(self) -> bool {
        matches!(self, Self::WeaklyUp | Self::Up) || self.is_shutting_down()
    }

    /// Whether it is `Leaving` or `Exiting`.
    pub fn is_leaving(self) -> bool {
        matches!(self, Self::Leaving | Self::Exiting)
    }

    /// Whether it is `PreparingForShutdown` or `ReadyForShutdown`.
    pub fn is_shutting_down(self) -> bool {
        matches!(self, Self::PreparingForShutdown | Self::ReadyForShutdown)
    }
}

/// Why a member was removed.
///
/// Persistent: add, never change or reuse.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum RemovalReason {
    /// It left.
    Left,
    /// An operator or the application removed it.
    Operator,
    /// It was dead for longer than `autoclean_ms`, or it was disposable and down.
    Autoclean,
    /// A node of the same name joined under a new id.
    Replaced,
    /// Its join failed.
    JoinFailed,
    /// The cluster was recovered without it.
    Recovery,
}

#[cfg(test)]
mod tests {
    use super::MemberStatus::*;

    /// AK-1, EK-53
    #[test]
    fn a_status_changes_only_as_the_table_allows() {
        let table: [(_, &[_]); 9] = [
            (Joining, &[WeaklyUp, Up, Leaving, Down, Removed]),
            (WeaklyUp, &[Up, Leaving, Down, Removed]),
            (Up, &[Leaving, Down, Removed, PreparingForShutdown]),
            (Leaving, &[Exiting, Down, Removed]),
            (Exiting, &[Down, Removed]),
            (Down, &[Removed]),
            (PreparingForShutdown, &[ReadyForShutdown, Leaving, Down, Removed]),
            (ReadyForShutdown, &[Leaving, Down, Removed]),
            (Removed, &[]),
        ];
        for (from, allowed) in table {
            for (to, _) in table {
                assert_eq!(from.can_become(to), allowed.contains(&to), "{from:?} to {to:?}");
            }
        }
    }
}
