//! Progress of copy loading and of record rewriting, for callers that wait.

use std::collections::{BTreeSet, HashMap};
use std::sync::OnceLock;

use litemap::LiteMap;
use parking_lot::Mutex;
use tabularaft_schema::{NodeName, TableId, TableName};
use tabularaft_store::LogIndex;

use super::awaited_holder::AwaitedHolder;
use crate::base::progress::Progress;

/// Copies that are being loaded, and the source that the operator prefers.
#[derive(Default)]
pub struct Loading {
    tables: Mutex<HashMap<TableId, Entry>>,
    pub(super) obstacles: Mutex<LiteMap<TableId, Obstacle>>,
    /// The `hold_only` list with which this node has started, if it has one.
    pub hold_only: OnceLock<BTreeSet<TableName>>,
    /// What this node had applied when it first found itself ready.
    pub ready_at: OnceLock<LogIndex>,
    attempts: Mutex<HashMap<TableId, CopyAttempts>>,
    /// One task loads all copies, from one view at a time.
    log_hold: Mutex<Option<LogHold>>,
}

/// The part of this node's log that the copies under way may need to catch up.
#[derive(Clone, Copy)]
pub(super) struct LogHold {
    pub(super) after: LogIndex,
    /// The size of those copies.
    pub(super) copy_bytes: u64,
}

/// Releases the log when the copies end, however they end.
pub(super) struct HeldLog<'a>(&'a Loading);

impl Drop for HeldLog<'_> {
    fn drop(&mut self) {
        *self.0.log_hold.lock() = None;
    }
}

/// What the last attempt to load a table has found.
pub(super) struct Obstacle {
    pub(super) cause: ObstacleCause,
    /// The members that hold the table on disk, and do not answer.
    pub(super) absent: Vec<NodeName>,
}

pub(super) enum ObstacleCause {
    Holder(AwaitedHolder<NodeName>),
    /// The copy would fill this node's volume.
    NoRoom(String),
}

/// How this node's attempts to copy a table have gone.
#[derive(Clone, Default)]
pub(super) struct CopyAttempts {
    /// The source of the last attempt, and the log index of its view.
    pub(super) source: Option<(NodeName, LogIndex)>,
    /// How many have failed although the source answered.
    pub(super) failures: u64,
    pub(super) last_failure: Option<String>,
}

#[derive(Default)]
struct Entry {
    progress: Option<Progress>,
    preferred: Option<NodeName>,
}

impl Loading {
    pub(super) fn hold_log(&self, hold: LogHold) -> HeldLog<'_> {
        *self.log_hold.lock() = Some(hold);
        HeldLog(self)
    }

    pub(super) fn release_log_upto(&self, index: LogIndex) {
        if let Some(hold) = &mut *self.log_hold.lock() {
            hold.after = index;
        }
    }

    pub(super) fn log_hold(&self) -> Option<LogHold> {
        *self.log_hold.lock()
    }

    pub(super) fn set_progress(&self, table: TableId, progress: Progress) {
        self.tables.lock().entry(table).or_default().progress = Some(progress);
    }

    pub(super) fn note_source(&self, table: TableId, source: &NodeName, at: LogIndex) {
        self.attempts.lock().entry(table).or_default().source = Some((source.clone(), at));
    }

    pub(super) fn note_failure(&self, table: TableId, why: String) {
        let mut all = self.attempts.lock();
        let attempts = all.entry(table).or_default();
        attempts.failures += 1;
        attempts.last_failure = Some(why);
    }

    pub(super) fn attempts(&self, table: TableId) -> CopyAttempts {
        self.attempts.lock().get(&table).cloned().unwrap_or_default()
    }

    pub(super) fn ended(&self, table: TableId) {
        self.tables.lock().remove(&table);
    }

    pub fn progress(&self, table: TableId) -> Option<Progress> {
        self.tables.lock().get(&table).and_then(|entry| entry.progress)
    }

    pub fn prefer(&self, table: TableId, from: NodeName) {
        self.tables.lock().entry(table).or_default().preferred = Some(from);
    }

    pub(super) fn preferred(&self, table: TableId) -> Option<NodeName> {
        self.tables.lock().get(&table).and_then(|entry| entry.preferred.clone())
    }
}

/// Progress of the rewriting of tables, for callers that wait for its end on the leader.
#[derive(Default)]
pub struct Rewriting {
    done: Mutex<LiteMap<TableId, u64>>,
}

impl Rewriting {
    /// How many records of the table have been rewritten by this node.
    pub fn done(&self, table: TableId) -> Option<u64> {
        self.done.lock().get(&table).copied()
    }

    pub(super) fn add(&self, table: TableId, records: u64) {
        *self.done.lock().entry(table).or_default() += records;
    }

    pub(super) fn forget(&self, table: TableId) {
        self.done.lock().remove(&table);
    }
}
