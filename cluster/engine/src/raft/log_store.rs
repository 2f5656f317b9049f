//! openraft's log storage, on the store's Raft log.

use std::fmt::Debug;
use std::io;
use std::ops::{Bound, RangeBounds};
use std::sync::Arc;

use futures::Stream;
use openraft::storage::{IOFlushed, LogState, RaftLogStorage};
use openraft::{OptionalSend, RaftLogReader};
use tabularaft_store::log::{Durability, LogError, RaftLog};
use tokio::sync::oneshot;

use super::disk_times::DiskTimes;
use super::types::{Entry, LogId, TypeConfig, Vote, log_id, position};
use super::{codec, deferred_payloads, wire};
use crate::base::counters::Counters;
use crate::base::executor::Executor;
use crate::base::runtime::Boxed;
use crate::base::simulation::{self, Mutation};
use crate::base::{handover, runtime};

/// What one read for replication returns at most; a follower that is far behind needs several.
const READ_BYTES_MAX: usize = 4 * 1024 * 1024;
/// The same for a read that does not continue the one before. A leader finds the end of a lagging follower's log by a
/// binary search, whose probes carry entries that the follower has already, or cannot append.
const PROBE_BYTES_MAX: usize = 8 * 1024;

/// The adapter: a handle on the log, shared with every replication task.
#[derive(Clone)]
pub(crate) struct LogStore {
    log: RaftLog,
    /// Where the last read for replication has ended. Each follower has its own reader.
    read_until: u64,
    counters: Arc<Counters>,
    pub(super) times: Arc<DiskTimes>,
    /// Has the node's clock, for callbacks on the log's thread.
    pub(super) executor: Executor,
}

impl LogStore {
    pub(crate) fn new(log: RaftLog, counters: Arc<Counters>) -> Self {
        Self { log, read_until: 0, counters, times: Arc::default(), executor: Executor::default() }
    }

    /// Returns what to call when the sync that begins now has ended.
    fn time_sync(&self) -> impl FnOnce() + use<> {
        let Self { counters, times, executor, .. } = self.clone();
        let began = runtime::now();
        move || {
            let took = executor.enter(runtime::now).saturating_duration_since(began);
            counters.sync_times.note(took);
            times.note_sync(took);
        }
    }

    fn range(&self, range: impl RangeBounds<u64>) -> std::ops::Range<u64> {
        let first = self.log.bounds().purged.map_or(0, |purged| purged.index + 1);
        let end = self.log.bounds().last.map_or(first, |last| last.index + 1);
        let start = match range.start_bound() {
            Bound::Included(&start) => start,
            Bound::Excluded(&start) => start + 1,
            Bound::Unbounded => first,
        };
        let stop = match range.end_bound() {
            Bound::Included(&stop) => stop + 1,
            Bound::Excluded(&stop) => stop,
            Bound::Unbounded => end,
        };
        start.max(first)..stop.min(end)
    }

    fn read(&self, range: std::ops::Range<u64>, bytes_max: usize) -> io::Result<Vec<Entry>> {
        if range.is_empty() {
            return Ok(Vec::new());
        }
        self.log.read(range, bytes_max).map_err(io::Error::other)?.into_iter().map(codec::from_log).collect()
    }
}

/// Waits for a write of the log; an I/O error is fatal to this node's Raft, as openraft demands.
async fn written(
    start: impl FnOnce(tabularaft_store::log::OnDone) -> Result<(), LogError>,
) -> io::Result<()> {
    let (done, wait) = oneshot::channel();
    start(Box::new(move |result| {
        let _ = done.send(result);
    }))
    .map_err(io::Error::other)?;
    wait.await.map_err(|_| io::Error::other("the log writer stopped"))?.map_err(io::Error::other)
}

/// Makes this node vote only in later terms: it may have voted in terms up to `term`, and lost the record of that.
/// Raft must not be running.
pub fn vote_only_after(log: &RaftLog, node: u64, term: u64) -> Boxed<'_, io::Result<()>> {
    runtime::boxed(async move {
        if saved_vote(log)?.is_some_and(|vote| vote.leader_id.term >= term) {
            return Ok(());
        }
        let vote = codec::encode_vote(Vote::new(term, node))?;
        written(|done| log.save_vote(vote, done)).await
    })
}

/// Waits for [`RaftLog::sync`].
pub fn sync_log(log: &RaftLog) -> Boxed<'_, io::Result<()>> {
    runtime::boxed(async move { written(|done| log.sync(done)).await })
}

/// Waits for [`RaftLog::truncate_after`]. Raft must not be running.
pub(crate) fn truncate_log(log: &RaftLog, last: u64) -> Boxed<'_, io::Result<()>> {
    runtime::boxed(async move { written(|done| log.truncate_after(Some(last), done)).await })
}

/// Waits for [`RaftLog::sync_every_entry`].
pub fn sync_every_entry(log: &RaftLog) -> Boxed<'_, io::Result<()>> {
    runtime::boxed(async move { written(|done| log.sync_every_entry(done)).await })
}

pub(super) fn saved_vote(log: &RaftLog) -> io::Result<Option<Vote>> {
    log.vote().map(|bytes| codec::decode::<wire::Vote>(&bytes).map(Vote::from)).transpose()
}

impl RaftLogReader<TypeConfig> for LogStore {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> Result<Vec<Entry>, io::Error> {
        self.read(self.range(range), usize::MAX)
    }

    /// Only the state machine's worker reads through this method.
    async fn entries_stream<RB>(&mut self, range: RB) -> impl Stream<Item = io::Result<Entry>> + OptionalSend
    where
        RB: RangeBounds<u64> + Clone + Debug + OptionalSend,
    {
        let (entries, error) = match deferred_payloads::read_ahead(&self.log, self.range(range)) {
            Ok(entries) => (entries, None),
            Err(error) => (Vec::new(), Some(error)),
        };
        futures::stream::iter(entries.into_iter().map(Ok).chain(error.map(Err)))
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> Result<Vec<Entry>, io::Error> {
        let bytes_max = if start == self.read_until { READ_BYTES_MAX } else { PROBE_BYTES_MAX };
        let read = self.read(self.range(start..end), bytes_max);
        // A read that begins at a purged entry would return later entries in its place.
        if self.log.bounds().purged.is_some_and(|purged| purged.index >= start) {
            return Err(io::Error::other(format!("log entry {start} is purged")));
        }
        let entries = read?;
        self.read_until = start + entries.len() as u64;
        Ok(entries)
    }

    async fn read_vote(&mut self) -> Result<Option<Vote>, io::Error> {
        saved_vote(&self.log)
    }
}

impl RaftLogStorage<TypeConfig> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<TypeConfig>, io::Error> {
        let bounds = self.log.bounds();
        let purged = bounds.purged.map(log_id);
        Ok(LogState { last_purged_log_id: purged, last_log_id: bounds.last.map(log_id).or(purged) })
    }

    async fn get_log_reader(&mut self) -> Self::LogReader {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> Result<(), io::Error> {
        let bytes = codec::encode_vote(*vote)?;
        if simulation::has(Mutation::VoteNotSaved) {
            return Ok(());
        }
        // Raft's core sends no heartbeat while it waits here. That a saved vote has won need not survive a crash.
        if saved_vote(&self.log)?.is_some_and(|saved| saved.leader_id == vote.leader_id) {
            return self.log.save_vote(bytes, Box::new(drop)).map_err(io::Error::other);
        }
        let began = runtime::now();
        self.times.begin_vote();
        let saved = self.times.with_waiting_core(written(|done| self.log.save_vote(bytes, done))).await;
        self.times.end_vote(runtime::now() - began);
        saved
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> Result<(), io::Error> {
        if let Some(committed) = committed {
            assert!(
                self.log.bounds().last.is_some_and(|last| committed.index <= last.index),
                "committing {committed}, which is after the end of the log"
            );
            self.log.set_committed(position(&committed));
        }
        Ok(())
    }

    async fn read_committed(&mut self) -> Result<Option<LogId>, io::Error> {
        Ok(self.log.committed().map(log_id))
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<TypeConfig>) -> Result<(), io::Error>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let mut entries = entries.into_iter().map(codec::to_log).collect::<io::Result<Vec<_>>>()?;
        if simulation::has(Mutation::AcknowledgedBeforeSync) {
            entries.iter_mut().for_each(|(_, durability)| *durability = Durability::Written);
        }
        let is_synced = entries.iter().any(|(_, durability)| *durability == Durability::Synced);
        let note_sync = is_synced.then(|| self.time_sync());
        let done = move |result: Result<(), LogError>| {
            if let Some(note_sync) = note_sync {
                note_sync();
            }
            callback.io_completed(result.map_err(io::Error::other));
        };
        self.log.append(entries, Box::new(done)).map_err(io::Error::other)?;
        // If the entries are written already, Raft's core learns of that in this round and saves another one.
        handover::after_others().await;
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> Result<(), io::Error> {
        self.times
            .with_waiting_core(written(|done| self.log.truncate_after(last.map(|id| id.index), done)))
            .await
    }

    async fn purge(&mut self, upto: LogId) -> Result<(), io::Error> {
        // Waiting for its sync would hold back heartbeats. Later entries are written after it, and fail if it fails.
        self.log.purge(position(&upto), Box::new(drop)).map_err(io::Error::other)
    }
}

#[cfg(test)]
mod tests {
    use tabularaft_store::Position;
    use tabularaft_store::log::LogOptions;

    use super::*;

    #[tokio::test]
    async fn a_stream_that_reads_from_a_purged_entry_gets_no_later_ones() {
        let log = RaftLog::in_memory(LogOptions::default());
        let blank =
            |index| Entry { log_id: log_id(Position::new(1, index)), payload: openraft::EntryPayload::Blank };
        let entries = (0..6).map(|index| codec::to_log(blank(index)).unwrap()).collect();
        written(|done| log.append(entries, done)).await.unwrap();
        written(|done| log.purge(Position::new(1, 2), done)).await.unwrap();
        let mut store = LogStore::new(log, Arc::default());
        store.limited_get_log_entries(2, 6).await.unwrap_err();
        assert_eq!(store.limited_get_log_entries(3, 6).await.unwrap().len(), 3);
    }

    #[tokio::test]
    #[should_panic(expected = "after the end of the log")]
    async fn committing_more_than_the_log_has_is_a_bug() {
        let log = RaftLog::in_memory(LogOptions::default());
        log.purge(Position::new(1, 4), Box::new(|_| {})).unwrap();
        let _ = LogStore::new(log, Arc::default()).save_committed(Some(log_id(Position::new(1, 5)))).await;
    }
}
