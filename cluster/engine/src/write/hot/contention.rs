//! Which records are worth a lease. A lease costs an additional round trip to the leader. On records with
//! little contention it is cheaper to go without, and to run again after a conflict.
//!
//! A transaction *meets* another if it finds a record in another bypass, or if its own bypass ends in a
//! conflict. Meetings heat the record:
//!
//! ```text
//! event                           heat  the next transaction gets
//! three meetings                  6     a bypass
//! a bypass ends without conflict  5     a bypass
//! two meetings                    9     a lease: the record is hot from 8 on
//! a second passes                 4     a bypass, since leases hide whether the contention lasts
//! two meetings                    8     a lease
//! ```

use std::collections::{BTreeSet, HashMap, HashSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use crate::base::runtime;
use crate::write::RecordKey;

/// What meeting another transaction on a record adds to its heat; a transaction that meets none subtracts
/// one. So a record warms up if more than one in three transactions meets another: about where leases begin
/// to cost less.
const MEETING_HEAT: u32 = 2;
/// From this heat on a record is worth leases.
const HOT: u32 = 8;
/// After this time a hot record is tested for contention again.
const HOT_FOR: Duration = Duration::from_secs(1);
/// The heat of a record that is tested again: two meetings make it hot.
const RETEST_HEAT: u32 = HOT - 2 * MEETING_HEAT;
/// The number of records that are tracked.
const WARM_MAX: usize = 4_096;

/// The contention on the records of one node's transactions. Records are identified by a hash; a collision at
/// worst causes leases that were not needed.
#[derive(Debug, Default)]
pub struct Contention {
    records: Mutex<Records>,
}

#[derive(Debug, Default)]
struct Records {
    /// Records that a transaction of this node is about to change without a lease.
    bypassed: HashSet<u64>,
    /// Records with any heat.
    warm: HashMap<u64, Warm>,
    /// Scans by which several transactions have found the same record to change, and until when they are hot.
    scans: HashMap<u64, Instant>,
}

#[derive(Debug, Clone, Copy)]
struct Warm {
    heat: u32,
    hot_since: Option<Instant>,
}

/// Permission to change records without a lease. Dropping it does not change their heat.
pub struct Bypass {
    contention: Arc<Contention>,
    keys: BTreeSet<RecordKey>,
    hashes: Vec<u64>,
}

impl Contention {
    /// Permission to go without a lease; `None`: one of the records is hot, or is in another bypass.
    pub(super) fn bypass(self: &Arc<Self>, keys: BTreeSet<RecordKey>) -> Option<Bypass> {
        let hashes: Vec<u64> = keys.iter().map(hash).collect();
        let is_free = self.records.lock().bypass(&hashes, runtime::now());
        is_free.then(|| Bypass { contention: Arc::clone(self), keys, hashes })
    }

    /// One meeting is enough: the transaction closest to the leader hardly ever loses, and has to queue too.
    pub fn heat_scan(&self, scan: &RecordKey) {
        let now = runtime::now();
        let scans = &mut self.records.lock().scans;
        scans.retain(|_, until| now < *until);
        if scans.len() < WARM_MAX {
            scans.insert(hash(scan), now + HOT_FOR);
        }
    }

    /// Those of the scans that are hot.
    pub fn hot_scans(&self, scans: impl Iterator<Item = RecordKey>) -> Vec<RecordKey> {
        let hot = &self.records.lock().scans;
        if hot.is_empty() {
            return Vec::new();
        }
        scans.filter(|scan| hot.get(&hash(scan)).is_some_and(|until| runtime::now() < *until)).collect()
    }
}

impl Records {
    fn bypass(&mut self, hashes: &[u64], now: Instant) -> bool {
        if hashes.iter().any(|hash| self.is_hot(*hash, now)) {
            return false;
        }

        let met: Vec<u64> = hashes.iter().copied().filter(|hash| self.bypassed.contains(hash)).collect();
        if !met.is_empty() {
            met.into_iter().for_each(|hash| self.warm_up(hash, now));
            return false;
        }

        self.bypassed.extend(hashes);
        true
    }

    fn is_hot(&mut self, hash: u64, now: Instant) -> bool {
        let Some(warm) = self.warm.get_mut(&hash) else { return false };
        if warm.hot_since.is_some_and(|since| now.saturating_duration_since(since) >= HOT_FOR) {
            *warm = Warm { heat: RETEST_HEAT, hot_since: None };
        }
        warm.hot_since.is_some()
    }

    fn warm_up(&mut self, hash: u64, now: Instant) {
        if self.warm.len() >= WARM_MAX && !self.warm.contains_key(&hash) {
            // A record that is never used again never cools. The contended records warm up again at once.
            self.warm.clear();
        }

        let warm = self.warm.entry(hash).or_insert(Warm { heat: 0, hot_since: None });
        warm.heat += MEETING_HEAT;
        if warm.heat >= HOT && warm.hot_since.is_none() {
            warm.hot_since = Some(now);
        }
    }

    fn cool_down(&mut self, hash: u64) {
        let Some(warm) = self.warm.get_mut(&hash) else { return };
        warm.heat = warm.heat.saturating_sub(1);
        if warm.heat == 0 {
            self.warm.remove(&hash);
        }
    }
}

impl Bypass {
    /// No other transaction has changed the records in between.
    pub fn note_no_meeting(self) {
        let mut records = self.contention.records.lock();
        self.hashes.iter().for_each(|hash| records.cool_down(*hash));
    }

    /// Another transaction has changed a record first. Returns the records, for leases.
    pub fn note_meeting(mut self) -> BTreeSet<RecordKey> {
        let now = runtime::now();
        let mut records = self.contention.records.lock();
        self.hashes.iter().for_each(|hash| records.warm_up(*hash, now));
        std::mem::take(&mut self.keys)
    }
}

impl Drop for Bypass {
    fn drop(&mut self) {
        let mut records = self.contention.records.lock();
        for hash in &self.hashes {
            records.bypassed.remove(hash);
        }
    }
}

/// The same in each process, so that a simulation runs the same way each time.
fn hash(key: &RecordKey) -> u64 {
    let mut hasher = DefaultHasher::new();
    key.hash(&mut hasher);
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use tabularaft_schema::TableId;

    use super::*;

    fn record_keys(keys: &'static str) -> BTreeSet<RecordKey> {
        keys.split(' ').map(|key| (TableId(1), Bytes::from(key))).collect()
    }

    #[test]
    fn one_of_a_node_goes_without_a_lease_at_a_time() {
        let contention = Arc::new(Contention::default());
        let first = contention.bypass(record_keys("a b")).unwrap();
        assert!(contention.bypass(record_keys("b c")).is_none());
        let elsewhere = contention.bypass(record_keys("c")).unwrap();
        first.note_no_meeting();
        assert!(contention.bypass(record_keys("b")).is_some());
        assert_eq!(elsewhere.note_meeting(), record_keys("c"));
    }

    #[test]
    fn a_record_is_hot_after_some_meetings_and_is_tried_again_later() {
        let mut records = Records::default();
        let mut now = runtime::now();
        let is_free = |records: &mut Records, now| {
            let is_free = records.bypass(&[7], now);
            records.bypassed.clear();
            is_free
        };
        for _ in 0..HOT / MEETING_HEAT {
            assert!(is_free(&mut records, now));
            records.warm_up(7, now);
        }
        assert!(!is_free(&mut records, now));
        now += HOT_FOR;
        assert!(is_free(&mut records, now));
        records.warm_up(7, now);
        records.warm_up(7, now);
        assert!(!is_free(&mut records, now), "it is hot still");
    }

    #[test]
    fn who_is_mostly_alone_never_needs_a_lease_and_is_forgotten() {
        let mut records = Records::default();
        let now = runtime::now();
        for _ in 0..100 {
            records.warm_up(7, now);
            (0..MEETING_HEAT).for_each(|_| records.cool_down(7));
            assert!(records.bypass(&[7], now));
            records.bypassed.clear();
        }
        assert!(records.warm.is_empty());
    }

    #[test]
    fn more_records_than_are_remembered_are_just_not_remembered() {
        let mut records = Records::default();
        let now = runtime::now();
        (0..2 * WARM_MAX as u64).for_each(|hash| records.warm_up(hash, now));
        assert_eq!(records.warm.len(), WARM_MAX);
    }
}
