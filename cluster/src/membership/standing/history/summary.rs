//! What a node tells its peers of its history. Only entries that a majority has synced prove another history.

use serde::{Deserialize, Serialize};
use tabularaft_engine::base::runtime;
use tabularaft_engine::replica::Replica;
use tabularaft_schema::{NodeId, NodeName};
use tabularaft_store::log::RaftLog;
use tabularaft_store::{Incarnation, Position, batch_needs_sync};

use super::term_bounds::TermBounds;

/// How far back the log is searched for a synced entry, if this incarnation has applied none.
const SEARCH_ENTRIES_MAX: usize = 4_096;
const SEARCH_BYTES_MAX: usize = 4 << 20;

/// Wire format, as JSON: add fields with a default, never change one.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct HistorySummary {
    pub(super) cluster_id: Option<u128>,
    pub(super) applied: Position,
    /// The newest applied entry that had to be synced, if the search has found one.
    pub(super) last_synced: Option<Position>,
    pub(super) voters: u64,
    /// False for a state that was stored at a low feature level: histories are compared before any leader raises the level.
    pub(super) keeps_former_starts: bool,
    pub(super) next_node_id: NodeId,
    /// The members, and the members that were removed last.
    pub(super) nodes: Vec<NodeHistory>,
    /// Of the applied entries, which need not be synced.
    pub(crate) term_bounds: TermBounds,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct NodeHistory {
    pub(super) id: NodeId,
    pub(super) name: NodeName,
    /// `None` after its removal.
    pub(super) address: Option<String>,
    /// Its last starts, oldest first.
    pub(super) starts: Vec<u64>,
}

/// Whether a history has a start of a node.
#[derive(PartialEq, Eq)]
pub(super) enum StartRecord {
    Present,
    Absent,
    /// The start is older than all starts that are kept.
    Forgotten,
}

impl HistorySummary {
    /// Without `last_synced`, which only a peer needs.
    pub(crate) fn of(replica: &Replica) -> Self {
        let view = replica.store.view();
        let system = view.system();
        let members =
            system.members.iter().map(|(id, member)| (*id, &member.name, Some(member.address.clone())));
        let removed = system.removed.iter().map(|(id, removed)| (*id, &removed.name, None));
        let nodes = members.chain(removed).map(|(id, name, address)| NodeHistory {
            id,
            name: name.clone(),
            address,
            starts: system.starts_of(id),
        });

        Self {
            cluster_id: system.cluster.as_ref().map(|cluster| cluster.id),
            applied: view.applied().unwrap_or_default(),
            last_synced: None,
            voters: tabularaft_engine::raft::voters_of(&view).len() as u64,
            keeps_former_starts: system.keeps_former_starts(),
            next_node_id: system.next_node_id,
            nodes: nodes.collect(),
            term_bounds: TermBounds::of(&replica.log, view.applied_index().0),
        }
    }

    pub(crate) async fn for_peer(replica: &Replica) -> Self {
        let summary = Self::of(replica);
        let remembered = *replica.last_synced.lock();
        if remembered.is_some() {
            return Self { last_synced: remembered, ..summary };
        }

        let log = replica.log.clone();
        let applied = summary.applied.index;

        let last_synced = runtime::blocking(move || last_synced(&log, applied)).await;
        Self { last_synced: last_synced.ok().flatten(), ..summary }
    }

    pub(super) fn node(&self, id: NodeId) -> Option<&NodeHistory> {
        self.nodes.iter().find(|node| node.id == id)
    }

    /// Whether the other history has an entry that this history lacks. `log` is the log of this history.
    pub(super) fn lacks_part_of(&self, other: &Self, log: &RaftLog) -> bool {
        let lacks_entry = other.last_synced.is_some_and(|synced| {
            synced.index > self.applied.index
                || synced.term > self.applied.term
                || log.position_at(synced.index).is_some_and(|own| own != synced)
        });

        lacks_entry || self.lacks_member_change_of(other)
    }

    /// Whether this history has applied a synced entry that is not in the replica's log. Each such entry of a sole voter's own
    /// history is in its log, so that voter needs no quorum for the comparison.
    pub(super) fn has_synced_entry_beyond(&self, replica: &Replica) -> bool {
        self.last_synced.is_some_and(|synced| {
            Some(synced) > replica.last_position()
                || replica.log.position_at(synced.index).is_some_and(|own| own != synced)
        })
    }

    /// Whether a rejoin would replace the replica's history by this history of old files. `has_old_files`: a peer has
    /// said that of the replica.
    pub(crate) fn is_older_than_that_of(&self, replica: &Replica, has_old_files: bool) -> bool {
        let own = Self::of(replica);
        self.lacks_member_change_of(&own) && (self.voters < own.voters || !has_old_files)
    }

    pub(crate) fn lacks_member_change_of(&self, other: &Self) -> bool {
        other.next_node_id > self.next_node_id
            || other
                .nodes
                .iter()
                .any(|theirs| self.node(theirs.id).is_some_and(|own| own.lacks_part_of(theirs)))
    }
}

impl NodeHistory {
    pub(super) fn record_of(&self, start: u64) -> StartRecord {
        if self.starts.first().is_some_and(|oldest| self.count_of(start) < self.count_of(*oldest)) {
            StartRecord::Forgotten
        } else if self.starts.contains(&start) {
            StartRecord::Present
        } else {
            StartRecord::Absent
        }
    }

    pub(super) fn lacks_a_start_of(&self, other: &Self) -> bool {
        other.starts.iter().any(|start| self.record_of(*start) == StartRecord::Absent)
    }

    fn lacks_part_of(&self, other: &Self) -> bool {
        let lacks_removal = self.address.is_some() && other.address.is_none();
        self.name != other.name || lacks_removal || self.lacks_a_start_of(other)
    }

    fn count_of(&self, start: u64) -> u64 {
        Incarnation { node: self.id, start }.starts()
    }
}

/// Blocks.
fn last_synced(log: &RaftLog, applied: u64) -> Option<Position> {
    let first = log.bounds().purged.map_or(0, |purged| purged.index + 1);
    let mut bytes_left = SEARCH_BYTES_MAX;
    for index in (first..=applied).rev().take(SEARCH_ENTRIES_MAX) {
        let entry = log.read(index..index + 1, usize::MAX).ok()?.pop()?;
        if batch_needs_sync(&entry.payload) {
            return Some(entry.position);
        }
        bytes_left = bytes_left.checked_sub(entry.payload.len())?;
    }
    None
}
