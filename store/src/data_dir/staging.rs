//! The folder `forming/`, in which a founder restores a backup before that data becomes the node's own.
//!
//! The folder is also a marker: while it exists beside no identity, a founding from a backup has not ended.

use std::path::PathBuf;

use super::directory::DataDir;
use super::error::DataDirError;

// Persistent: add, never change or reuse.
const FORMING: &str = "forming";
const STAGED: &str = "node";
const DOWNLOAD: &str = "download";

#[doc(hidden)]
impl DataDir {
    /// Whether a founding from a backup has begun and has not ended.
    ///
    /// # Errors
    /// [`DataDirError::Io`].
    pub fn is_staging(&self) -> Result<bool, DataDirError> {
        Ok(self.kind(&self.path.join(FORMING))?.is_some())
    }

    /// Sets the marker, and deletes what an earlier attempt has left in it.
    ///
    /// # Errors
    /// [`DataDirError::Io`].
    pub fn begin_staging(&self) -> Result<(), DataDirError> {
        let folder = self.path.join(FORMING);
        self.files.ensure_dir(&folder).map_err(|error| DataDirError::io(&folder, "create", error))?;

        self.remove(&self.staged_dir())?;
        self.remove(&self.download_dir())
    }

    /// The data directory of the node that restores.
    #[must_use]
    pub fn staged_dir(&self) -> PathBuf {
        self.path.join(FORMING).join(STAGED)
    }

    /// Where the backup is copied to.
    #[must_use]
    pub fn download_dir(&self) -> PathBuf {
        self.path.join(FORMING).join(DOWNLOAD)
    }

    /// Makes the staged data, whose node has stopped, the data of this directory. After a crash, the next open finds all of
    /// that data in place, or none. After an error, the same call may be made again.
    ///
    /// # Errors
    /// [`DataDirError::Io`].
    pub fn adopt_staged(&self) -> Result<(), DataDirError> {
        match self.kind(&self.staged_dir())? {
            Some(_) => self.take_in(&self.staged_dir()),
            None => self.resolve_interrupted_retirement(),
        }
    }

    /// Deletes the marker with its content, once the node has a cluster.
    ///
    /// # Errors
    /// [`DataDirError::Io`].
    pub fn end_staging(&self) -> Result<(), DataDirError> {
        if self.is_staging()? {
            self.remove(&self.path.join(FORMING))?;
            self.sync(&self.path)?;
        }
        Ok(())
    }
}
