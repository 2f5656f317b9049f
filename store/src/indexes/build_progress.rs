//! The progress of a build, which the builder shares with the views.

use std::sync::atomic::{AtomicU64, Ordering};

use tabularaft_schema::TableName;

/// The log shows the progress after each tenth of the records, but not more often than after this many.
const RECORDS_PER_LOG_LINE_MIN: u64 = 50_000;

/// How far the building of an index is.
#[derive(Debug, Default)]
pub(crate) struct BuildProgress {
    records: AtomicU64,
    records_total: u64,
    /// `Some` while the build cannot begin until its volume has this many free bytes.
    pub(super) awaited_free_bytes: Option<u64>,
}

impl BuildProgress {
    pub(crate) fn new(records_total: u64) -> Self {
        Self { records: AtomicU64::new(0), records_total, awaited_free_bytes: None }
    }

    /// That of a build that has not begun.
    pub(super) fn waiting(awaited_free_bytes: Option<u64>) -> Self {
        Self { awaited_free_bytes, ..Self::default() }
    }

    pub(crate) fn reached(&self, records: u64) {
        self.records.store(records, Ordering::Relaxed);
    }

    /// Records read so far, and how many there are to read.
    pub(crate) fn get(&self) -> (u64, u64) {
        (self.records.load(Ordering::Relaxed), self.records_total)
    }
}

pub(super) fn records_per_log_line(records_total: u64) -> u64 {
    (records_total / 10).max(RECORDS_PER_LOG_LINE_MIN)
}

pub(super) fn log_progress(table: &TableName, index: &str, records: u64, records_total: u64) {
    tracing::info!(%table, index, records, records_total, "a secondary index is being built");
}
