//! What all members know about the scheduled backups.

use serde::{Deserialize, Serialize};
use tabularaft_schema::Record;
use tabularaft_store::View;

use super::read;
use super::records::SingletonRecord;

/// The name of their periodic job.
pub(crate) const BACKUP_JOB: &str = "tabularaft-backup";
/// The key of a second record, whose `problem` is about a table that has become empty. Release 0.1.2 does not read it.
const EMPTIED_KEY: &str = "tabularaft-backup/emptied";

/// Persistent: the order of the fields is the format.
#[derive(Default, Record, Serialize, Deserialize)]
#[record(table = "tabularaft_backup", kind = "ordered-set", read_only, crate = "tabularaft_schema")]
pub(crate) struct BackupRecord {
    #[key]
    pub(crate) job: String,
    /// The location of the last attempt.
    pub(crate) to: String,
    /// When that was begun.
    pub(crate) tried_unix_ms: u64,
    /// What went wrong in it.
    pub(crate) problem: Option<String>,
    /// When the last backup that was verified was begun.
    pub(crate) good_unix_ms: Option<u64>,
}

impl BackupRecord {
    /// The default before the first attempt.
    pub(crate) fn of(view: &View) -> Self {
        read::get(view, BACKUP_JOB).ok().flatten().unwrap_or_default()
    }

    /// Whether a member offers to take the backups.
    pub(crate) fn has_candidate(view: &View) -> bool {
        read::named::<SingletonRecord>(view, BACKUP_JOB).is_ok_and(|members| !members.is_empty())
    }

    /// Names a backup that is kept only because a table has become empty.
    pub(crate) fn emptied_warning(view: &View) -> Option<String> {
        read::get::<Self>(view, EMPTIED_KEY).ok()??.problem
    }

    pub(crate) fn with_emptied_warning(warning: Option<String>) -> Self {
        Self { job: EMPTIED_KEY.to_owned(), problem: warning, ..Self::default() }
    }
}
