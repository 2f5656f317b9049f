//! The members of the cluster: the state that results from the joins, starts and removals in the log.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tabularaft_schema::{NodeId, NodeName};

use super::member::{LabelOverride, Labels, Member, MemberStatus, RemovalReason};
use crate::data_dir::incarnation::{Incarnation, starts};
use crate::entry::position::LogIndex;
use crate::replicated::quorum_recovery::Recovery;

/// How many removed members are kept by name. Their ids need not be stored: they are those that were given and that
/// no member has.
const REMOVED_KEPT: usize = 25;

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
    /// [`Recovery`].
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
}

impl MemberChange {
    /// The one member that it changes; `None` if it is about the whole cluster.
    pub fn member(&self) -> Option<NodeId> {
        match self {
            Self::Bootstrap { .. } | Self::Recover { .. } => None,
            Self::Status { of, .. } | Self::Draining { of, .. } => Some(of.node),
            Self::Admit { node, .. }
            | Self::Started { node, .. }
            | Self::Remove { node, .. }
            | Self::MayVote { node, .. }
            | Self::Purged { node, .. }
            | Self::Override { node, .. } => Some(*node),
        }
    }
}

/// The identity of the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cluster {
    /// Drawn at random when the cluster was founded.
    pub id: u128,
    /// What the operator calls it.
    pub name: String,
    /// When it was formed, in milliseconds since 1970, by the clock of its first node.
    pub formed_at_unix_ms: u64,
}

/// A node that no longer belongs to the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RemovedMember {
    /// Its name then.
    pub name: NodeName,
    /// The log index at which it was removed.
    pub at: LogIndex,
    /// The number of its last incarnation.
    pub last_start: u64,
    /// Why it was removed.
    pub reason: RemovalReason,
}

/// The cluster and its members at one log index.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, Default)]
pub struct SystemState {
    /// `None` until the cluster is founded.
    pub cluster: Option<Cluster>,
    /// The members by id.
    pub members: BTreeMap<NodeId, Member>,
    /// The members that were removed last, by id; disjoint from `members`. See [`SystemState::removal`] for all.
    pub removed: BTreeMap<NodeId, RemovedMember>,
    /// Greater than every id in `members` and `removed`.
    pub next_node_id: NodeId,
    /// Every recovery of the cluster from the loss of its majority, oldest first.
    pub recoveries: Vec<Recovery>,
}

/// Why a change of members does not apply. The state is unchanged then, on every node.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum MemberError {
    /// A cluster is founded once.
    #[error("the cluster is already founded, as {name:?}")]
    AlreadyFounded {
        /// Its name.
        name: String,
    },
    /// The id belonged to a node that was removed.
    #[error("node id {node} was removed at {at:?} and its id is not used again: join again for a new one")]
    Removed {
        /// The id.
        node: NodeId,
        /// When it was removed.
        at: LogIndex,
    },
    /// The id was given before, to another node.
    #[error("node id {node} has been given already: the next free id is {next}")]
    IdTaken {
        /// The id.
        node: NodeId,
        /// The smallest id that may be given.
        next: NodeId,
    },
    /// A present member has this name.
    #[error("member {node} is already called {name}: remove it first, or choose another name")]
    NameTaken {
        /// The name.
        name: NodeName,
        /// Who has it.
        node: NodeId,
    },
    /// No member has this id.
    #[error("node id {node} is not a member of the cluster")]
    Unknown {
        /// The id.
        node: NodeId,
    },
    /// There is no cluster yet.
    #[error("the cluster is not founded yet")]
    NotFounded,
    /// A later incarnation of this node has started already.
    #[error("incarnation {} of node {node} is over: incarnation {} has started", starts(*start), starts(*newest))]
    IncarnationIsOver {
        /// Which node.
        node: NodeId,
        /// The incarnation that came too late.
        start: u64,
        /// The newest incarnation.
        newest: u64,
    },
    /// The status cannot change in this way.
    #[error("member {name} is {from:?}, and cannot become {to:?}")]
    Transition {
        /// Its name.
        name: NodeName,
        /// Its status.
        from: MemberStatus,
        /// The status that was asked for.
        to: MemberStatus,
    },
}

impl SystemState {
    /// The state after `change`, decided at log index `at`. Repeating a change changes nothing more.
    pub fn apply(&self, change: &MemberChange, at: LogIndex) -> Result<SystemState, MemberError> {
        let mut next = self.clone();
        match change {
            MemberChange::Bootstrap { cluster_id, cluster_name, formed_at_unix_ms } => {
                next.create_cluster(*cluster_id, cluster_name, *formed_at_unix_ms)?
            }
            MemberChange::Admit { node, name, address, may_vote } => {
                next.admit(*node, name, address, *may_vote, at)?;
            }
            MemberChange::Started { node, start, address, labels } => {
                next.started(*node, *start, address, labels)?
            }
            MemberChange::Remove { node, reason } => next.remove(*node, *reason, at)?,
            MemberChange::Status { of, status } => next.set_status(*of, *status)?,
            MemberChange::Draining { of, draining } => next.incarnation_mut(*of)?.draining = *draining,
            MemberChange::Override { node, label } => match label.clone() {
                LabelOverride::Roles(roles) => next.member_mut(*node)?.roles_override = roles,
                LabelOverride::Zone(zone) => next.member_mut(*node)?.zone_override = zone,
            },
            MemberChange::Recover { node, cluster_id, at_unix_ms } => {
                next.recover(*node, *cluster_id, *at_unix_ms, at)?;
            }
            MemberChange::MayVote { node, may_vote } => next.member_mut(*node)?.may_vote = *may_vote,
            MemberChange::Purged { node, .. } => next.member_mut(*node)?.purged_at = Some(at),
        }
        Ok(next)
    }

    /// The member with this name.
    pub fn member_named(&self, name: &NodeName) -> Option<(NodeId, &Member)> {
        self.members.iter().find(|(_, member)| member.name == *name).map(|(id, member)| (*id, member))
    }

    /// The id for the next node that is admitted: never 0, which stands for no node.
    pub fn free_node_id(&self) -> NodeId {
        self.next_node_id.max(1)
    }

    fn create_cluster(&mut self, id: u128, name: &str, formed_at_unix_ms: u64) -> Result<(), MemberError> {
        match &self.cluster {
            Some(cluster) if cluster.id == id && cluster.name == name => Ok(()),
            Some(cluster) => Err(MemberError::AlreadyFounded { name: cluster.name.clone() }),
            None => {
                self.cluster = Some(Cluster { id, name: name.to_owned(), formed_at_unix_ms });
                Ok(())
            }
        }
    }

    fn admit(
        &mut self,
        node: NodeId,
        name: &NodeName,
        address: &str,
        may_vote: bool,
        at: LogIndex,
    ) -> Result<(), MemberError> {
        self.refuse_removed(node)?;
        if let Some((other, _)) = self.member_named(name).filter(|(other, _)| *other != node) {
            return Err(MemberError::NameTaken { name: name.clone(), node: other });
        }
        if let Some(member) = self.members.get_mut(&node) {
            if member.name != *name {
                return Err(MemberError::IdTaken { node, next: self.free_node_id() });
            }
            member.address = address.to_owned();
            member.may_vote = may_vote;
            return Ok(());
        }
        if node < self.free_node_id() {
            return Err(MemberError::IdTaken { node, next: self.free_node_id() });
        }
        let (name, address) = (name.clone(), address.to_owned());
        let member = Member {
            name,
            address,
            start: 0,
            admitted_at: at,
            may_vote,
            status: MemberStatus::Joining,
            draining: false,
            labels: Labels::default(),
            roles_override: None,
            zone_override: None,
            purged_at: None,
        };
        self.members.insert(node, member);
        self.next_node_id = node.saturating_add(1);
        Ok(())
    }

    fn started(
        &mut self,
        node: NodeId,
        start: u64,
        address: &str,
        labels: &Labels,
    ) -> Result<(), MemberError> {
        let member = self.member_mut(node)?;
        if !(Incarnation { node, start }).is_current(member.start) {
            return Err(MemberError::IncarnationIsOver { node, start, newest: member.start });
        }
        if member.start != start {
            (member.status, member.draining, member.purged_at) = (MemberStatus::WeaklyUp, false, None);
        }
        member.labels = labels.clone();
        member.start = start;
        member.address = address.to_owned();
        Ok(())
    }

    fn set_status(&mut self, of: Incarnation, to: MemberStatus) -> Result<(), MemberError> {
        let Member { name, status, .. } = self.incarnation_mut(of)?;
        // A removal is a change of its own.
        if *status != to && (!status.can_become(to) || to == MemberStatus::Removed) {
            return Err(MemberError::Transition { name: name.clone(), from: *status, to });
        }
        *status = to;
        Ok(())
    }

    fn incarnation_mut(
        &mut self,
        Incarnation { node, start }: Incarnation,
    ) -> Result<&mut Member, MemberError> {
        let member = self.member_mut(node)?;
        if member.start != start {
            return Err(MemberError::IncarnationIsOver { node, start, newest: member.start });
        }
        Ok(member)
    }

    fn member_mut(&mut self, node: NodeId) -> Result<&mut Member, MemberError> {
        self.refuse_removed(node)?;
        self.members.get_mut(&node).ok_or(MemberError::Unknown { node })
    }

    pub(crate) fn remove(
        &mut self,
        node: NodeId,
        reason: RemovalReason,
        at: LogIndex,
    ) -> Result<(), MemberError> {
        if self.removal(node).is_some() {
            return Ok(());
        }
        let member = self.members.remove(&node).ok_or(MemberError::Unknown { node })?;
        self.removed.insert(node, RemovedMember { name: member.name, at, last_start: member.start, reason });
        while self.removed.len() > REMOVED_KEPT
            && let Some(oldest) = self.removed.iter().min_by_key(|(id, removed)| (removed.at, **id))
        {
            let oldest = *oldest.0;
            self.removed.remove(&oldest);
        }
        Ok(())
    }

    /// The log index by which this node was removed, if it was: every id that was given is a member's or was removed.
    pub fn removal(&self, node: NodeId) -> Option<LogIndex> {
        if node == 0 || node >= self.next_node_id || self.members.contains_key(&node) {
            return None;
        }
        let of_oldest = || self.removed.values().map(|removed| removed.at).min().unwrap_or_default();
        Some(self.removed.get(&node).map_or_else(of_oldest, |removed| removed.at))
    }

    /// Whether this incarnation may still write: no later one of its node has started, nor another one from a copy of its
    /// data, and the node was not removed.
    pub fn may_write(&self, incarnation: &Incarnation) -> bool {
        match self.members.get(&incarnation.node) {
            Some(member) => incarnation.is_current(member.start),
            None => self.removal(incarnation.node).is_none(),
        }
    }

    fn refuse_removed(&self, node: NodeId) -> Result<(), MemberError> {
        match self.removal(node) {
            Some(at) => Err(MemberError::Removed { node, at }),
            None => Ok(()),
        }
    }
}
