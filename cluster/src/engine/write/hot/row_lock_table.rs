//! Queues for hot records at the leader, so that transactions wait for each other once instead of retrying.
//!
//! Locks are advisory. Only a turn delays other writers, and none protects anything: the leader validates what a transaction has
//! read when it decides it, locked or not. So a lock may expire, or be lost when leadership changes, at no risk. A
//! request takes all its locks at once, and requests are served in their order, so there are no deadlocks.

use std::collections::{BTreeMap, HashSet, VecDeque};
use std::time::Instant;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tabularaft_schema::TableId;

use crate::engine::write::rejection::Rejection;

/// Names a record: its table, and its storage key.
pub(crate) type RecordKey = (TableId, Bytes);

/// Names a lock: only the leader of this term knows it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LockId {
    pub(crate) term: u64,
    pub(crate) number: u64,
}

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

/// The locks of one term, as a core: requests, releases and expiry go in, grants come out.
#[derive(Debug, Default)]
pub(crate) struct LockTable {
    /// Invariant: no key is in two grants.
    grants: BTreeMap<u64, Grant>,
    held: HashSet<RecordKey>,
    /// In the order of the requests.
    waiting: VecDeque<(u64, Vec<RecordKey>)>,
    next: u64,
}

#[derive(Debug)]
struct Grant {
    keys: Vec<RecordKey>,
    /// Until when it is held, unless it is released before.
    until: Instant,
}

impl LockTable {
    /// Asks for all of these records at once. Returns the number of the lock; see [`LockTable::grant`].
    pub(crate) fn ask(&mut self, keys: Vec<RecordKey>) -> u64 {
        self.next += 1;
        self.waiting.push_back((self.next, keys));
        self.next
    }

    /// Releases a lock, or withdraws the request for it.
    pub(crate) fn release(&mut self, lock: u64) {
        self.waiting.retain(|(waiting, _)| *waiting != lock);
        if let Some(grant) = self.grants.remove(&lock) {
            for key in &grant.keys {
                self.held.remove(key);
            }
        }
    }

    /// Releases the locks that have expired.
    pub(crate) fn expire(&mut self, now: Instant) {
        let over: Vec<u64> =
            self.grants.iter().filter(|(_, grant)| grant.until <= now).map(|(lock, _)| *lock).collect();
        over.into_iter().for_each(|lock| self.release(lock));
    }

    /// Grants each waiting request whose records are all free and not wanted by an older waiting request. The
    /// locks expire at `until`.
    pub(crate) fn grant(&mut self, until: Instant) -> Vec<(u64, Vec<RecordKey>)> {
        let mut granted = Vec::new();
        let mut wanted: HashSet<RecordKey> = HashSet::new();
        for (lock, keys) in std::mem::take(&mut self.waiting) {
            if keys.iter().any(|key| self.held.contains(key) || wanted.contains(key)) {
                wanted.extend(keys.iter().cloned());
                self.waiting.push_back((lock, keys));
                continue;
            }
            self.held.extend(keys.iter().cloned());
            self.grants.insert(lock, Grant { keys: keys.clone(), until });
            granted.push((lock, keys));
        }
        granted
    }

    /// When the next lock expires.
    pub(crate) fn next_expiry(&self) -> Option<Instant> {
        self.grants.values().map(|grant| grant.until).min()
    }

    /// How many requests wait.
    pub(crate) fn waiting(&self) -> usize {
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
        let ab = table.ask(record_keys(b"ab"));
        let bc = table.ask(record_keys(b"bc"));
        let c = table.ask(record_keys(b"c"));
        let d = table.ask(record_keys(b"d"));
        assert_eq!(granted(&mut table), [ab, d], "c waits behind the one who asked before it");
        table.release(ab);
        assert_eq!(granted(&mut table), [bc]);
        table.release(bc);
        assert_eq!(granted(&mut table), [c]);
    }

    #[test]
    fn who_stops_asking_is_in_nobodys_way() {
        let mut table = LockTable::default();
        let first = table.ask(record_keys(b"a"));
        let second = table.ask(record_keys(b"ab"));
        let third = table.ask(record_keys(b"b"));
        assert_eq!(granted(&mut table), [first]);
        table.release(second);
        assert_eq!(granted(&mut table), [third]);
    }

    #[test]
    fn a_lock_that_is_held_too_long_is_taken_back() {
        let mut table = LockTable::default();
        let now = runtime::now();
        table.ask(record_keys(b"a"));
        let second = table.ask(record_keys(b"a"));
        table.grant(now + Duration::from_secs(1));
        table.expire(now);
        assert!(granted(&mut table).is_empty());
        assert_eq!(table.next_expiry(), Some(now + Duration::from_secs(1)));
        table.expire(now + Duration::from_secs(1));
        assert_eq!(granted(&mut table), [second]);
    }

    proptest! {
        #[test]
        fn nothing_is_held_twice_and_everybody_gets_a_turn(
            asked in prop::collection::vec(prop::collection::btree_set(0u8..6, 1..4), 1..40),
        ) {
            let mut table = LockTable::default();
            for keys in &asked {
                table.ask(record_keys(&keys.iter().copied().collect::<Vec<_>>()));
            }
            let mut turns = 0;
            while turns < asked.len() {
                granted(&mut table);
                let held: usize = table.grants.values().map(|grant| grant.keys.len()).sum();
                prop_assert_eq!(held, table.held.len(), "a record is locked twice");
                let oldest = table.grants.keys().next().copied();
                prop_assert!(oldest.is_some(), "nobody holds anything, and somebody waits");
                oldest.into_iter().for_each(|lock| table.release(lock));
                turns += 1;
            }
            prop_assert_eq!(table.waiting(), 0);
            prop_assert!(table.held.is_empty());
        }
    }
}
