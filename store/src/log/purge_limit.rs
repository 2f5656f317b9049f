//! The order between the log and the checkpoint: `purged <= checkpoint <= synced end of the log`.

use std::panic::{RefUnwindSafe, UnwindSafe};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use super::raft_log::{Owner, RaftLog};
use crate::entry::position::Position;

/// Set by the store with each checkpoint, and asserted by the log at each purge: `purged <= checkpoint`. Clones share it.
/// There is no limit until the first checkpoint is set.
#[derive(Debug, Clone)]
pub struct PurgeLimit {
    first_kept: Arc<AtomicU64>,
    log: Weak<Owner>,
}

// A panic of the log's writer fails the log, so none leaves it half changed.
impl UnwindSafe for PurgeLimit {}
impl RefUnwindSafe for PurgeLimit {}

impl Default for PurgeLimit {
    fn default() -> Self {
        Self { first_kept: Arc::new(AtomicU64::new(u64::MAX)), log: Weak::new() }
    }
}

impl PurgeLimit {
    pub(super) fn of(&self, log: &Arc<Owner>) -> Self {
        Self { first_kept: Arc::clone(&self.first_kept), log: Arc::downgrade(log) }
    }

    /// Called before a checkpoint is written. Raft discards a log that a power loss has left shorter than the
    /// checkpoint, and a follower that lacks one entry would then have to copy all tables.
    pub(crate) fn sync_log(&self) {
        if let Some(owner) = self.log.upgrade() {
            RaftLog { owner }.wait_until_synced();
        }
    }

    /// The position of the checkpoint; `None`: it is empty, so nothing may be purged.
    pub(crate) fn set(&self, checkpointed: Option<Position>) {
        let first_kept = checkpointed.map_or(0, |position| position.index.saturating_add(1));
        self.first_kept.store(first_kept, Ordering::Release);
    }

    pub(super) fn assert_allows(&self, upto: Position) {
        let first_kept = self.first_kept.load(Ordering::Acquire);
        assert!(upto.index < first_kept, "purging up to {upto}, the checkpoint lacks index {first_kept}");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log::{LogOptions, RaftLog};

    #[test]
    fn what_the_checkpoint_has_may_be_purged() {
        let log = RaftLog::in_memory(LogOptions::default());
        log.purge(Position::new(1, 3), Box::new(|_| {})).unwrap();
        log.purge_limit().set(Some(Position::new(1, 5)));
        log.purge(Position::new(1, 5), Box::new(|_| {})).unwrap();
    }

    #[test]
    #[should_panic(expected = "the checkpoint lacks index 6")]
    fn purging_more_than_the_checkpoint_has_is_a_bug() {
        let log = RaftLog::in_memory(LogOptions::default());
        log.purge_limit().set(Some(Position::new(1, 5)));
        let _ = log.purge(Position::new(1, 6), Box::new(|_| {}));
    }
}
