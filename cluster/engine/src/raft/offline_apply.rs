//! Applies the log without Raft, for a node that must not participate in it (yet): the node serves local reads of
//! the data that it has, and knows its peers.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::Range;

use bytes::Bytes;
use litemap::LiteMap;
use openraft::EntryPayload;
use tabularaft_schema::__private::LeanCollect;
use tabularaft_schema::{NodeId, TableId, TableName};
use tabularaft_store::log::RaftLog;
use tabularaft_store::{Batch, Effect, LogIndex, Position, Store};

use super::codec;
use super::state_machine::{applied_state, apply_entry};
use super::types::{Peer, position};
use crate::base::logging;
use crate::voters::Voters;

/// How much of the log is read and applied at once.
const READ_BYTES_MAX: usize = 4 * 1024 * 1024;

/// What a node knows about its cluster from its own disk.
#[derive(Debug, Default)]
pub struct StoredVoters {
    /// The voters of every membership that may be in force, with the addresses they were admitted with.
    pub voters: BTreeMap<NodeId, String>,
    /// The voters of the newest membership in the log: two sets in a joint configuration.
    pub newest: Vec<BTreeMap<NodeId, String>>,
    /// The learners of that membership.
    pub learners: Vec<NodeId>,
}

/// Applies the entries that are known to be committed. Blocks.
pub fn replay(store: &Store, log: &RaftLog) -> io::Result<StoredVoters> {
    let (applied, membership) = applied_state(&store.view())?;
    let mut remembered = StoredVoters::default();
    remembered.note(membership.membership());
    let applied = applied.as_ref().map(position);
    let (first, last) = (log.bounds().purged.map_or(0, |purged| purged.index + 1), log.bounds().last);
    let mut next = applied.map_or(first, |applied| applied.index + 1);
    let end = last.map_or(0, |last| last.index + 1);
    while next < end {
        let read = log.read(next..end, READ_BYTES_MAX).map_err(io::Error::other)?;
        let Some(read_last) = read.last() else { break };
        next = read_last.position.index + 1;
        let mut writer = store.writer();
        for entry in read {
            let committed = log.committed().is_some_and(|committed| entry.position <= committed);
            let entry = codec::from_log(entry)?;
            if let EntryPayload::Membership(membership) = &entry.payload {
                // Raft uses a membership as soon as it is in the log.
                remembered.note(membership);
            }
            if committed {
                apply_entry(&mut writer, entry).map_err(io::Error::other)?;
            }
            if writer.should_pause() {
                // A checkpoint takes only what is published, and needs the writer's lock.
                writer.publish();
                drop(writer);
                store.checkpoint_now(true).map_err(io::Error::other)?;
                writer = store.writer();
            }
        }
        writer.publish();
    }
    Ok(remembered)
}

impl StoredVoters {
    fn note(&mut self, membership: &openraft::Membership<NodeId, Peer>) {
        self.newest = voter_sets(membership);
        self.learners = membership.non_write_voter_ids().collect();
        self.voters.extend(self.newest.iter().flatten().map(|(id, address)| (*id, address.clone())));
    }
}

impl Voters {
    /// The voters of the membership that a view has applied.
    pub fn applied_in(view: &tabularaft_store::View) -> Self {
        let state = applied_state(view)
            .inspect_err(|error| logging::error!(%error, "the stored membership cannot be read"));
        state.map(|(_, stored)| Self::of_membership(stored.membership())).unwrap_or_default()
    }

    pub(super) fn of_membership(membership: &openraft::Membership<NodeId, Peer>) -> Self {
        Self::of_sets(membership.get_joint_config().clone())
    }
}

/// The voters of a membership, with the addresses they were admitted with: two sets in a joint configuration.
pub(super) fn voter_sets(membership: &openraft::Membership<NodeId, Peer>) -> Vec<BTreeMap<NodeId, String>> {
    let address = |id: &NodeId| membership.get_node(id).map(|peer| peer.address.clone()).unwrap_or_default();
    let set = |ids: &BTreeSet<NodeId>| ids.iter().map(|id| (*id, address(id))).lean_collect();
    membership.get_joint_config().iter().map(set).collect()
}

/// The voters of the membership that a view has applied, with the addresses they were admitted with. Of a joint configuration
/// this is the union, so count votes with [`Voters::applied_in`].
pub fn voters_of(view: &tabularaft_store::View) -> BTreeMap<NodeId, String> {
    let state = applied_state(view)
        .inspect_err(|error| logging::error!(%error, "the stored membership cannot be read"));
    state.iter().flat_map(|(_, stored)| voter_sets(stored.membership())).flatten().lean_collect()
}

/// The entries of `range` that the log has, up to about `bytes_max`. Each comes with its batch, if it carries one.
pub(crate) fn read_batches(
    log: &RaftLog,
    range: Range<u64>,
    bytes_max: usize,
) -> io::Result<Vec<(Position, Option<Bytes>)>> {
    let mut batches = Vec::new();
    for entry in log.read(range, bytes_max).map_err(io::Error::other)? {
        let at = entry.position;
        match codec::from_log(entry)?.payload {
            EntryPayload::Normal(payload) => batches.push((at, Some(payload.0))),
            EntryPayload::Blank | EntryPayload::Membership(_) => batches.push((at, None)),
        }
    }
    Ok(batches)
}

/// Visits the effects of the entries of `range`, in their order. Returns whether the log had entries up to its end. Blocks.
fn visit_effects(
    log: &RaftLog,
    mut range: Range<u64>,
    mut visit: impl FnMut(LogIndex, Effect),
) -> io::Result<bool> {
    while !range.is_empty() {
        let read = read_batches(log, range.clone(), READ_BYTES_MAX)?;
        let Some((last, _)) = read.last() else { return Ok(false) };
        range.start = last.index + 1;
        for (position, payload) in read {
            let Some(payload) = payload else { continue };
            for effect in Batch::decode(&payload).map_err(io::Error::other)?.effects {
                visit(position.log_index(), effect);
            }
        }
    }
    Ok(true)
}

/// The tables whose definitions these entries change, by the names of that time, in the order of the log. Blocks.
pub fn redefined_tables(log: &RaftLog, range: Range<u64>) -> io::Result<Vec<TableName>> {
    let mut tables = Vec::new();
    visit_effects(log, range, |_, effect| match effect {
        Effect::Schema(change) => tables.extend(change.tables().into_iter().flatten().cloned()),
        Effect::Layout(change) => tables.push(change.table().clone()),
        _ => {}
    })?;
    Ok(tables)
}

/// Shows the effects of the entries that the store has not applied. Blocks.
pub fn visit_unapplied(store: &Store, log: &RaftLog, mut visit: impl FnMut(Effect)) -> io::Result<()> {
    let first = store.view().applied().map_or(0, |applied| applied.index + 1);
    let end = log.bounds().last.map_or(0, |last| last.index + 1);
    visit_effects(log, first..end, |_, effect| visit(effect)).map(drop)
}

/// For each table, the first index from which on this log shows no change of its records up to the given index.
pub(crate) fn last_changes(
    log: &RaftLog,
    upto: &LiteMap<TableId, LogIndex>,
) -> io::Result<LiteMap<TableId, LogIndex>> {
    let end = upto.values().max().map_or(0, |last| last.0 + 1);
    let purged = || log.bounds().purged.map(Position::log_index).unwrap_or_default();
    let mut changed = LiteMap::new_vec();
    let is_complete = visit_effects(log, purged().0 + 1..end, |at, effect| {
        if let Some(table) = effect.table().filter(|table| upto.get(table) >= Some(&at)) {
            changed.insert(table, at);
        }
    })?;
    if !is_complete {
        return Ok(upto.clone());
    }

    // Asked again at the end: entries that were purged meanwhile may not have been read.
    let unknown_upto = purged();
    let since = |table| changed.get(table).copied().unwrap_or_default().max(unknown_upto);
    Ok(upto.iter().map(|(table, upto)| (*table, since(table).min(*upto))).collect())
}
