//! The database's storage, on a file of the file system interface.

use std::io;
use std::ops::{Bound, Range};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use parking_lot::{Mutex, MutexGuard};
use redb::{BackendError, StorageBackend};

use super::failure::StoreFailure;
use super::suspect_marker::SuspectMarker;
use super::sync_pace::SyncPace;
use super::verifier::Verifier;
use crate::error::StoreError;
use crate::os::activity::note_step;
use crate::os::files::DiskFile;

/// One open file as redb sees it.
#[derive(Debug)]
pub(super) struct Backend {
    file: Arc<dyn DiskFile>,
    path: PathBuf,
    failure: Arc<StoreFailure>,
    /// Updated only while the file is being opened, when the caller holds it.
    watch: Weak<Watch>,
    /// `None`: pages are trusted, because the whole file is checked when it is opened.
    verification: Option<(Verifier, SuspectMarker)>,
    unsynced_bytes: AtomicU64,
    pace: SyncPace,
}

/// What has happened to the file while it was opened.
#[derive(Debug, Default)]
pub(super) struct Watch(Mutex<Watched>);

#[derive(Debug, Default)]
struct Watched {
    /// The bytes read last: where verification fails, this is the damaged page.
    last_read: Range<u64>,
    /// The first I/O error. Errors that redb reports after it say nothing about the file's content.
    failure: Option<io::Error>,
}

impl Backend {
    pub(super) fn new(
        path: &Path,
        file: Arc<dyn DiskFile>,
        failure: &Arc<StoreFailure>,
        watch: &Arc<Watch>,
        verification: Option<(Verifier, SuspectMarker)>,
        pace: SyncPace,
    ) -> Self {
        Self {
            file,
            path: path.to_owned(),
            failure: Arc::clone(failure),
            watch: Arc::downgrade(watch),
            verification,
            unsynced_bytes: AtomicU64::new(0),
            pace,
        }
    }

    /// Fails the store. redb gets an error in place of the page, so it can neither serve nor copy the page.
    fn damaged(&self, marker: &SuspectMarker, page: Range<u64>) -> io::Error {
        let Range { start, end } = page;
        tracing::error!(file = %self.path.display(), start, end, "a page of the database is damaged");
        // The marker comes first: the store may be opened again as soon as it has failed.
        marker.set();

        let why = format!("a page is not as it was written; noticed in bytes {start} to {end}");
        self.failure.note(StoreError::damaged_database(&self.path, &why));
        io::Error::new(io::ErrorKind::InvalidData, why)
    }

    /// Returns the result, and records its error: after one, redb rejects all further operations, so the whole store
    /// has failed.
    fn noted<T>(&self, result: io::Result<T>) -> io::Result<T> {
        note_step();
        if let Err(error) = &result {
            let copy = || io::Error::new(error.kind(), error.to_string());
            // If the file is too short, redb reports what is wrong with it.
            let is_too_short = error.kind() == io::ErrorKind::UnexpectedEof;
            if let Some(watch) = self.watch.upgrade().filter(|_| !is_too_short) {
                watch.watched().failure.get_or_insert_with(copy);
            }
            self.failure.note(StoreError::io("using", &self.path, copy()));
        }
        result
    }
}

impl Watch {
    pub(super) fn note_read(&self, offset: u64, bytes: usize) {
        self.watched().last_read = offset..offset.saturating_add(bytes as u64);
    }

    pub(super) fn last_read(&self) -> Range<u64> {
        self.watched().last_read.clone()
    }

    pub(super) fn take_failure(&self) -> Option<io::Error> {
        self.watched().failure.take()
    }

    fn watched(&self) -> MutexGuard<'_, Watched> {
        self.0.lock()
    }
}

impl StorageBackend for Backend {
    fn len(&self) -> io::Result<u64> {
        self.noted(self.file.len())
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        if let Some(watch) = self.watch.upgrade() {
            watch.note_read(offset, out.len());
        }
        let read = self.file.read_exact_at(out, offset);
        let Some((verifier, marker)) = &self.verification else { return self.noted(read) };
        let is_damaged = match &read {
            Ok(()) => !verifier.accepts(offset, out),
            // The file ends before the page.
            Err(error) => error.kind() == io::ErrorKind::UnexpectedEof,
        };
        if is_damaged {
            return Err(self.damaged(marker, offset..offset + out.len() as u64));
        }
        self.noted(read)
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.noted(self.file.set_len(len))
    }

    fn sync_data(&self) -> io::Result<()> {
        self.unsynced_bytes.store(0, Ordering::Relaxed);
        self.noted(self.file.sync_data())
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        if let Some((verifier, _)) = &self.verification {
            verifier.note_write(offset, data);
        }
        self.noted(self.file.write_all_at(data, offset))?;

        let bytes = data.len() as u64;
        if self.unsynced_bytes.fetch_add(bytes, Ordering::Relaxed) + bytes >= self.pace.part_bytes() {
            self.sync_data()?;
        }
        Ok(())
    }

    /// redb first asks to lock the whole file, which is all that a single writer needs.
    fn try_lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        match (start, end) {
            (Bound::Unbounded | Bound::Included(0), Bound::Unbounded) => Ok(self.file.try_lock()?),
            _ => Err(BackendError::Unsupported),
        }
    }

    /// The lock is released when the file is closed.
    fn unlock_range(&self, _start: Bound<u64>, _end: Bound<u64>) -> Result<(), BackendError> {
        Ok(())
    }
}
