//! What all members know about the scheduled backups.

use serde::{Deserialize, Serialize};
use tabularaft_schema::Record;
use tabularaft_store::View;

use super::read;
use super::records::SingletonRecord;

/// The name of their periodic job.
pub const BACKUP_JOB: &str = "tabularaft-backup";
/// The job in a home cluster that backs up all shards.
pub const SHARDS_BACKUP_JOB: &str = "tabularaft-shards-backup";

/// Persistent: the order of the fields is the format.
#[derive(Default, Record, Serialize, Deserialize)]
#[record(table = "tabularaft_backup", kind = "ordered-set", read_only, crate = "tabularaft_schema")]
#[doc(hidden)]
pub struct BackupRecord {
    #[key]
    pub job: String,
    /// The location of the last attempt.
    pub to: String,
    /// When that was begun.
    pub tried_unix_ms: u64,
    /// What went wrong in it.
    pub problem: Option<String>,
    /// When the last backup that was verified was begun.
    pub good_unix_ms: Option<u64>,
}

impl BackupRecord {
    /// The default before the first attempt.
    pub fn of(view: &View, job: &str) -> Self {
        read::get(view, job).ok().flatten().unwrap_or_default()
    }

    /// Whether a member offers to take the backups.
    pub fn has_candidate(view: &View, job: &str) -> bool {
        read::named::<SingletonRecord>(view, job).is_ok_and(|members| !members.is_empty())
    }

    /// Names the backup from before a table restarted empty.
    pub fn emptied_warning(view: &View, job: &str) -> Option<String> {
        read::get::<Self>(view, emptied_key(job).as_str()).ok()??.problem
    }

    pub fn with_emptied_warning(job: &str, warning: Option<String>) -> Self {
        Self { job: emptied_key(job), problem: warning, ..Self::default() }
    }
}

/// The key of a second record, whose `problem` is about a table that has become empty.
fn emptied_key(job: &str) -> String {
    format!("{job}/emptied")
}
