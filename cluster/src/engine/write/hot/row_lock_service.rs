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
use crate::engine::write::decided_state::DecidedState;
use crate::engine::write::rejection::Rejection;
use crate::engine::write::size::EFFECTS_BYTES_MAX;
use crate::engine::write::work::Work;

/// How long a lock is held at most. Holders need well under a millisecond; only a crashed one keeps it this long.
const LEASE: Duration = Duration::from_secs(1);
/// How many requests may wait for locks; beyond that transactions go without.
const WAITING_MAX: usize = 4_096;

/// The records to lock. Fails if they are too large for one request to change: one answer holds all of them.
fn records_at(keys: &[RecordKey], state: DecidedState<'_>) -> Result<Vec<Option<Bytes>>, Rejection> {
    let (mut records, mut bytes) = (Vec::with_capacity(keys.len()), 0);
    for key in keys {
        let record = match marks::is_mark(key) {
            true => Some(marks::content(state.next_version.saturating_sub(1))),
            false => state.record(key)?,
        };
        bytes += record.as_ref().map_or(0, Bytes::len);
        if bytes > EFFECTS_BYTES_MAX {
            let (bytes, limit) = (bytes as u64, EFFECTS_BYTES_MAX as u64);
            return Err(Rejection::RequestTooLarge { bytes, limit });
        }
        records.push(record);
    }
    Ok(records)
}

/// The locks of one term, and the requests that wait for them.
pub(crate) struct LockService {
    term: u64,
    table: LockTable,
    asking: HashMap<u64, (NodeId, oneshot::Sender<LockAnswer>)>,
    turns: Turns<Work>,
    /// What turns have held back. It comes before all new work.
    pub(in crate::engine::write) released: VecDeque<Work>,
}

impl LockService {
    pub(crate) fn new(term: u64) -> Self {
        Self {
            term,
            table: LockTable::default(),
            asking: HashMap::new(),
            turns: Turns::new(),
            released: VecDeque::new(),
        }
    }

    /// Returns new work, unless it has to wait for the end of a turn.
    pub(in crate::engine::write) fn admit(&mut self, work: Work) -> Option<Work> {
        match &work {
            Work::Batch { batch, .. } => self.turns.admit(batch.incarnation.node, work, Work::writes_to),
            _ => Some(work),
        }
    }

    pub(in crate::engine::write) fn ask(
        &mut self,
        node: NodeId,
        keys: Vec<RecordKey>,
        reply: oneshot::Sender<LockAnswer>,
        state: DecidedState<'_>,
    ) {
        if self.table.waiting() >= WAITING_MAX {
            let _ = reply.send(LockAnswer::Unavailable);
            return;
        }
        let lock = self.table.ask(keys);
        self.asking.insert(lock, (node, reply));
        self.grant(state);
    }

    /// Releases a lock; one of another term is ignored.
    pub(in crate::engine::write) fn release(&mut self, lock: LockId, state: DecidedState<'_>) {
        if lock.term != self.term {
            return;
        }
        let held = self.turns.end(lock.number);
        if held.is_empty() {
            self.table.release(lock.number);
            self.asking.remove(&lock.number);
            self.grant(state);
        } else {
            simulation::mark!("writes held back for a turn");
            // They are decided before the next turn begins, which they would spoil.
            self.released.extend(held.into_iter().chain([Work::Unlock(lock)]));
        }
    }

    pub(in crate::engine::write) fn expire(&mut self, state: DecidedState<'_>) {
        self.released.extend(self.turns.expire(runtime::now()));
        self.table.expire(runtime::now());
        self.grant(state);
    }

    pub(crate) fn next_expiry(&self) -> Option<Instant> {
        self.table.next_expiry().into_iter().chain(self.turns.next_expiry()).min()
    }

    fn grant(&mut self, state: DecidedState<'_>) {
        loop {
            let granted = self.table.grant(runtime::now() + LEASE);
            if granted.is_empty() {
                return;
            }
            for (number, keys) in granted {
                self.answer(number, &keys, state);
            }
        }
    }

    fn answer(&mut self, number: u64, keys: &[RecordKey], state: DecidedState<'_>) {
        let Some((node, reply)) = self.asking.remove(&number) else { return self.table.release(number) };
        let answer = match records_at(keys, state) {
            Ok(records) => LockAnswer::Granted { lock: LockId { term: self.term, number }, records },
            Err(rejection) => LockAnswer::Refused(rejection),
        };
        let is_refused = matches!(answer, LockAnswer::Refused(_));
        // If the caller has gone or the request was refused, the lock is free again.
        if reply.send(answer).is_err() || is_refused {
            return self.table.release(number);
        }
        let tables: Vec<TableId> = keys.iter().filter(|key| marks::is_turn(key)).map(|key| key.0).collect();
        if !tables.is_empty() {
            self.turns.begin(number, node, tables, runtime::now());
        }
    }
}
