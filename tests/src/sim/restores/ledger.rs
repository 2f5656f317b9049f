//! The numbers that clients were given. No restore or recovery resets the ledger.

use std::collections::{BTreeMap, BTreeSet};

use super::history::{History, Stamp};

#[derive(Default)]
pub(super) struct Ledger {
    pub(super) history: History,
    requests: u64,
    /// The value that each version of each key names.
    versions: BTreeMap<(u64, u64), Stamp>,
    pub(super) highest_version: u64,
    /// By the name of the lock.
    fencing_numbers: BTreeMap<String, u64>,
    /// The ids of all histories.
    pub(super) ids: BTreeSet<u64>,
    /// The earliest end that each key was given. A build without the field keeps the end of the record that it overwrites.
    ends_unix_ms: BTreeMap<u64, u64>,
    /// How many records the founder's table must have when a client first reaches the founder.
    pub(super) founding_records_min: u64,
    pub(super) violation: Option<String>,
}

impl Ledger {
    /// The number of the next request, which is also the stamp that the request writes.
    pub(super) fn next_request(&mut self) -> u64 {
        self.requests += 1;
        self.requests
    }

    pub(super) fn violate(&mut self, why: String) {
        self.violation.get_or_insert(why);
    }

    /// `floor` was the highest acknowledged version when the write was sent.
    pub(super) fn note_write(&mut self, key: u64, version: u64, stamp: Stamp, floor: u64) {
        if version <= floor {
            self.violate(format!(
                "versions went back: record {key} got {version:#x} after a write got {floor:#x}"
            ));
        }
        self.note_version(key, version, stamp);
    }

    pub(super) fn note_version(&mut self, key: u64, version: u64, stamp: Stamp) {
        self.highest_version = self.highest_version.max(version);
        let known = *self.versions.entry((key, version)).or_insert(stamp);
        if known != stamp {
            self.violate(format!(
                "version {version:#x} of record {key} names the writes {known} and {stamp}"
            ));
        }
    }

    /// The keys and versions that clients have seen, and that the table no longer has.
    pub(super) fn versions_besides(&self, present: &BTreeSet<(u64, u64)>) -> Vec<(u64, u64)> {
        self.versions.keys().filter(|known| !present.contains(known)).copied().collect()
    }

    pub(super) fn fencing_number(&self, lock: &str) -> u64 {
        self.fencing_numbers.get(lock).copied().unwrap_or(0)
    }

    /// `floor` was the lock's highest number when the lock was requested.
    pub(super) fn note_grant(&mut self, lock: &str, number: u64, floor: u64) {
        if number <= floor {
            self.violate(format!("fencing numbers went back: lock {lock} got {number:#x} after {floor:#x}"));
        }
        self.fencing_numbers.insert(lock.to_owned(), number.max(self.fencing_number(lock)));
    }

    pub(super) fn note_id(&mut self, id: u64) {
        self.ids.insert(id);
        if !self.history.ids.insert(id) {
            self.violate(format!("the sequence gave the id {id} twice"));
        }
    }

    /// A client has reached a founder, whose table has these records. `None`: the founder has no table.
    pub(super) fn note_founder(&mut self, records: Option<u64>) {
        if records.is_none_or(|records| records < self.founding_records_min) {
            self.violate(format!(
                "a client has reached a founder with {records:?} records, and the backup has {} that last",
                self.founding_records_min
            ));
        }
    }

    pub(super) fn note_end(&mut self, key: u64, unix_ms: u64) {
        self.ends_unix_ms.entry(key).or_insert(unix_ms);
    }

    pub(super) fn ended_keys(&self, unix_ms: u64) -> BTreeSet<u64> {
        self.ends_unix_ms.iter().filter(|(_, end_ms)| **end_ms <= unix_ms).map(|(key, _)| *key).collect()
    }
}
