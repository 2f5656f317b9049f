//! Progress of work on the records of a table.

use serde::{Deserialize, Serialize};

/// The progress of copying, building or checking a table's records.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    /// Records done.
    pub records: u64,
    /// Records to do; 0 before that is known. It may grow while records are written.
    pub records_total: u64,
    /// Bytes done; 0 where only records are counted.
    pub bytes: u64,
    /// Bytes to do; 0 if that is not known.
    pub bytes_total: u64,
}

impl Progress {
    /// The progress of work that counts records only.
    #[doc(hidden)]
    pub fn of_records(records: u64, records_total: u64) -> Self {
        Self { records, records_total, bytes: 0, bytes_total: 0 }
    }
}

/// Receives the progress.
pub type OnProgress<'a> = dyn Fn(Progress) + Send + Sync + 'a;
