//! The file a backup is written to.

use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::error::BackupError;
use crate::os::atomic_file::{rename_durably, unfinished};
use crate::os::files::{DiskFile, FileSystem, Opening, OsFiles};

const WRITE_BYTES: usize = 64 * 1024;

/// A file that gets its name only when it is complete: until then its name ends in `.part`, so that a partial
/// backup is never taken for a complete one. Dropping it unfinished removes it.
pub struct BackupFile {
    out: Option<BufWriter<Part>>,
    path: PathBuf,
}

/// The file while it is written, from front to back.
struct Part {
    file: Arc<dyn DiskFile>,
    path: PathBuf,
    bytes: u64,
    files: Arc<dyn FileSystem>,
}

impl BackupFile {
    /// Begins a file that will be called `path`, replacing what is there.
    ///
    /// # Errors
    /// It cannot be created.
    pub fn create(path: &Path) -> Result<Self, BackupError> {
        Self::create_on(path, Arc::new(OsFiles))
    }

    /// The same, in a file system of the caller's.
    ///
    /// # Errors
    /// It cannot be created.
    pub fn create_on(path: &Path, files: Arc<dyn FileSystem>) -> Result<Self, BackupError> {
        let part = unfinished(path, ".part");
        let file = files.open(&part, Opening::Emptied);
        let file = file.map_err(|error| BackupError::io("creating", &part, error))?;
        let part = Part { file, path: part, bytes: 0, files };
        Ok(Self { out: Some(BufWriter::with_capacity(WRITE_BYTES, part)), path: path.to_owned() })
    }

    /// Gives the file its name, after syncing it: if it were renamed first, a crash could leave a partial file
    /// under that name.
    ///
    /// # Durability
    /// File and name are on disk when this returns.
    ///
    /// # Errors
    /// It cannot be written; then a file that had this name before is unchanged, unless only the new name could not
    /// be made durable.
    pub fn finish(mut self) -> Result<(), BackupError> {
        let Some(out) = &mut self.out else { return Ok(()) };
        // If a step before the rename fails, dropping `self` removes the file.
        out.flush().map_err(|error| BackupError::io("writing", &self.path, error))?;
        let part = out.get_ref();
        part.file
            .sync_all()
            .and_then(|()| rename_durably(&part.path, &self.path, part.files.as_ref()))
            .map_err(|error| BackupError::io("writing", &self.path, error))?;
        self.out = None;
        Ok(())
    }
}

impl Write for BackupFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.out.as_mut().map_or(Ok(0), |out| out.write(bytes))
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.as_mut().map_or(Ok(()), Write::flush)
    }
}

impl Write for Part {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.file.write_all_at(bytes, self.bytes)?;
        self.bytes += bytes.len() as u64;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Drop for BackupFile {
    fn drop(&mut self) {
        if let Some(out) = self.out.take() {
            let (part, _) = out.into_parts();
            // The backup has failed already, and the ending `.part` marks the file as incomplete.
            let _ = part.files.remove_file(&part.path);
        }
    }
}
