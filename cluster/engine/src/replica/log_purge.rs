//! Purges the log entries that the checkpoint on disk covers. It keeps some for followers that were away briefly, and
//! those that copies of tables need to catch up. A volume that is short of space keeps none.

use std::sync::{Arc, Weak};

use tabularaft_store::Position;
use tabularaft_store::log::RaftLog;

use super::Replica;
use super::log_retention::LogRetention;
use super::reconcile::{Next, Reconcile};
use crate::base::logging;

pub(crate) struct LogPurge {
    retention: LogRetention,
    /// The end of the log when the replica started, or `None` if the log was empty.
    started_with: Option<Position>,
}

impl LogPurge {
    pub(crate) fn new(replica: &Weak<Replica>) -> Self {
        let started_with = replica.upgrade().and_then(|replica| replica.log.bounds().last);
        Self { retention: LogRetention::default(), started_with }
    }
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
        // Until a new entry commits, the quorum may depend on a voter that needs the log and can take no snapshot.
        if !is_short && replica.store.view().applied() <= self.started_with {
            return Next::OnChange;
        }
        let keep_bytes = if is_short { 0 } else { replica.working_space().log_keep_bytes };
        let checkpointed = replica.store.checkpointed();
        let upto =
            checkpointed.and_then(|checkpointed| purgeable(&replica.log, checkpointed.index, keep_bytes));
        let needed = if is_short { None } else { self.retention.needed_after(replica, raft, upto).await };
        let Some(upto) = upto else { return Next::OnChange };
        let upto = needed.map_or(upto, |needed| needed.min(upto));
        if replica.log.bounds().purged.is_none_or(|purged| purged.index < upto)
            && let Err(error) = raft.purge_behind(upto).await
        {
            logging::debug!(%error, "the log was not purged");
        }
        Next::Soon
    }
}

/// Whether the volume could fill up before the next purge. The store itself sees to it that its checkpoints fit.
fn is_short_of_space(replica: &Replica) -> bool {
    let (bytes, margin) = (replica.log.size_bytes(), 2 * replica.working_space().segment_bytes);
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
