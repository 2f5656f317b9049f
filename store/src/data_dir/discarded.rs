//! The files of records that a join has discarded. They are kept for some days, in case the join was a mistake.
//!
//! The folder does not keep its name `retired-<n>`, because retired data prevents the founding of a cluster.

use std::collections::BTreeMap;
use std::path::PathBuf;

use tabularaft_schema::__private::LeanCollect;

use super::{DataDir, DataDirError, Retired};

/// Persistent.
const DISCARDED_PREFIX: &str = "discarded-";

#[doc(hidden)]
impl DataDir {
    /// As [`discard`](Self::discard), but keeps the files in a folder that is named after this time.
    pub fn discard_keeping_files(&self, retired: &Retired, unix_ms: u64) -> Result<(), DataDirError> {
        let taken = self.discarded()?;
        let free_ms = (unix_ms..).find(|ms| !taken.contains_key(ms)).unwrap_or(unix_ms);
        self.discard_as(retired, Some(format!("{DISCARDED_PREFIX}{free_ms}")))
    }

    /// The folders by their times, in milliseconds since 1970.
    pub fn discarded(&self) -> Result<BTreeMap<u64, PathBuf>, DataDirError> {
        let names =
            self.files.names(&self.path).map_err(|error| DataDirError::io(&self.path, "list", error))?;
        let folders = names.iter().filter_map(|name| {
            let unix_ms = name.to_str()?.strip_prefix(DISCARDED_PREFIX)?.parse().ok()?;
            Some((unix_ms, self.path.join(name)))
        });
        Ok(folders.lean_collect())
    }
}
