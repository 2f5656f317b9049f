//! Purges the log entries that the checkpoint on disk covers. It keeps some for followers that were away briefly, and
//! those that a node needs after it has copied all tables. A volume that is short of space keeps none.

use std::sync::Arc;

use tabularaft_store::Position;
use tabularaft_store::log::RaftLog;

use super::Replica;
use super::reconcile::{Next, Reconcile};
use crate::base::runtime;
use crate::engine::raft::RaftHandle;

#[derive(Default)]
pub(crate) struct LogPurge {
    /// The log index of the oldest copy that is being made from this node, or after which a follower still catches up.
    copied_at: Option<u64>,
    /// The end of the log when the replica started.
    started_with: Option<Position>,
}

impl Reconcile for LogPurge {
    const PAUSE_MS: u64 = 500;

    async fn reconcile(&mut self, replica: &Arc<Replica>) -> Next {
        let Some(raft) = replica.raft() else { return Next::OnChange };
        let is_short = is_short_of_space(replica);
        if is_short {
            // A failure is reported by the task that watches the disk.
            let _ = replica.store.checkpoint_now(false);
        }
        self.started_with = self.started_with.or(replica.log.bounds().last);
        // Until a new entry commits, the quorum may depend on a voter that needs the log and can take no snapshot.
        if !is_short && replica.store.view().applied() <= self.started_with {
            return Next::OnChange;
        }
        let keep_bytes = if is_short { 0 } else { replica.config.log_keep_bytes };
        let checkpointed = replica.store.checkpointed();
        let upto =
            checkpointed.and_then(|checkpointed| purgeable(&replica.log, checkpointed.index, keep_bytes));
        let needed = self.needed_after(replica, raft, upto).filter(|_| !is_short);
        let Some(upto) = upto else { return Next::OnChange };
        let upto = needed.map_or(upto, |needed| needed.min(upto));
        if replica.log.bounds().purged.is_none_or(|purged| purged.index < upto)
            && let Err(error) = raft.purge_behind(upto).await
        {
            tracing::debug!(%error, "the log was not purged");
        }
        Next::Soon
    }
}

impl LogPurge {
    /// The index after which a node that copies all tables needs the log. Without it the node would copy them again.
    fn needed_after(&mut self, replica: &Replica, raft: &RaftHandle, upto: Option<u64>) -> Option<u64> {
        let purged = replica.log.bounds().purged.map_or(0, |purged| purged.index);
        let copying = replica.sources.oldest().map(|at| at.0);
        let catching_up = self.copied_at.and_then(|at| Some(slowest_follower(replica, raft)?.max(at)));
        let catching_up = catching_up.filter(|at| upto.is_none_or(|upto| *at < upto));
        self.copied_at = copying.into_iter().chain(catching_up).filter(|at| *at >= purged).min();
        let needed = self.copied_at.filter(|at| upto.is_some_and(|upto| *at < upto))?;
        // Beyond the size of the tables another copy costs less than the log.
        let table_bytes: u64 = replica.store.view().tables().map(|copy| copy.bytes()).sum();
        let bytes_max = table_bytes.saturating_add(replica.config.log_keep_bytes.saturating_mul(2));
        if replica.log.size_bytes() <= bytes_max {
            return Some(needed);
        }
        tracing::warn!(
            bytes_max,
            "the log is purged behind a node that copies from this one; raise log_keep_bytes"
        );
        self.copied_at = None;
        None
    }
}

/// The lowest index that a follower has acknowledged, of those that answer this leader.
fn slowest_follower(replica: &Replica, raft: &RaftHandle) -> Option<u64> {
    let (now, timeout) = (runtime::now(), runtime::ms(replica.config.election_ms));
    let contacts = raft.last_contacts().into_iter();
    let answering =
        contacts.filter(|(_, at)| at.is_some_and(|at| now.saturating_duration_since(at) < timeout));
    answering.map(|(node, _)| raft.acknowledged_by(node).map_or(0, |at| at.index)).min()
}

/// Whether the volume could fill up before the next purge. The store itself sees to it that its checkpoints fit.
fn is_short_of_space(replica: &Replica) -> bool {
    let (bytes, margin) = (replica.log.size_bytes(), 2 * replica.config.segment_bytes());
    // Measured in any case: the store paces its checkpoints by the last measurement.
    replica.store.free_bytes().is_some_and(|free| bytes > margin && free < 2 * (bytes + margin))
}

/// The index up to which the log may be purged: at most that of the checkpoint, and so that about `keep_bytes`
/// remain. Entries are assumed to be of equal size, which only affects how much is kept.
fn purgeable(log: &RaftLog, checkpointed: u64, keep_bytes: u64) -> Option<u64> {
    let bounds = log.bounds();
    let first = bounds.purged.map_or(0, |purged| purged.index + 1);
    let last = bounds.last?.index;
    let (entries, bytes) = (last.saturating_sub(first) + 1, log.size_bytes());
    if bytes <= keep_bytes.saturating_mul(2) {
        return None;
    }
    let keep = entries.saturating_mul(keep_bytes) / bytes.max(1);
    let upto = checkpointed.min(last.saturating_sub(keep));
    (upto > first).then_some(upto)
}
