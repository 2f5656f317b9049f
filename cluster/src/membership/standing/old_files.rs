//! Decides what becomes of the files that a join replaces. Old files may have the only copy of acknowledged writes.
//!
//! | the files | their fate |
//! |---|---|
//! | are of the cluster's history, as far as anybody knows | deleted |
//! | are old files of a voter, which may have been part of a majority on old files | kept |
//! | are old files, and an operator has ordered the join | kept |
//! | differ, and may hold a write to a table on disk or to the schema that the cluster lacks | kept |
//! | differ only in writes to ram tables, or only lag | discarded |
//!
//! Tables with local content are not among those files, because they stay in place.

use std::ops::Range;
use std::sync::Arc;

use tabularaft_engine::base::runtime;
use tabularaft_engine::error::StartError;
use tabularaft_engine::replica::Replica;
use tabularaft_schema::{Schema, Table};
use tabularaft_store::log::RaftLog;
use tabularaft_store::{Batch, Effect, Retired, batch_needs_sync};

use super::ending::Ending;
use super::history::other_leader::sole_voter;
use super::history::summary::HistorySummary;
use super::history::term_bounds::TermBounds;
use super::node_standing::{FileState, NodeStanding};
use crate::node::reason::Reason;
use crate::node::shared::NodeShared;
use crate::node::storage::NodeStorage;

const READ_BYTES_MAX: usize = 4 << 20;

/// In the order of caution.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum FilesFate {
    Deleted,
    /// Into a folder that expires, and that gives way when room is short.
    Discarded,
    /// Into a folder that only an operator deletes.
    Kept,
}

/// To be asked before the replica stops. `cluster` is the history of the member through which the node rejoins, if that member
/// has told it.
pub(crate) async fn fate(node: &NodeShared, reason: Reason, cluster: Option<&HistorySummary>) -> FilesFate {
    let standing = NodeStanding::of(node);
    // A node that had lost its data has only the records that it has taken since, which the join refuses or exports.
    let are_old = standing.has_old_files() && !standing.ending.as_ref().is_some_and(Ending::is_for_lost_data);
    let is_plain_rejoin = reason == Reason::Rejoin && !standing.is_stopped_for_old_files();
    let Some(replica) = node.replica().filter(|_| is_plain_rejoin) else {
        return if are_old { FilesFate::Kept } else { FilesFate::Deleted };
    };
    if sole_voter(node).is_some() || (are_old && replica.electorate().has(replica.node())) {
        return FilesFate::Kept;
    }

    if !are_old && !has_diverged(&standing, &replica, cluster) {
        return FilesFate::Deleted;
    }
    match cluster {
        Some(cluster) if has_every_disk_write(cluster, &replica).await => FilesFate::Discarded,
        _ => FilesFate::Kept,
    }
}

/// As [`NodeStorage::discard`], but only an operator deletes the files.
pub(crate) fn keep(storage: &NodeStorage, retired: Option<&Retired>) -> Result<(), StartError> {
    let Some((dir, retired)) = storage.dir().zip(retired) else { return Ok(()) };

    dir.keep_old_files(retired, runtime::unix_ms())?;
    storage.sweep_discarded();
    Ok(())
}

/// Whether the node has applied entries that the cluster lacks. A restart forgets that a leader has shown that.
pub(crate) fn has_diverged(
    standing: &NodeStanding,
    replica: &Replica,
    cluster: Option<&HistorySummary>,
) -> bool {
    let applied = replica.store.view().applied();
    standing.files == FileState::Contradicted
        || cluster.zip(applied).is_some_and(|(cluster, applied)| cluster.term_bounds.contradicts(applied))
}

/// Whether the cluster is sure to have each of the replica's writes to a table on disk, and each change of its schema.
async fn has_every_disk_write(cluster: &HistorySummary, replica: &Replica) -> bool {
    // Voters on old files lack such changes, and use terms again, so equal positions would prove nothing.
    if cluster.lacks_member_change_of(&HistorySummary::of(replica)) || may_have_only_disk_copy(replica) {
        return false;
    }

    let Some(last) = replica.last_position() else { return false };
    let Some(common) = cluster.term_bounds.last_common_index(&TermBounds::of(&replica.log, last.index))
    else {
        return false;
    };

    // What the log says of its commit may be outdated, until this start has followed a leader.
    let committed = replica.log.committed().filter(|_| replica.own_status().is_some());
    let lost = LostEntries {
        log: replica.log.clone(),
        indexes: common + 1..last.index + 1,
        committed: committed.map_or(last.index, |committed| committed.index),
    };
    let schema = Arc::clone(replica.store.view().schema());
    runtime::blocking(move || lost.spare_disks(&schema)).await.unwrap_or(false)
}

/// The voters take no copy from a node whose history differs. So they may have replaced such a table, or restarted it empty.
fn may_have_only_disk_copy(replica: &Replica) -> bool {
    let view = replica.store.view();
    let electorate = replica.electorate();
    let voters = view.system().members.iter().filter(|(id, _)| {
        **id != replica.node() && electorate.has(**id) && replica.member_disks.has_disk(**id) != Some(false)
    });
    let is_on_a_voters_disk = |table: &Table| {
        voters.clone().any(|(_, voter)| table.mode_on(&voter.name).is_some_and(|mode| mode.is_on_disk()))
    };

    let on_own_disk =
        view.tables().filter(|copy| copy.mode().is_on_disk() && !copy.def().options.local_content);
    on_own_disk
        .filter_map(|copy| view.schema().table_by_id(copy.id()))
        .any(|table| !is_on_a_voters_disk(table))
}

/// The end of a log, which the cluster may lack.
struct LostEntries {
    log: RaftLog,
    indexes: Range<u64>,
    committed: u64,
}

impl LostEntries {
    /// Whether all of them could be read, and none changes a table on disk or the schema. Blocks.
    fn spare_disks(mut self, schema: &Schema) -> bool {
        while !self.indexes.is_empty() {
            let entries = self.log.read(self.indexes.clone(), READ_BYTES_MAX).unwrap_or_default();
            if entries.first().is_none_or(|first| first.position.index != self.indexes.start) {
                return false;
            }

            for entry in entries {
                // A power loss has interrupted the sync of this entry. So no caller was told of the entry, or of a later entry.
                if entry.position.index > self.committed && batch_needs_sync(&entry.payload) {
                    return true;
                }

                let Ok(batch) = Batch::decode(&entry.payload) else { return false };
                if batch.effects.iter().any(|effect| may_change_disk(effect, schema)) {
                    return false;
                }
                self.indexes.start += 1;
            }
        }
        true
    }
}

/// The entry's own mark does not tell: a write with the durability `written` needs no sync.
fn may_change_disk(effect: &Effect, schema: &Schema) -> bool {
    let Some(table) = effect.table() else {
        return !matches!(effect, Effect::Barrier { .. } | Effect::Clock { .. });
    };
    schema.table_by_id(table).is_none_or(|table| has_disk_copy(table))
}

/// Whether any member is meant to have the table on disk.
pub(crate) fn has_disk_copy(table: &Table) -> bool {
    table.def.copy.is_on_disk() || table.copies.values().flatten().any(|mode| mode.is_on_disk())
}
