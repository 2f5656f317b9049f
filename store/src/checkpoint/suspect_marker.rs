//! The empty file `NAME.suspect` beside a database, which tells the next opening that a page has failed its
//! verification. Without the marker, a node would open its damaged file again and again.
//!
//! The marker is not synced: if it is lost, the next read of the page raises the alarm again.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::error::StoreError;
use crate::os::atomic_file::unfinished;
use crate::os::files::{FileSystem, Opening};

/// The marker of one database file.
#[derive(Debug, Clone)]
pub(crate) struct SuspectMarker {
    files: Arc<dyn FileSystem>,
    path: PathBuf,
}

impl SuspectMarker {
    pub(crate) fn of(database: &Path, files: &Arc<dyn FileSystem>) -> Self {
        // Persistent: add, never change or reuse.
        Self { files: Arc::clone(files), path: unfinished(database, ".suspect") }
    }

    pub(crate) fn is_set(&self) -> Result<bool, StoreError> {
        self.files.exists(&self.path).map_err(|error| StoreError::io("looking for", &self.path, error))
    }

    pub(super) fn set(&self) {
        if let Err(error) = self.files.open(&self.path, Opening::Kept) {
            tracing::warn!(file = %self.path.display(), %error, "the marker of a damaged database was not written");
        }
    }

    pub(super) fn remove(&self) -> Result<(), StoreError> {
        if !self.is_set()? {
            return Ok(());
        }
        self.files.remove_file(&self.path).map_err(|error| StoreError::io("removing", &self.path, error))
    }
}
