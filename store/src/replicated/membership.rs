//! The members of the cluster: the state that results from the joins, starts and removals in the log.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use tabularaft_schema::{NodeId, NodeName, TableName};

use super::feature_level::{self, LevelTooLow};
use super::member::{LabelOverride, Labels, Member, MemberStatus, RemovalReason};
use super::member_change::MemberChange;
use crate::data_dir::incarnation::{Incarnation, starts};
use crate::entry::position::LogIndex;
use crate::replicated::quorum_recovery::Recovery;

/// How many removed members are kept by name. Their ids need not be stored: they are those that were given and that
/// no member has.
const REMOVED_KEPT: usize = 25;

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

/// What feature level 4 stores about the [epoch](SystemState::epoch).
///
/// Persistent: the order of the fields is the format.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Epochs {
    /// Each epoch above the number of recoveries that the cluster has had under its present id, with the log index from
    /// which the epoch holds. Both ascend.
    pub(super) rises: Vec<(LogIndex, u16)>,
    /// The time in the first version of the present history, in milliseconds since 1970. It never falls.
    pub(super) began_unix_ms: u64,
}

/// The `hold_only` list of each member that has one.
pub(super) type HoldOnlyLists = BTreeMap<NodeId, BTreeSet<TableName>>;

/// The starts of each member before its newest start, oldest first.
pub(super) type FormerStarts = BTreeMap<NodeId, Vec<u64>>;

/// What feature level 6 stores about disposable members.
///
/// Persistent: the order of the fields is the format.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct DisposableMembers {
    pub(super) present: BTreeSet<NodeId>,
    /// The last ids that the leader has removed by itself, oldest first. A partition may cut off more members than
    /// [`SystemState::removed`] holds.
    pub(super) disposed: Vec<NodeId>,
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
    /// The feature level, if it has risen. It is stored as the format version of the state.
    #[serde(skip)]
    pub(super) raised_to: Option<u8>,
    /// Stored behind the state, and only from feature level 4, so that the lower levels keep their bytes.
    #[serde(skip)]
    pub(super) epochs: Epochs,
    /// Stored behind `epochs`.
    #[serde(skip)]
    pub(super) hold_only: HoldOnlyLists,
    /// Stored behind `hold_only`, and only from feature level 5.
    #[serde(skip)]
    pub(super) former_starts: FormerStarts,
    /// Stored behind `former_starts`, and only from feature level 6.
    #[serde(skip)]
    pub(super) disposable: DisposableMembers,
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
    #[error("node id {node} is already assigned: the next free id is {next}")]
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
    /// A member has started or joined since its feature level was asked for.
    #[error("member {name} has started while the feature levels were compared; try again")]
    LevelUnchecked {
        /// Its name.
        name: NodeName,
    },
    /// The change needs a higher feature level.
    #[error(transparent)]
    LevelTooLow(#[from] LevelTooLow),
    /// The versions of an epoch would not fit into 64 bits.
    #[error(
        "epoch {epoch} at {unix_ms} ms since 1970 leaves too few of the 64-bit versions: use a lower epoch, and check \
         the clock"
    )]
    NoVersionsLeft {
        /// The epoch.
        epoch: u16,
        /// The time from which its versions would count, in milliseconds since 1970.
        unix_ms: u64,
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
            MemberChange::RaiseLevel { level, understood_by } => next.raise_level(*level, understood_by)?,
            MemberChange::RaiseEpoch { at_least, at_unix_ms } => {
                next.raise_epoch(*at_least, *at_unix_ms, at)?
            }
            MemberChange::HoldOnly { node, tables } => next.set_hold_only(*node, tables.as_ref())?,
            MemberChange::Disposable { node } => next.make_disposable(*node)?,
        }
        Ok(next)
    }

    /// The cluster's [feature level](feature_level).
    pub fn feature_level(&self) -> u8 {
        self.raised_to.unwrap_or(feature_level::FIRST)
    }

    /// Refuses `what` below the level that it needs. A level never falls, so any node's view can decide this.
    ///
    /// # Errors
    /// The message names the command that raises the level.
    pub fn require_level(&self, needed: u8, what: &str) -> Result<(), LevelTooLow> {
        let level = self.feature_level();
        if level >= needed { Ok(()) } else { Err(LevelTooLow { what: what.to_owned(), needed, level }) }
    }

    /// The change that raises a founded cluster to [`OLDEST_SERVED`](feature_level::OLDEST_SERVED), if its level is lower. No member
    /// is asked, since the handshake admits only programs that understand that level.
    ///
    /// The change applies to this state, also after any of the `pending` changes.
    pub fn raise_to_oldest_served(&self, pending: &[MemberChange]) -> Option<MemberChange> {
        let level = feature_level::OLDEST_SERVED;
        if self.cluster.is_none() || self.feature_level() >= level {
            return None;
        }

        let present = self.members.iter().map(|(&node, member)| Incarnation { node, start: member.start });
        let coming = pending.iter().filter_map(|change| match *change {
            MemberChange::Admit { node, .. } => Some(Incarnation { node, start: 0 }),
            MemberChange::Started { node, start, .. } => Some(Incarnation { node, start }),
            _ => None,
        });
        Some(MemberChange::RaiseLevel { level, understood_by: present.chain(coming).collect() })
    }

    fn raise_level(&mut self, level: u8, understood_by: &[Incarnation]) -> Result<(), MemberError> {
        if level <= self.feature_level() {
            return Ok(());
        }
        let is_unchecked = |(node, member): &(&NodeId, &Member)| {
            !understood_by.contains(&Incarnation { node: **node, start: member.start })
        };
        if let Some((_, member)) = self.members.iter().find(is_unchecked) {
            return Err(MemberError::LevelUnchecked { name: member.name.clone() });
        }
        self.raised_to = Some(level);
        Ok(())
    }

    /// The member with this name.
    pub fn member_named(&self, name: &NodeName) -> Option<(NodeId, &Member)> {
        self.members.iter().find(|(_, member)| member.name == *name).map(|(id, member)| (*id, member))
    }

    /// The tables to which a member has limited its copies. `None`: it has no list, or the feature level is below 4.
    pub fn hold_only(&self, node: NodeId) -> Option<&BTreeSet<TableName>> {
        self.hold_only.get(&node)
    }

    fn set_hold_only(
        &mut self,
        node: NodeId,
        tables: Option<&BTreeSet<TableName>>,
    ) -> Result<(), MemberError> {
        self.require_level(feature_level::HOLD_ONLY, "storing a member's hold-only list")?;
        self.member_mut(node)?;

        match tables {
            Some(tables) => self.hold_only.insert(node, tables.clone()),
            None => self.hold_only.remove(&node),
        };
        Ok(())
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
                self.begin_history(0, formed_at_unix_ms)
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
        member.address = address.to_owned();

        let former = std::mem::replace(&mut member.start, start);
        if former != start {
            self.note_former_start(node, former);
        }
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

    pub(super) fn member_mut(&mut self, node: NodeId) -> Result<&mut Member, MemberError> {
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
        self.hold_only.remove(&node);
        self.disposable.note_removal(node, reason);
        self.removed.insert(node, RemovedMember { name: member.name, at, last_start: member.start, reason });
        while self.removed.len() > REMOVED_KEPT
            && let Some(oldest) = self.removed.iter().min_by_key(|(id, removed)| (removed.at, **id))
        {
            let oldest = *oldest.0;
            self.removed.remove(&oldest);
            self.former_starts.remove(&oldest);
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
