//! The leader's queue of locks. Locks are advisory: a lock delays other locks, and only a turn delays writes.
//!
//! A lock gets all its keys at once, so there are no deadlocks. A lock never overtakes an older lock that
//! wants one of its keys, so a lock with many keys does not starve:
//!
//! ```text
//! lock  keys  at first                      after 1 is released  after 2 is released
//! 1     a b   granted
//! 2     b c   waits for b                   granted
//! 3     c     waits, because 2 wants c too  waits for c          granted
//! 4     d     granted
//! ```

use std::collections::{BTreeMap, HashSet, VecDeque};
use std::time::Instant;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tabularaft_schema::TableId;

use crate::write::rejection::Rejection;

/// Names a record: its table, and its storage key.
pub type RecordKey = (TableId, Bytes);

/// Names a lock: only the leader of this term knows it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct LockId {
    pub(crate) term: u64,
    pub(crate) number: u64,
}

/// The answer to a call for a lock.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum LockAnswer {
    /// `records` holds the locked records in the order of their keys in the call (`None`: there is none), as
    /// everything decided so far leaves them. These changes may never be committed, so a transaction that is
    /// based on them must guard their content, not their versions: a new leader may use those again.
    Granted { lock: LockId, records: Vec<Option<Bytes>> },
    /// This node does not lead, or too many locks wait.
    Unavailable,
    /// A record cannot be locked.
    Refused(Rejection),
}

/// The locks of one session, as a core: calls, releases and expiry go in, grants come out.
#[derive(Debug, Default)]
pub(crate) struct LockTable {
    /// Invariant: no key is in two grants.
    grants: BTreeMap<u64, Grant>,
    locked_keys: HashSet<RecordKey>,
    /// In the order of arrival.
    waiting: VecDeque<(u64, Vec<RecordKey>)>,
    last_number: u64,
}

#[derive(Debug)]
struct Grant {
    keys: Vec<RecordKey>,
    /// Until when it is held, unless it is released before.
    until: Instant,
}

impl LockTable {
    /// Asks for all of these records at once. Returns the number of the lock; see [`LockTable::grant`].
    pub(crate) fn enqueue(&mut self, keys: Vec<RecordKey>) -> u64 {
        self.last_number += 1;
        self.waiting.push_back((self.last_number, keys));
        self.last_number
    }

    /// Releases a lock, or withdraws a lock that still waits.
    pub(crate) fn release(&mut self, lock: u64) {
        self.waiting.retain(|(waiting, _)| *waiting != lock);
        if let Some(grant) = self.grants.remove(&lock) {
            for key in &grant.keys {
                self.locked_keys.remove(key);
            }
        }
    }

    /// Releases the locks that have expired.
    pub(crate) fn expire(&mut self, now: Instant) {
        let expired: Vec<u64> =
            self.grants.iter().filter(|(_, grant)| grant.until <= now).map(|(lock, _)| *lock).collect();
        expired.into_iter().for_each(|lock| self.release(lock));
    }

    /// Grants each waiting lock whose records are all free and not wanted by an older waiting lock. The
    /// locks expire at `until`.
    pub(crate) fn grant(&mut self, until: Instant) -> Vec<(u64, Vec<RecordKey>)> {
        let mut granted = Vec::new();
        let mut wanted: HashSet<RecordKey> = HashSet::new();
        for (lock, keys) in std::mem::take(&mut self.waiting) {
            if keys.iter().any(|key| self.locked_keys.contains(key) || wanted.contains(key)) {
                wanted.extend(keys.iter().cloned());
                self.waiting.push_back((lock, keys));
                continue;
            }

            self.locked_keys.extend(keys.iter().cloned());
            self.grants.insert(lock, Grant { keys: keys.clone(), until });
            granted.push((lock, keys));
        }
        granted
    }

    /// When the next lock expires.
    pub(crate) fn next_expiry(&self) -> Option<Instant> {
        self.grants.values().map(|grant| grant.until).min()
    }

    /// How many locks wait.
    pub(crate) fn waiting_count(&self) -> usize {
        self.waiting.len()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use proptest::prelude::*;

    use super::*;
    use crate::base::runtime;

    fn record_keys(keys: &[u8]) -> Vec<RecordKey> {
        keys.iter().map(|key| (TableId(1), Bytes::from(vec![*key]))).collect()
    }

    fn granted(table: &mut LockTable) -> Vec<u64> {
        table.grant(runtime::now() + Duration::from_secs(1)).into_iter().map(|(lock, _)| lock).collect()
    }

    #[test]
    fn locks_are_granted_in_the_order_of_asking_and_all_at_once() {
        let mut table = LockTable::default();
        let ab = table.enqueue(record_keys(b"ab"));
        let bc = table.enqueue(record_keys(b"bc"));
        let c = table.enqueue(record_keys(b"c"));
        let d = table.enqueue(record_keys(b"d"));
        assert_eq!(granted(&mut table), [ab, d], "c waits behind the one who asked before it");
        table.release(ab);
        assert_eq!(granted(&mut table), [bc]);
        table.release(bc);
        assert_eq!(granted(&mut table), [c]);
    }

    #[test]
    fn who_stops_asking_is_in_nobodys_way() {
        let mut table = LockTable::default();
        let first = table.enqueue(record_keys(b"a"));
        let second = table.enqueue(record_keys(b"ab"));
        let third = table.enqueue(record_keys(b"b"));
        assert_eq!(granted(&mut table), [first]);
        table.release(second);
        assert_eq!(granted(&mut table), [third]);
    }

    #[test]
    fn a_lock_that_is_held_too_long_is_taken_back() {
        let mut table = LockTable::default();
        let now = runtime::now();
        table.enqueue(record_keys(b"a"));
        let second = table.enqueue(record_keys(b"a"));
        table.grant(now + Duration::from_secs(1));
        table.expire(now);
        assert!(granted(&mut table).is_empty());
        assert_eq!(table.next_expiry(), Some(now + Duration::from_secs(1)));
        table.expire(now + Duration::from_secs(1));
        assert_eq!(granted(&mut table), [second]);
    }

    proptest! {
        #[test]
        fn nothing_is_held_twice_and_every_lock_is_granted(
            asked in prop::collection::vec(prop::collection::btree_set(0u8..6, 1..4), 1..40),
        ) {
            let mut table = LockTable::default();
            for keys in &asked {
                table.enqueue(record_keys(&keys.iter().copied().collect::<Vec<_>>()));
            }
            let mut served = 0;
            while served < asked.len() {
                granted(&mut table);
                let locked_keys: usize = table.grants.values().map(|grant| grant.keys.len()).sum();
                prop_assert_eq!(locked_keys, table.locked_keys.len(), "a record is locked twice");
                let oldest = table.grants.keys().next().copied();
                prop_assert!(oldest.is_some(), "nobody holds anything, and somebody waits");
                oldest.into_iter().for_each(|lock| table.release(lock));
                served += 1;
            }
            prop_assert_eq!(table.waiting_count(), 0);
            prop_assert!(table.locked_keys.is_empty());
        }
    }
}
