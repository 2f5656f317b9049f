//! What the handles of a log share with its writer, and the queue between them.

use std::collections::{BTreeMap, VecDeque};
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;
use std::thread::{self, ThreadId};

use bytes::Bytes;
use parking_lot::{Condvar, Mutex, MutexGuard};

use super::entry::SyncedMark;
use super::record::{PAYLOAD_BYTES_MAX, RECORD_HEADER_BYTES};
use super::segment::Segment;
use super::table::{EntryTable, PayloadLocation};
use super::{Durability, LogEntry, LogError, OnDone};
use crate::entry::position::Position;
use crate::os::threads::Running;

/// One group takes operations up to this size; a single larger operation is a group of its own.
const GROUP_BYTES_MAX: usize = 8 * 1024 * 1024;
/// The size of an operation in the queue besides its payload, so that empty ones are bounded too.
const OPERATION_BYTES: usize = 256;

/// Groups up to this size are written by the calling thread, if nothing else is to be waited for.
const WRITTEN_AT_ONCE_BYTES_MAX: usize = 128 * 1024;
/// More than what a frame needs besides its records.
const FRAME_BYTES: usize = 512;

/// What a caller asked for.
#[derive(Debug)]
pub(super) enum Change {
    Append(Vec<(LogEntry, Durability)>),
    Vote(Bytes),
    TruncateAfter(Option<u64>),
    Purge(Position),
    /// No change: everything before it is to be synced.
    Sync,
    Close,
}

impl Change {
    /// Whether the caller waits for a sync and not only for a write.
    fn needs_sync(&self) -> bool {
        match self {
            Self::Append(entries) => entries.iter().any(|(_, durability)| *durability == Durability::Synced),
            Self::Vote(_) | Self::TruncateAfter(_) | Self::Purge(_) | Self::Sync | Self::Close => true,
        }
    }

    fn first_index(&self) -> Option<u64> {
        let Self::Append(entries) = self else { return None };
        entries.first().map(|(entry, _)| entry.position.index)
    }

    fn queue_bytes(&self) -> usize {
        let payload = match self {
            Self::Append(entries) => {
                entries.iter().map(|(entry, _)| entry.payload.len() + RECORD_HEADER_BYTES).sum::<usize>()
            }
            Self::Vote(vote) => vote.len(),
            _ => 0,
        };
        OPERATION_BYTES + payload
    }
}

/// A change that waits to be written. In memory it is applied already.
pub(super) struct Operation {
    /// Counts up; ties entries in memory to the write that stores them.
    pub(super) number: u64,
    pub(super) change: Change,
    pub(super) needs_sync: bool,
    pub(super) done: OnDone,
    queue_bytes: usize,
}

/// What the writer writes at once.
pub(super) struct Group {
    pub(super) operations: Vec<Operation>,
    /// The committed position when the group was taken.
    pub(super) committed: Option<Position>,
}

/// What the writer finds when it looks for work.
pub(super) enum Taken {
    Group(Group),
    Nothing,
    /// Nothing is to be written any more: the log was abandoned, or has failed.
    Abandoned,
}

/// The phase of a log's life cycle. Only ever moves downwards.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub(super) enum Phase {
    #[default]
    Open,
    /// `close` was called; what waits is still written.
    Closing,
    /// Dropped or abandoned; what waits is lost, as in a kill.
    Abandoned,
}

#[derive(Default)]
pub(super) struct State {
    pub(super) table: EntryTable,
    pub(super) vote: Option<Bytes>,
    pub(super) committed: Option<Position>,
    pub(super) phase: Phase,
    pub(super) syncs_every_entry: bool,
    /// The error that stopped the log.
    pub(super) failure: Option<Arc<LogError>>,
    /// Called once, when there is a failure.
    pub(super) on_failure: Option<Box<dyn FnOnce() + Send>>,
    pub(super) synced: SyncedMark,
    /// By number, for readers.
    pub(super) segments: BTreeMap<u64, Arc<Segment>>,
    /// The sum of what is written in all segments.
    pub(super) segment_bytes: u64,
    queue: VecDeque<Operation>,
    queue_bytes: usize,
    operations: u64,
    /// In a log without a disk: whether a thread is running callbacks already.
    running_callbacks: bool,
    /// The thread that is writing a group. No other thread takes one meanwhile, so groups are written in order.
    writing: Option<ThreadId>,
    /// The index of the first entry in that group.
    writing_from: Option<u64>,
    /// What still fits into the current segment.
    pub(super) segment_room: u64,
    /// How many more groups only the writer thread writes, since the disk was slow.
    pub(super) slow_groups: u32,
}

/// See the module. Lock order: there is one lock, and no callback runs under it.
pub(super) struct Shared {
    state: Mutex<State>,
    /// There is something in the queue, or the phase has changed.
    work: Condvar,
    /// There is room in the queue again, or the phase has changed.
    room: Condvar,
    queue_bytes_max: usize,
}

impl Shared {
    pub(super) fn new(
        table: EntryTable,
        vote: Option<Bytes>,
        committed: Option<Position>,
        queue_bytes_max: usize,
    ) -> Self {
        let state = State { table, vote, committed, ..State::default() };
        Self { state: Mutex::new(state), work: Condvar::new(), room: Condvar::new(), queue_bytes_max }
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    /// Makes the change visible and puts it into the queue. Blocks while the queue is full, unless the caller is in
    /// a callback of the writing thread.
    ///
    /// Returns the group if the caller must write it in its own thread, instead of the writer thread, and then call
    /// [`Shared::written`]: nothing else waits or is being written, nothing has to be synced, and the disk is not
    /// slow. Otherwise the writer thread writes it.
    pub(super) fn submit(
        &self,
        change: Change,
        done: OnDone,
        writer: &dyn Running,
    ) -> Result<Option<Group>, LogError> {
        let queue_bytes = change.queue_bytes();
        let mut state = self.lock();
        while state.queue_bytes > 0
            && state.queue_bytes + queue_bytes > self.queue_bytes_max
            && state.accepts().is_ok()
            && !writer.is_current()
            && state.writing != Some(thread::current().id())
        {
            self.room.wait(&mut state);
        }
        let writes_here = writer.may_be_stood_in_for() && state.is_written_at_once(&change, queue_bytes);
        state.accept(change, done, queue_bytes)?;
        if writes_here {
            return Ok(Some(state.take_group()));
        }
        // A thread that is writing checks the queue when it is done.
        let is_waited_for = state.writing.is_none();
        drop(state);
        if is_waited_for {
            self.work.notify_one();
        }
        Ok(None)
    }

    /// The same for a log without a disk: there is nothing to wait for, so the caller's thread runs the callback,
    /// unless another thread, or the callback it is in, is running them in order already.
    pub(super) fn submit_in_memory(&self, change: Change, done: OnDone) -> Result<(), LogError> {
        let queue_bytes = change.queue_bytes();
        let mut state = self.lock();
        state.accept(change, done, queue_bytes)?;
        if std::mem::replace(&mut state.running_callbacks, true) {
            return Ok(());
        }
        while let Some(operation) = state.take_next() {
            drop(state);
            let returned = catch_unwind(AssertUnwindSafe(|| (operation.done)(Ok(()))));
            state = self.lock();
            if let Err(panic) = returned {
                // The panic goes to this caller; the next one must still run the callbacks that are left.
                state.running_callbacks = false;
                drop(state);
                resume_unwind(panic);
            }
        }
        state.running_callbacks = false;
        Ok(())
    }

    /// Takes as much of the work as fits one group; waits for it if asked to.
    pub(super) fn take_group(&self, waits: bool) -> Taken {
        let mut state = self.lock();
        while waits && !state.has_work() && !state.is_over() {
            self.work.wait(&mut state);
        }
        if state.is_over() {
            return Taken::Abandoned;
        }
        if !state.has_work() {
            return Taken::Nothing;
        }
        let group = state.take_group();
        drop(state);
        self.room.notify_all();
        Taken::Group(group)
    }

    /// Whether this thread is writing.
    pub(super) fn is_written_here(&self) -> bool {
        self.lock().writing == Some(thread::current().id())
    }

    /// A group has been written: the next one may be taken now.
    pub(super) fn written(&self) {
        let mut state = self.lock();
        (state.writing, state.writing_from) = (None, None);
        state.slow_groups = state.slow_groups.saturating_sub(1);
        let (has_work, is_over) = (state.has_work(), state.is_over());
        drop(state);
        if has_work || is_over {
            self.work.notify_one();
        }
        if is_over {
            self.room.notify_all();
        }
    }

    /// Takes all operations that wait; after a failure.
    pub(super) fn take_all(&self) -> Vec<Operation> {
        let mut state = self.lock();
        state.queue_bytes = 0;
        let operations = state.queue.drain(..).collect();
        drop(state);
        self.room.notify_all();
        operations
    }

    /// Stops the log for good. Only the first failure is kept.
    pub(super) fn fail(&self, cause: LogError) {
        let mut state = self.lock();
        if state.failure.is_none() {
            tracing::error!(error = %cause, "the raft log stopped");
            state.failure = Some(Arc::new(cause));
        }
        let on_failure = state.on_failure.take();
        drop(state);
        if let Some(notify) = on_failure {
            notify();
        }
        self.work.notify_all();
        self.room.notify_all();
    }

    /// As if the process had been killed: what waits is dropped.
    pub(super) fn abandon(&self) {
        let mut state = self.lock();
        state.phase = Phase::Abandoned;
        state.queue_bytes = 0;
        let lost: Vec<Operation> = state.queue.drain(..).collect();
        drop(state);
        // Dropping a callback may run code of the caller's.
        drop(lost);
        self.work.notify_all();
        self.room.notify_all();
        // Nothing may be written after this, so a group that is being written is waited for.
        let mut state = self.lock();
        while state.writing.is_some_and(|writing| writing != thread::current().id()) {
            self.room.wait(&mut state);
        }
    }
}

impl State {
    /// Whether the log still takes changes.
    pub(super) fn accepts(&self) -> Result<(), LogError> {
        match &self.failure {
            Some(cause) => Err(LogError::Poisoned { cause: Arc::clone(cause) }),
            None if self.phase > Phase::Open => Err(LogError::Closed),
            None => Ok(()),
        }
    }

    fn accept(&mut self, change: Change, done: OnDone, queue_bytes: usize) -> Result<(), LogError> {
        self.accepts()?;
        self.check(&change)?;
        let number = self.operations;
        self.operations += 1;
        self.apply(&change, number);
        self.queue_bytes += queue_bytes;
        let needs_sync = change.needs_sync() || self.syncs_every_entry;
        self.queue.push_back(Operation { number, change, needs_sync, done, queue_bytes });
        Ok(())
    }

    /// The index of the first entry that waits for the disk.
    pub(super) fn first_pending(&self) -> Option<u64> {
        self.writing_from.or_else(|| self.queue.iter().find_map(|operation| operation.change.first_index()))
    }

    /// Whether nothing is to be written any more.
    fn is_over(&self) -> bool {
        self.phase == Phase::Abandoned || self.failure.is_some()
    }

    /// Whether the calling thread can write it: no other thread is writing, nothing waits, and no sync is needed.
    /// An empty append, which writes the committed position after an idle time, is left to the writer thread, which
    /// also updates the file `end`.
    fn is_written_at_once(&self, change: &Change, queue_bytes: usize) -> bool {
        matches!(change, Change::Append(entries) if !entries.is_empty())
            && !change.needs_sync()
            && !self.syncs_every_entry
            && self.queue.is_empty()
            && self.writing.is_none()
            && self.phase == Phase::Open
            && self.slow_groups == 0
            && queue_bytes <= WRITTEN_AT_ONCE_BYTES_MAX
            && (queue_bytes + FRAME_BYTES) as u64 <= self.segment_room
    }

    /// Whether there is something to be written, and no thread is writing.
    fn has_work(&self) -> bool {
        !self.queue.is_empty() && self.writing.is_none()
    }

    /// Takes as much of the queue as fits one group, to be written by this thread.
    fn take_group(&mut self) -> Group {
        let mut operations = Vec::new();
        let mut bytes = 0;
        while self.queue.front().is_some_and(|next| bytes == 0 || bytes + next.queue_bytes <= GROUP_BYTES_MAX)
        {
            let Some(operation) = self.take_next() else { break };
            bytes += operation.queue_bytes;
            operations.push(operation);
        }
        self.writing = Some(thread::current().id());
        self.writing_from = operations.iter().find_map(|operation| operation.change.first_index());
        Group { operations, committed: self.committed }
    }

    fn take_next(&mut self) -> Option<Operation> {
        let operation = self.queue.pop_front()?;
        self.queue_bytes -= operation.queue_bytes;
        Some(operation)
    }

    /// Rejects what the log's order forbids, before anything has changed.
    fn check(&self, change: &Change) -> Result<(), LogError> {
        match change {
            Change::Append(entries) => {
                let mut next = self.table.bounds().next;
                for (entry, _) in entries {
                    let found = entry.position;
                    check_bytes(&entry.payload)?;
                    if let Some(expected) = next.filter(|&next| next != found.index) {
                        return Err(LogError::NotContiguous { expected, found });
                    }
                    next = Some(found.index.saturating_add(1));
                }
                Ok(())
            }
            Change::Vote(vote) => check_bytes(vote),
            Change::TruncateAfter(kept) => match (self.table.bounds().purged, *kept) {
                (Some(purged), kept) if kept.is_none_or(|kept| kept < purged.index) => {
                    Err(LogError::TruncatesPurged { kept, purged })
                }
                _ => Ok(()),
            },
            Change::Purge(_) | Change::Sync | Change::Close => Ok(()),
        }
    }

    fn apply(&mut self, change: &Change, number: u64) {
        match change {
            Change::Append(entries) => {
                for (entry, _) in entries {
                    self.table.push(entry, PayloadLocation::Waiting(number));
                }
            }
            Change::Vote(vote) => self.vote = Some(vote.clone()),
            Change::TruncateAfter(kept) => self.table.truncate_after(*kept),
            Change::Purge(upto) => self.table.purge(*upto),
            Change::Sync => {}
            Change::Close => self.phase = Phase::Closing,
        }
        self.table.bounds().assert_ordered();
    }
}

fn check_bytes(payload: &Bytes) -> Result<(), LogError> {
    if payload.len() > PAYLOAD_BYTES_MAX {
        return Err(LogError::TooLarge { bytes: payload.len() as u64, bytes_max: PAYLOAD_BYTES_MAX as u64 });
    }
    Ok(())
}
