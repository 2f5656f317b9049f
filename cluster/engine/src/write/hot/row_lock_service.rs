//! The sequencer's lock service: grants locks, and returns the locked records as decided so far.

use std::collections::{HashMap, VecDeque};
use std::time::{Duration, Instant};

use bytes::Bytes;
use tabularaft_schema::{NodeId, TableId};
use tokio::sync::oneshot;

use super::marks;
use super::row_lock_table::{LockAnswer, LockId, LockTable, RecordKey};
use super::turns::Turns;
use crate::base::{runtime, simulation};
use crate::write::decided_state::DecidedState;
use crate::write::rejection::Rejection;
use crate::write::size::EFFECTS_BYTES_MAX;
use crate::write::work::Work;

/// How long a lock is held at most. Holders need well under a millisecond; only a crashed holder keeps a lock
/// this long.
const LOCK_LIFETIME: Duration = Duration::from_secs(1);
/// How many locks may wait; beyond that transactions go without.
const WAITING_MAX: usize = 4_096;

/// The records to lock. Fails if they are too large for one request to change: one answer holds all of them.
fn read_records(keys: &[RecordKey], state: DecidedState<'_>) -> Result<Vec<Option<Bytes>>, Rejection> {
    let mut records = Vec::with_capacity(keys.len());
    let mut bytes = 0;
    for key in keys {
        let record = match marks::is_mark(key) {
            true => Some(marks::content(state.next_version.saturating_sub(1))),
            false => state.record(key)?,
        };

        bytes += record.as_ref().map_or(0, Bytes::len);
        if bytes > EFFECTS_BYTES_MAX {
            return Err(Rejection::RequestTooLarge { bytes: bytes as u64, limit: EFFECTS_BYTES_MAX as u64 });
        }
        records.push(record);
    }
    Ok(records)
}

/// The locks of one session, and the callers that wait for them.
pub(crate) struct LockService {
    term: u64,
    locks: LockTable,
    callers: HashMap<u64, (NodeId, oneshot::Sender<LockAnswer>)>,
    turns: Turns<Work>,
    /// What ended turns had held back. The sequencer takes this work before all new work.
    pub(in crate::write) resumed_work: VecDeque<Work>,
}

impl LockService {
    pub(crate) fn new(term: u64) -> Self {
        Self {
            term,
            locks: LockTable::default(),
            callers: HashMap::new(),
            turns: Turns::new(),
            resumed_work: VecDeque::new(),
        }
    }

    /// Returns new work, unless it has to wait for the end of a turn.
    pub(in crate::write) fn admit(&mut self, work: Work) -> Option<Work> {
        match &work {
            Work::Batch { batch, .. } => self.turns.admit(batch.incarnation.node, work, Work::writes_to),
            _ => Some(work),
        }
    }

    pub(in crate::write) fn enqueue(
        &mut self,
        node: NodeId,
        keys: Vec<RecordKey>,
        reply: oneshot::Sender<LockAnswer>,
        state: DecidedState<'_>,
    ) {
        if self.locks.waiting_count() >= WAITING_MAX {
            let _ = reply.send(LockAnswer::Unavailable);
            return;
        }

        let lock = self.locks.enqueue(keys);
        self.callers.insert(lock, (node, reply));
        self.grant(state);
    }

    /// Releases a lock. A lock of another term is ignored.
    pub(in crate::write) fn release(&mut self, lock: LockId, state: DecidedState<'_>) {
        if lock.term != self.term {
            return;
        }

        let held_back = self.turns.end(lock.number);
        if held_back.is_empty() {
            self.locks.release(lock.number);
            self.callers.remove(&lock.number);
            self.grant(state);
        } else {
            simulation::mark!("writes held back for a turn");
            // The lock is released only after these batches, which would otherwise spoil the next turn.
            self.resumed_work.extend(held_back.into_iter().chain([Work::Unlock(lock)]));
        }
    }

    pub(in crate::write) fn expire(&mut self, state: DecidedState<'_>) {
        self.resumed_work.extend(self.turns.expire(runtime::now()));
        self.locks.expire(runtime::now());
        self.grant(state);
    }

    pub(crate) fn next_expiry(&self) -> Option<Instant> {
        self.locks.next_expiry().into_iter().chain(self.turns.next_expiry()).min()
    }

    /// Repeats, because a grant that is refused or finds no caller frees its keys for the next lock.
    fn grant(&mut self, state: DecidedState<'_>) {
        loop {
            let granted = self.locks.grant(runtime::now() + LOCK_LIFETIME);
            if granted.is_empty() {
                return;
            }
            for (number, keys) in granted {
                self.send_grant(number, &keys, state);
            }
        }
    }

    fn send_grant(&mut self, number: u64, keys: &[RecordKey], state: DecidedState<'_>) {
        let Some((node, reply)) = self.callers.remove(&number) else { return self.locks.release(number) };
        let answer = match read_records(keys, state) {
            Ok(records) => LockAnswer::Granted { lock: LockId { term: self.term, number }, records },
            Err(rejection) => LockAnswer::Refused(rejection),
        };

        let is_refused = matches!(answer, LockAnswer::Refused(_));
        // If the caller has gone or the lock was refused, the lock is free again.
        if reply.send(answer).is_err() || is_refused {
            return self.locks.release(number);
        }

        let tables: Vec<TableId> = keys.iter().filter(|key| marks::is_turn(key)).map(|key| key.0).collect();
        if !tables.is_empty() {
            self.turns.begin(number, node, tables, runtime::now());
        }
    }
}
