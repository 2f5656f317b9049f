//! The sequencer's lock service: grants locks, and returns the locked records as decided so far.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tokio::sync::oneshot;

use super::row_lock_table::{LockId, LockTable, RecordKey};
use crate::base::runtime;
use crate::engine::write::decided_state::DecidedState;
use crate::engine::write::rejection::Rejection;
use crate::engine::write::size::EFFECTS_BYTES_MAX;

/// How long a lock is held at most. Holders need well under a millisecond; only a crashed one keeps it this long.
const LEASE: Duration = Duration::from_secs(1);
/// How many requests may wait for locks; beyond that transactions go without.
const WAITING_MAX: usize = 4_096;

/// The answer to a request for locks.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) enum LockAnswer {
    /// All are granted. `records` holds them in the order of the request (`None`: there is none), as everything
    /// decided so far leaves them. These changes may never be committed, so a transaction that is based on them
    /// must guard their content, not their versions: a new leader may use those again.
    Granted { lock: LockId, records: Vec<Option<Bytes>> },
    /// This node does not lead, or too many requests wait.
    Unavailable,
    /// A record cannot be locked.
    Refused(Rejection),
}

/// The records to lock. Fails if they are too large for one request to change: one answer holds all of them.
fn records_at(keys: &[RecordKey], state: DecidedState<'_>) -> Result<Vec<Option<Bytes>>, Rejection> {
    let (mut records, mut bytes) = (Vec::with_capacity(keys.len()), 0);
    for key in keys {
        let record = state.record(key)?;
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
    asking: HashMap<u64, oneshot::Sender<LockAnswer>>,
}

impl LockService {
    pub(crate) fn new(term: u64) -> Self {
        Self { term, table: LockTable::default(), asking: HashMap::new() }
    }

    pub(in crate::engine::write) fn ask(
        &mut self,
        keys: Vec<RecordKey>,
        reply: oneshot::Sender<LockAnswer>,
        state: DecidedState<'_>,
    ) {
        if self.table.waiting() >= WAITING_MAX {
            let _ = reply.send(LockAnswer::Unavailable);
            return;
        }
        let lock = self.table.ask(keys);
        self.asking.insert(lock, reply);
        self.grant(state);
    }

    /// Releases a lock; one of another term is ignored.
    pub(in crate::engine::write) fn release(&mut self, lock: LockId, state: DecidedState<'_>) {
        if lock.term == self.term {
            self.table.release(lock.number);
            self.asking.remove(&lock.number);
            self.grant(state);
        }
    }

    pub(in crate::engine::write) fn expire(&mut self, state: DecidedState<'_>) {
        self.table.expire(runtime::now());
        self.grant(state);
    }

    pub(crate) fn next_expiry(&self) -> Option<Instant> {
        self.table.next_expiry()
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
        let Some(reply) = self.asking.remove(&number) else { return self.table.release(number) };
        let answer = match records_at(keys, state) {
            Ok(records) => LockAnswer::Granted { lock: LockId { term: self.term, number }, records },
            Err(rejection) => LockAnswer::Refused(rejection),
        };
        let is_refused = matches!(answer, LockAnswer::Refused(_));
        // If the caller has gone or the request was refused, the lock is free again.
        if reply.send(answer).is_err() || is_refused {
            self.table.release(number);
        }
    }
}
