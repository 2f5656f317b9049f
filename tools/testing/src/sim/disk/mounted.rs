//! The file system that a process sees of a simulated disk.

use std::ffi::OsString;
use std::fs::TryLockError;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use parking_lot::{Mutex, MutexGuard};
use tabularaft::internal::store::os::files::{DiskFile, FileKind, FileSystem, Opening};

use super::{Change, Item, Mounted, Power, State};
use crate::sim::file::Content;

impl Mounted {
    fn state(&self) -> io::Result<MutexGuard<'_, State>> {
        if self.alive.load(Ordering::Relaxed) {
            Ok(self.disk.state())
        } else {
            Err(io::Error::other("the process is dead"))
        }
    }

    fn handle(&self, content: Arc<Mutex<Content>>, lock: Option<PathBuf>) -> Arc<dyn DiskFile> {
        Arc::new(OpenFile { mounted: self.clone(), content, lock })
    }

    fn for_lookup(&self) -> io::Result<MutexGuard<'_, State>> {
        let mut state = self.state()?;
        let fails = state.fail_lookup_after == Some(0);
        state.fail_lookup_after = state.fail_lookup_after.and_then(|left| left.checked_sub(1));
        if fails {
            state.tally.count("lookup that failed");
            return Err(io::Error::other("the lookup failed (simulated)"));
        }
        Ok(state)
    }

    fn before_sync(&self) -> io::Result<()> {
        let mut state = self.state()?;
        match state.power {
            Power::LastsForSyncs(0) => {
                state.power = Power::Failed;
                state.tally.count("sync for which there was no power");
                self.alive.store(false, Ordering::Relaxed);
                return Err(io::Error::other("the power failed (simulated)"));
            }
            Power::LastsForSyncs(left) => state.power = Power::LastsForSyncs(left - 1),
            Power::Lasts | Power::Failed => {}
        }
        if !std::mem::take(&mut state.fail_next_sync) {
            return Ok(());
        }
        state.tally.count("sync that failed");
        Err(io::Error::other("the sync failed (simulated)"))
    }
}

impl FileSystem for Mounted {
    fn open(&self, path: &Path, opening: Opening) -> io::Result<Arc<dyn DiskFile>> {
        let mut state = self.state()?;
        let content = match (state.names.get(path), opening) {
            (Some(Item::Dir), _) => return Err(io::ErrorKind::IsADirectory.into()),
            (Some(Item::File(content)), _) => Arc::clone(content),
            (None, Opening::Existing) => return Err(io::ErrorKind::NotFound.into()),
            (None, _) => {
                state.may_create(path)?;
                let content = Arc::default();
                state.change(Change::Create(path.to_owned(), Item::File(Arc::clone(&content))))?;
                content
            }
        };
        drop(state);
        if opening == Opening::Emptied {
            content.lock().set_len(0);
        }
        Ok(self.handle(content, None))
    }

    fn lock(&self, path: &Path) -> Result<Arc<dyn DiskFile>, TryLockError> {
        self.open(path, Opening::Kept).map_err(TryLockError::Error)?;
        let mut state = self.state().map_err(TryLockError::Error)?;
        if state.locks.get(path).is_some_and(|holder| holder.load(Ordering::Relaxed)) {
            return Err(TryLockError::WouldBlock);
        }
        state.locks.insert(path.to_owned(), Arc::clone(&self.alive));
        let Some(Item::File(content)) = state.names.get(path).cloned() else {
            return Err(TryLockError::Error(io::ErrorKind::NotFound.into()));
        };
        Ok(self.handle(content, Some(path.to_owned())))
    }

    fn names(&self, dir: &Path) -> io::Result<Vec<OsString>> {
        let state = self.for_lookup()?;
        let inside = state.names.keys().filter(|name| name.parent() == Some(dir));
        Ok(inside.filter_map(|name| name.file_name().map(OsString::from)).collect())
    }

    fn kind(&self, path: &Path) -> io::Result<Option<FileKind>> {
        let kind = |item: &Item| if matches!(item, Item::Dir) { FileKind::Directory } else { FileKind::File };
        Ok(self.for_lookup()?.names.get(path).map(kind))
    }

    fn free_bytes(&self, _dir: &Path) -> io::Result<u64> {
        Ok(self.state()?.free_bytes())
    }

    fn create_dir_all(&self, dir: &Path) -> io::Result<()> {
        let mut state = self.state()?;
        let mut missing: Vec<&Path> = dir.ancestors().filter(|dir| !state.names.contains_key(*dir)).collect();
        missing.reverse();
        for dir in missing {
            state.change(Change::Create(dir.to_owned(), Item::Dir))?;
        }
        Ok(())
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let mut state = self.state()?;
        state.may_create(to)?;
        if !state.names.contains_key(from) {
            return Err(io::ErrorKind::NotFound.into());
        }
        state.change(Change::Rename(from.to_owned(), to.to_owned()))
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        let mut state = self.state()?;
        match state.names.get(path) {
            Some(Item::File(_)) => state.change(Change::Remove(path.to_owned())),
            Some(Item::Dir) => Err(io::ErrorKind::IsADirectory.into()),
            None => Err(io::ErrorKind::NotFound.into()),
        }
    }

    fn remove_dir(&self, dir: &Path) -> io::Result<()> {
        if !self.names(dir)?.is_empty() {
            return Err(io::ErrorKind::DirectoryNotEmpty.into());
        }
        self.remove_dir_all(dir)
    }

    fn remove_dir_all(&self, dir: &Path) -> io::Result<()> {
        let mut state = self.state()?;
        match state.names.get(dir) {
            Some(Item::Dir) => state.change(Change::Remove(dir.to_owned())),
            Some(Item::File(_)) => Err(io::ErrorKind::NotADirectory.into()),
            None => Err(io::ErrorKind::NotFound.into()),
        }
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.before_sync()?;
        let state = &mut *self.state()?;
        if state.journal.last().is_some_and(Change::moves_data) && state.fails_in_data_dir() {
            return Err(io::Error::other("a sync of the data directory failed (simulated)"));
        }
        let last = state.journal.iter().rposition(|change| change.concerns(dir));
        for change in state.journal.drain(..last.map_or(0, |last| last + 1)) {
            change.make(&mut state.durable);
        }
        Ok(())
    }
}

#[derive(Debug)]
struct OpenFile {
    mounted: Mounted,
    content: Arc<Mutex<Content>>,
    /// The path of the lock that this file holds, if any.
    lock: Option<PathBuf>,
}

impl OpenFile {
    fn content(&self) -> io::Result<MutexGuard<'_, Content>> {
        drop(self.mounted.state()?);
        Ok(self.content.lock())
    }

    /// Locking a data directory needs no space.
    fn take_space(&self, from: u64, upto: u64) -> io::Result<()> {
        let is_sparse = self.mounted.state()?.is_sparse;
        let more =
            if is_sparse { self.content()?.hole_bytes(from, upto) } else { upto.saturating_sub(self.len()?) };
        let mut state = self.mounted.state()?;
        if self.lock.is_some() { Ok(()) } else { state.take_space(more) }
    }
}

impl DiskFile for OpenFile {
    fn len(&self) -> io::Result<u64> {
        Ok(self.content()?.len())
    }

    fn read_exact_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<()> {
        if std::mem::take(&mut self.mounted.state()?.fail_next_read) {
            return Err(io::Error::other("the read failed (simulated)"));
        }
        let mut content = self.content()?;
        content.last_read_at = offset;
        content.read(bytes, offset)
    }

    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.take_space(offset, offset + bytes.len() as u64)?;
        self.content()?.write(bytes, offset);
        Ok(())
    }

    fn set_len(&self, bytes: u64) -> io::Result<()> {
        if bytes > self.len()? {
            self.take_space(bytes, bytes)?;
        }
        self.content()?.set_len(bytes);
        Ok(())
    }

    /// Only checks for space: a simulated file takes as much of the volume as it is long.
    fn reserve(&self, bytes: u64) -> io::Result<()> {
        self.take_space(0, bytes)
    }

    fn hole_bytes_before(&self, end: u64) -> u64 {
        let is_sparse = self.mounted.state().is_ok_and(|state| state.is_sparse);
        if is_sparse { self.content.lock().hole_bytes(0, end).min(end) } else { 0 }
    }

    fn sync_data(&self) -> io::Result<()> {
        self.mounted.before_sync()?;
        self.content()?.sync();
        Ok(())
    }
}

impl Drop for OpenFile {
    fn drop(&mut self) {
        if let (Some(path), Ok(mut state)) = (&self.lock, self.mounted.state()) {
            state.locks.remove(path);
        }
    }
}
