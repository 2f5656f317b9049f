//! The progress of a build, which the builder shares with the views.

use std::sync::atomic::{AtomicU64, Ordering};

/// How far the building of an index is.
#[derive(Debug, Default)]
pub(crate) struct BuildProgress {
    records: AtomicU64,
    records_total: u64,
}

impl BuildProgress {
    pub(crate) fn new(records_total: u64) -> Self {
        Self { records: AtomicU64::new(0), records_total }
    }

    pub(crate) fn reached(&self, records: u64) {
        self.records.store(records, Ordering::Relaxed);
    }

    /// Records read so far, and how many there are to read.
    pub(crate) fn get(&self) -> (u64, u64) {
        (self.records.load(Ordering::Relaxed), self.records_total)
    }
}
