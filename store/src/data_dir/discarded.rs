//! The files of records that a join has discarded. They are kept for some days, in case the join was a mistake.
//! Files of another history than the cluster's are kept until an operator deletes them.
//!
//! The folder does not keep its name `retired-<n>`, because retired data prevents the founding of a cluster.

use std::collections::BTreeMap;
use std::path::PathBuf;

use tabularaft_schema::__private::LeanCollect;

use super::{DataDir, DataDirError, Retired};

/// Persistent.
const DISCARDED_PREFIX: &str = "discarded-";
/// Persistent.
const OLD_FILES_PREFIX: &str = "old-files-";

#[doc(hidden)]
impl DataDir {
    /// As [`discard`](Self::discard), but keeps the files in a folder that is named after this time.
    pub fn discard_keeping_files(&self, retired: &Retired, unix_ms: u64) -> Result<(), DataDirError> {
        self.keep_files(retired, DISCARDED_PREFIX, unix_ms)
    }

    /// As [`discard_keeping_files`](Self::discard_keeping_files), in a folder that no release deletes.
    pub fn keep_old_files(&self, retired: &Retired, unix_ms: u64) -> Result<(), DataDirError> {
        self.keep_files(retired, OLD_FILES_PREFIX, unix_ms)
    }

    /// The folders by their times, in milliseconds since 1970.
    pub fn discarded(&self) -> Result<BTreeMap<u64, PathBuf>, DataDirError> {
        self.kept_folders(DISCARDED_PREFIX)
    }

    /// The same for the folders of [`keep_old_files`](Self::keep_old_files).
    pub fn old_files(&self) -> Result<BTreeMap<u64, PathBuf>, DataDirError> {
        self.kept_folders(OLD_FILES_PREFIX)
    }

    fn keep_files(&self, retired: &Retired, prefix: &str, unix_ms: u64) -> Result<(), DataDirError> {
        let taken = self.kept_folders(prefix)?;
        let free_ms = (unix_ms..).find(|ms| !taken.contains_key(ms)).unwrap_or(unix_ms);
        self.discard_as(retired, Some(format!("{prefix}{free_ms}")))
    }

    fn kept_folders(&self, prefix: &str) -> Result<BTreeMap<u64, PathBuf>, DataDirError> {
        let names =
            self.files.names(&self.path).map_err(|error| DataDirError::io(&self.path, "list", error))?;
        let folders = names.iter().filter_map(|name| {
            let unix_ms = name.to_str()?.strip_prefix(prefix)?.parse().ok()?;
            Some((unix_ms, self.path.join(name)))
        });
        Ok(folders.lean_collect())
    }
}
