//! Empty files beside a database, which tell its next opening that a page has failed its verification.
//!
//! | file | says |
//! |---|---|
//! | `NAME.suspect` | a page did not match: the whole file has to be checked |
//! | `NAME.cleared` | such a check has once found the file intact |
//!
//! Without the first, a node would open its damaged file again and again. One false alarm may be a read that went wrong
//! once. After a second, the verifier is taken to misread the file, and both markers stay until an operator deletes them.
//!
//! Markers are not synced: if one is lost, the next read of the page raises the alarm again.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::error::StoreError;
use crate::os::atomic_file::unfinished;
use crate::os::files::{FileSystem, Opening};

/// The markers of one database file.
#[derive(Debug, Clone)]
pub(crate) struct Markers {
    files: Arc<dyn FileSystem>,
    pub(super) suspect: PathBuf,
    cleared: PathBuf,
}

/// What the markers say.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Alarm {
    None,
    First,
    /// An earlier alarm was false.
    Repeated,
}

impl Markers {
    pub(crate) fn of(database: &Path, files: &Arc<dyn FileSystem>) -> Self {
        // Persistent: add, never change or reuse.
        let suspect = unfinished(database, ".suspect");
        let cleared = unfinished(database, ".cleared");
        Self { files: Arc::clone(files), suspect, cleared }
    }

    pub(crate) fn alarm(&self) -> Result<Alarm, StoreError> {
        if !self.exists(&self.suspect)? {
            return Ok(Alarm::None);
        }
        Ok(if self.exists(&self.cleared)? { Alarm::Repeated } else { Alarm::First })
    }

    pub(super) fn raise_alarm(&self) {
        if let Err(error) = self.files.open(&self.suspect, Opening::Kept) {
            tracing::warn!(file = %self.suspect.display(), %error, "the marker of a damaged database was not written");
        }
    }

    pub(super) fn note_false_alarm(&self) -> Result<(), StoreError> {
        let renamed = self.files.rename(&self.suspect, &self.cleared);
        renamed.map_err(|error| StoreError::io("renaming", &self.suspect, error))
    }

    /// Removes what an earlier file of the same name has left.
    pub(super) fn remove(&self) -> io::Result<()> {
        for marker in [&self.suspect, &self.cleared] {
            if self.files.exists(marker)? {
                self.files.remove_file(marker)?;
            }
        }
        Ok(())
    }

    fn exists(&self, marker: &Path) -> Result<bool, StoreError> {
        self.files.exists(marker).map_err(|error| StoreError::io("looking for", marker, error))
    }
}
