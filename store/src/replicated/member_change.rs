//! The changes of a cluster's members, as the log records them.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tabularaft_schema::{NodeId, NodeName, TableName};

use super::member::{LabelOverride, Labels, MemberStatus, RemovalReason};
use crate::data_dir::incarnation::Incarnation;

/// One decided change of the cluster's members.
///
/// Persistent: add at the end, never change or reuse a variant.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum MemberChange {
    /// The cluster is created; the first entry of its log.
    Bootstrap {
        /// Drawn at random, to distinguish two clusters of one name.
        cluster_id: u128,
        /// What the operator calls the cluster.
        cluster_name: String,
        /// When, in milliseconds since 1970.
        formed_at_unix_ms: u64,
    },
    /// A node becomes a member of the cluster.
    Admit {
        /// Its id, greater than every id given before.
        node: NodeId,
        /// Its name, which no other present member has.
        name: NodeName,
        /// Where its peers reach it.
        address: String,
        /// Whether it may become a voter.
        may_vote: bool,
    },
    /// A node began a new incarnation.
    Started {
        /// Which node.
        node: NodeId,
        /// See [`Incarnation::start`]: it began later than every incarnation of this node that was announced before.
        start: u64,
        /// Where its peers reach it from now on.
        address: String,
        /// Its configured labels.
        labels: Box<Labels>,
    },
    /// A node was removed. Its id is never used again.
    Remove {
        /// Which node.
        node: NodeId,
        /// Why.
        reason: RemovalReason,
    },
    /// The majority is lost for good, and the cluster continues with one member, under another id: see
    /// [`Recovery`](crate::Recovery).
    Recover {
        /// The member that is left.
        node: NodeId,
        /// Drawn at random: the cluster's id from now on.
        cluster_id: u128,
        /// When, in milliseconds since 1970.
        at_unix_ms: u64,
    },
    /// An operator decides whether a member may be a voter.
    MayVote {
        /// Which node.
        node: NodeId,
        /// Whether it may.
        may_vote: bool,
    },
    /// The leader has had no contact with a member for long, and deletes in the same entry the records that the
    /// member's present incarnation owns. If that is still running, it finds the deletions there.
    Purged {
        /// Which node.
        node: NodeId,
        /// The number of its incarnation.
        start: u64,
    },
    /// The status of an incarnation changes, as [`MemberStatus::can_become`] allows.
    Status {
        /// The newest incarnation of a member.
        of: Incarnation,
        /// Its status from now on.
        status: MemberStatus,
    },
    /// An incarnation begins or ends to drain.
    Draining {
        /// The newest incarnation of a member.
        of: Incarnation,
        /// Whether it drains from now on.
        draining: bool,
    },
    /// An operator sets a label.
    Override {
        /// Which node.
        node: NodeId,
        /// The label.
        label: LabelOverride,
    },
    /// The cluster's [feature level](crate::feature_level) rises. It never falls.
    RaiseLevel {
        /// The level from now on.
        level: u8,
        /// The incarnations that understand it. The change is refused unless they include the newest one of every
        /// member: another one may run an older release.
        understood_by: Vec<Incarnation>,
    },
    /// The [epoch](crate::SystemState::epoch) rises, and versions jump, before the records of another cluster are
    /// restored. Since feature level 4.
    RaiseEpoch {
        /// The epoch from now on, unless the cluster has a higher one.
        at_least: u16,
        /// The time from which versions count, in milliseconds since 1970, unless they count from a later one.
        at_unix_ms: u64,
    },
    /// A learner names the only tables that it is to hold. The copies change by other effects of the same entry. Since
    /// feature level 4.
    HoldOnly {
        /// Which node.
        node: NodeId,
        /// Its list from now on; `None`: it has no list.
        tables: Option<BTreeSet<TableName>>,
    },
    /// A member is disposable. This follows its admission, in the same entry. Since feature level 6.
    Disposable {
        /// Which node.
        node: NodeId,
    },
}

impl MemberChange {
    /// The one member that it changes; `None` if it is about the whole cluster.
    pub fn member(&self) -> Option<NodeId> {
        match self {
            Self::Bootstrap { .. }
            | Self::Recover { .. }
            | Self::RaiseLevel { .. }
            | Self::RaiseEpoch { .. } => None,
            Self::Status { of, .. } | Self::Draining { of, .. } => Some(of.node),
            Self::Admit { node, .. }
            | Self::Started { node, .. }
            | Self::Remove { node, .. }
            | Self::MayVote { node, .. }
            | Self::Purged { node, .. }
            | Self::HoldOnly { node, .. }
            | Self::Disposable { node }
            | Self::Override { node, .. } => Some(*node),
        }
    }
}
