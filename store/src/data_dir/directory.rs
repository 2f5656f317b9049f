//! An open, locked data directory, and the names of its files.

use std::fs::TryLockError;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;

use super::error::DataDirError;
use crate::os::files::{DiskFile, FileKind, FileSystem, Opening, OsFiles};
use crate::os::{ownership, page_cache};

// Persistent: add, never change or reuse.
pub(super) const LOCK: &str = "LOCK";
pub(crate) const IDENTITY: &str = "identity";
pub(super) const LOG: &str = "log";
pub(crate) const TABLES: &str = "tables.redb";
pub(crate) const LOCAL: &str = "local";
const DATABASE_ENDING: &str = ".redb";
const EXPORTS: &str = "exports";

/// A data directory that this process holds alone, until it is dropped.
///
/// The lock is the operating system's, so it ends with the process, however that ends; it does not hold between machines
/// that share a network file system.
#[derive(Debug)]
pub struct DataDir {
    pub(super) path: PathBuf,
    pub(super) files: Arc<dyn FileSystem>,
    /// See `identity_watch.rs`.
    pub(super) saved_identity: Mutex<Option<Arc<dyn DiskFile>>>,
    /// Holds the lock as long as it is open.
    _lock: Arc<dyn DiskFile>,
}

impl DataDir {
    /// Opens a data directory, created with mode 0700 if need be, and takes its lock. A retirement or restoration that a
    /// crash interrupted is resolved: an unfinished retirement is taken back, an unfinished restoration is finished.
    ///
    /// What root creates through [`files`](Self::files) belongs to the user whose node has the directory.
    ///
    /// # Errors
    /// [`DataDirError::InUse`] if another process, or another handle of this one, has it open. [`DataDirError::Io`] if the
    /// directory is another user's, and this process cannot give files to that user; nothing has changed then.
    pub fn open(path: impl AsRef<Path>) -> Result<Self, DataDirError> {
        Self::open_on(path, Arc::new(OsFiles))
    }

    /// The same, in a file system of the caller's.
    ///
    /// # Errors
    /// As [`open`](Self::open).
    pub fn open_on(path: impl AsRef<Path>, files: Arc<dyn FileSystem>) -> Result<Self, DataDirError> {
        let path = path.as_ref().to_owned();
        let fail =
            |doing, error| DataDirError::io(&path, doing, ownership::explain_denial(error, &path, &path));
        files.ensure_dir(&path).map_err(|error| fail("create", error))?;

        // Before the lock, which is the first file that is written.
        let files = match files.is_plain_os() {
            true => ownership::files_of(&path, &[IDENTITY, LOCK]).map_err(|error| fail("use", error))?,
            false => files,
        };

        let lock = take_lock(&path, files.as_ref())?;
        let dir = Self { path, files, saved_identity: Mutex::default(), _lock: lock };
        dir.resolve_interrupted_retirement()?;
        Ok(dir)
    }

    /// Creates a directory that takes the place of another, if it is missing. If root does so, the new directory gets the
    /// owner of the file or folder `model`.
    #[doc(hidden)]
    pub fn create_like(path: &Path, model: &Path) -> Result<(), DataDirError> {
        ownership::create_dir_like(path, model)
            .map_err(|error| DataDirError::io(path, "create", ownership::explain_denial(error, path, path)))
    }

    /// The directory itself.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The file system it was opened in. Every file in the directory must be created through this.
    #[must_use]
    pub fn files(&self) -> &Arc<dyn FileSystem> {
        &self.files
    }

    /// The size of the directory's whole volume; `u64::MAX` if the volume does not say.
    #[doc(hidden)]
    #[must_use]
    pub fn capacity_bytes(&self) -> u64 {
        self.files.capacity_bytes(&self.path)
    }

    /// Where the Raft log is. May not exist.
    #[must_use]
    pub fn log_dir(&self) -> PathBuf {
        self.path.join(LOG)
    }

    /// Where the identity is. May not exist.
    #[must_use]
    pub fn identity_file(&self) -> PathBuf {
        self.path.join(IDENTITY)
    }

    /// Where exports go. May not exist.
    #[must_use]
    pub fn exports_dir(&self) -> PathBuf {
        self.path.join(EXPORTS)
    }

    /// Drops the page cache of the databases, which must be closed, so that the next reads come from the disk.
    /// On a system that cannot drop it, the files are written again.
    ///
    /// # Errors
    /// As the operating system's.
    pub fn drop_database_caches(&self) -> io::Result<()> {
        for folder in [&self.path, &self.path.join(LOCAL)] {
            let names = if self.files.is_dir(folder)? { self.files.names(folder)? } else { Vec::new() };
            for name in names.iter().filter(|name| name.to_string_lossy().ends_with(DATABASE_ENDING)) {
                page_cache::match_disk(self.files.open(&folder.join(name), Opening::Existing)?.as_ref())?;
            }
        }
        Ok(())
    }

    pub(super) fn kind(&self, path: &Path) -> Result<Option<FileKind>, DataDirError> {
        self.files.kind(path).map_err(|error| DataDirError::io(path, "look for", error))
    }

    pub(super) fn sync(&self, dir: &Path) -> Result<(), DataDirError> {
        self.files.sync_dir(dir).map_err(|error| DataDirError::io(dir, "sync", error))
    }
}

/// Whether the directory holds data that only a node with an identity can have written.
pub(crate) fn holds_data(dir: &Path, files: &dyn FileSystem) -> io::Result<bool> {
    Ok(files.exists(&dir.join(LOG))? || files.exists(&dir.join(TABLES))?)
}

/// Takes the lock and writes its holder into it, for the error message of other processes.
fn take_lock(dir: &Path, files: &dyn FileSystem) -> Result<Arc<dyn DiskFile>, DataDirError> {
    let path = dir.join(LOCK);
    let fail = |doing, error| DataDirError::io(&path, doing, error);
    let lock = match files.lock(&path) {
        Ok(lock) => lock,
        Err(TryLockError::WouldBlock) => {
            // What the holder wrote is a courtesy; without it the message is merely less helpful.
            let by =
                files.read(&path).ok().and_then(|bytes| String::from_utf8(bytes).ok()).unwrap_or_default();
            let by = if by.trim().is_empty() { "another process" } else { by.trim() };
            return Err(DataDirError::InUse { path: dir.to_owned(), by: by.to_owned() });
        }
        Err(TryLockError::Error(error)) => return Err(fail("lock", error)),
    };
    let holder = format!("process {}\n", std::process::id());
    lock.set_len(0)
        .and_then(|()| lock.write_all_at(holder.as_bytes(), 0))
        .map_err(|error| fail("write", error))?;
    Ok(lock)
}
