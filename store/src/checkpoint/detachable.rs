//! The file under an open database, which is taken from it when a write fails and when the store is closed.
//!
//! Once redb has seen an I/O error, it refuses reads too. So it never sees that of a write:
//!
//! ```text
//! unsafe: a write fails -> redb sees a success -> later writes reach the file -> a commit lacks a page
//! safe:   a write fails -> the store has failed -> this and all later writes stay in memory -> no commit is reported
//! ```
//!
//! The file is then as after a crash at that write, and views keep reading the commits before it.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::RwLock;
use redb::StorageBackend as _;

use super::failure::StoreFailure;
use super::gathered_writes::GatheredWrites;
use super::trial::Trial;
use crate::error::StoreError;
use crate::os::file_watch::FileFault;
use crate::os::files::DiskFile;

#[derive(Debug)]
pub(super) struct DetachableFile {
    /// Each access holds the read lock, so none is under way when the state changes.
    state: RwLock<Attachment>,
    path: PathBuf,
    failure: Arc<StoreFailure>,
    written_bytes: AtomicU64,
    /// Its lock is taken before that of `state`.
    gathered: GatheredWrites,
}

#[derive(Debug)]
enum Attachment {
    /// There are no readers yet, so errors are passed on.
    Opening(Arc<dyn DiskFile>),
    Open(Arc<dyn DiskFile>),
    Failed(Trial),
    Closed,
}

impl DetachableFile {
    pub(super) fn new(path: &Path, file: Arc<dyn DiskFile>, failure: &Arc<StoreFailure>) -> Self {
        Self {
            state: RwLock::new(Attachment::Opening(file)),
            path: path.to_owned(),
            failure: Arc::clone(failure),
            written_bytes: AtomicU64::new(0),
            gathered: GatheredWrites::default(),
        }
    }

    /// How many bytes were written since the file was opened.
    pub(super) fn written_bytes(&self) -> u64 {
        self.written_bytes.load(Ordering::Relaxed)
    }

    /// From now on a failed write shows only as the failure of the store.
    pub(super) fn note_opened(&self) {
        let mut state = self.state.write();
        if let Attachment::Opening(file) = &*state {
            *state = Attachment::Open(Arc::clone(file));
        }
    }

    /// Holds writes back until the next sync, so that neighbours are written together.
    pub(super) fn gather_writes(&self) {
        self.gathered.begin();
    }

    /// Releases the file and its lock, although views may still hold the database.
    pub(super) fn close(&self) {
        *self.state.write() = Attachment::Closed;
    }

    fn write_now(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.change(|file| file.write_all_at(bytes, offset), |trial| trial.write(offset, bytes))
    }

    fn write_gathered(&self) -> io::Result<()> {
        self.gathered.release(|run, offset| self.write_now(run, offset))
    }

    /// Makes sure that the file has all earlier writes to these bytes.
    fn settle(&self, offset: u64, bytes: usize) -> io::Result<()> {
        if self.gathered.overlaps(offset, bytes) { self.write_gathered() } else { Ok(()) }
    }

    fn change(
        &self,
        on_disk: impl FnOnce(&dyn DiskFile) -> io::Result<()>,
        in_memory: impl FnOnce(&Trial) -> io::Result<()>,
    ) -> io::Result<()> {
        let changed = match &*self.state.read() {
            Attachment::Opening(file) => return on_disk(file.as_ref()),
            Attachment::Open(file) => on_disk(file.as_ref()),
            Attachment::Failed(trial) => return in_memory(trial),
            Attachment::Closed => return Err(closed()),
        };
        let Err(error) = changed else { return Ok(()) };
        // First, so that a commit finds the failure once any write has stayed in memory.
        self.failure.note(StoreError::io("using", &self.path, error));
        let mut state = self.state.write();
        if let Attachment::Open(file) = &*state {
            *state = Attachment::Failed(Trial::new(Arc::clone(file))?);
        }
        match &*state {
            Attachment::Failed(trial) => in_memory(trial),
            _ => Err(closed()),
        }
    }

    fn attached(&self) -> io::Result<Arc<dyn DiskFile>> {
        match &*self.state.read() {
            Attachment::Opening(file) | Attachment::Open(file) => Ok(Arc::clone(file)),
            Attachment::Failed(_) | Attachment::Closed => Err(closed()),
        }
    }
}

fn closed() -> io::Error {
    io::Error::other("the file is closed")
}

impl DiskFile for DetachableFile {
    fn len(&self) -> io::Result<u64> {
        match &*self.state.read() {
            Attachment::Opening(file) | Attachment::Open(file) => file.len(),
            Attachment::Failed(trial) => trial.len(),
            Attachment::Closed => Err(closed()),
        }
    }

    fn read_exact_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<()> {
        self.settle(offset, bytes.len())?;
        match &*self.state.read() {
            Attachment::Opening(file) | Attachment::Open(file) => file.read_exact_at(bytes, offset),
            Attachment::Failed(trial) => trial.read(offset, bytes),
            Attachment::Closed => Err(closed()),
        }
    }

    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.written_bytes.fetch_add(bytes.len() as u64, Ordering::Relaxed);
        self.settle(offset, bytes.len())?;
        if self.gathered.hold(offset, bytes) { Ok(()) } else { self.write_now(bytes, offset) }
    }

    fn set_len(&self, bytes: u64) -> io::Result<()> {
        self.write_gathered()?;
        self.change(|file| file.set_len(bytes), |trial| trial.set_len(bytes))
    }

    fn sync_data(&self) -> io::Result<()> {
        self.write_gathered()?;
        self.change(|file| file.sync_data(), |_| Ok(()))
    }

    fn reserve(&self, bytes: u64) -> io::Result<()> {
        self.attached()?.reserve(bytes)
    }

    fn hole_bytes_before(&self, end: u64) -> u64 {
        self.attached().map_or(0, |file| file.hole_bytes_before(end))
    }

    fn drop_cache(&self) -> io::Result<()> {
        self.attached()?.drop_cache()
    }

    fn fault_at(&self, path: &Path) -> Option<FileFault> {
        self.attached().ok()?.fault_at(path)
    }

    fn try_lock(&self) -> io::Result<bool> {
        self.attached()?.try_lock()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::os::files::{FileSystem as _, Opening, OsFiles};

    const FILE_BYTES: usize = 64;

    proptest! {
        #[test]
        fn gathering_changes_neither_what_is_read_nor_what_is_synced(
            steps in proptest::collection::vec((0..8, 0..FILE_BYTES - 4, 1..5usize), 0..60),
        ) {
            let dir = tempfile::tempdir().unwrap();
            let path = dir.path().join("file");
            let file = DetachableFile::new(&path, OsFiles.open(&path, Opening::Emptied).unwrap(), &Arc::default());
            file.set_len(FILE_BYTES as u64).unwrap();
            file.note_opened();

            let mut expected = vec![0; FILE_BYTES];
            for (number, (action, offset, bytes)) in (1..).zip(steps) {
                let part = &mut expected[offset..offset + bytes];
                if action == 0 {
                    let mut read = vec![0; bytes];
                    file.read_exact_at(&mut read, offset as u64).unwrap();
                    prop_assert_eq!(&read[..], &*part);
                } else {
                    part.fill(number);
                    file.gather_writes();
                    file.write_all_at(part, offset as u64).unwrap();
                }
            }
            file.sync_data().unwrap();
            prop_assert_eq!(std::fs::read(&path).unwrap(), expected);
        }
    }
}
