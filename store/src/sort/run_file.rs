//! The temporary file that holds the runs of one sort.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use super::reserve::reserve_bytes;
use crate::error::StoreError;
use crate::os::files::{DiskFile, FileSystem, Opening};

// Persistent: add, never change or reuse.
const NAME_BEGINNING: &str = "sort-";
const NAME_ENDING: &str = ".tmp";

/// What the errors of a sort say was being done.
const SORTING: &str = "sorting records or index entries in";

/// Counts for the whole process, since a sort may outlive its store and meet a sort of the next store.
static NEXT_NUMBER: AtomicU64 = AtomicU64::new(1);

/// A file in the data directory whose name is removed at once, so that its space is free again however the sort ends.
/// It is never synced.
pub(super) struct RunFile {
    file: Arc<dyn DiskFile>,
    files: Arc<dyn FileSystem>,
    dir: PathBuf,
    end: AtomicU64,
    /// What the runs leave free on the volume.
    reserve_bytes: u64,
}

/// Where a block is in the file. The checksum stays in memory, so a lost or misdirected write shows too.
pub(super) struct Extent {
    offset: u64,
    bytes: usize,
    checksum: u32,
}

impl RunFile {
    pub(super) fn create(
        dir: &Path,
        files: &Arc<dyn FileSystem>,
        checkpoint_bytes: usize,
    ) -> Result<Self, StoreError> {
        let reserve_bytes = reserve_bytes(files.free_bytes(dir).unwrap_or(u64::MAX), checkpoint_bytes);
        let number = NEXT_NUMBER.fetch_add(1, Ordering::Relaxed);
        let path = dir.join(format!("{NAME_BEGINNING}{number}{NAME_ENDING}"));

        let file = files.open(&path, Opening::Emptied).map_err(|error| failed(dir, error))?;
        files.remove_file(&path).map_err(|error| failed(dir, error))?;

        Ok(Self {
            file,
            files: Arc::clone(files),
            dir: dir.to_owned(),
            end: AtomicU64::new(0),
            reserve_bytes,
        })
    }

    /// Refuses a run that would take of the reserve.
    pub(super) fn check_room_for(&self, run_bytes: usize) -> Result<(), StoreError> {
        let free_bytes = self.files.free_bytes(&self.dir).unwrap_or(u64::MAX);
        if run_bytes as u64 + self.reserve_bytes <= free_bytes {
            return Ok(());
        }

        let why = format!("the volume has only {free_bytes} free bytes; free some space and try again");
        Err(failed(&self.dir, io::Error::new(io::ErrorKind::StorageFull, why)))
    }

    pub(super) fn append(&self, block: &[u8]) -> Result<Extent, StoreError> {
        let offset = self.end.fetch_add(block.len() as u64, Ordering::Relaxed);
        self.file.write_all_at(block, offset).map_err(|error| failed(&self.dir, error))?;

        Ok(Extent { offset, bytes: block.len(), checksum: crc32c::crc32c(block) })
    }

    /// Replaces the content of `block`.
    pub(super) fn read(&self, extent: &Extent, block: &mut Vec<u8>) -> Result<(), StoreError> {
        block.resize(extent.bytes, 0);
        self.file.read_exact_at(block, extent.offset).map_err(|error| failed(&self.dir, error))?;

        if crc32c::crc32c(block) != extent.checksum {
            let why = "the disk has returned other bytes than were written; check the disk";
            return Err(failed(&self.dir, io::Error::new(io::ErrorKind::InvalidData, why)));
        }
        Ok(())
    }
}

/// Never [`StoreError::DiskFull`] or [`StoreError::Damaged`]: their ways out are those for a store that has failed.
fn failed(dir: &Path, source: io::Error) -> StoreError {
    StoreError::Io { doing: SORTING, file: dir.to_owned(), source }
}

/// Whether a sort has failed only because its volume is too full.
pub(crate) fn is_lack_of_room(error: &StoreError) -> bool {
    let StoreError::Io { doing: SORTING, source, .. } = error else { return false };
    matches!(source.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}

/// Whether a sort has failed only because the process, or the system, has too many open files.
pub(crate) fn is_lack_of_descriptors(error: &StoreError) -> bool {
    const ENFILE: i32 = 23;
    const EMFILE: i32 = 24;

    let StoreError::Io { doing: SORTING, source, .. } = error else { return false };
    cfg!(unix) && matches!(source.raw_os_error(), Some(ENFILE | EMFILE))
}

/// Removes the files of sorts whose names a crash has left in the data directory.
pub(crate) fn remove_leftovers(dir: &Path, files: &dyn FileSystem) -> Result<(), StoreError> {
    let names = files.names(dir).map_err(|error| StoreError::io("listing", dir, error))?;

    for name in names.iter().filter_map(|name| name.to_str()).filter(|name| is_run_file(name)) {
        let path = dir.join(name);
        files.remove_file(&path).map_err(|error| StoreError::io("removing", &path, error))?;
    }
    Ok(())
}

fn is_run_file(name: &str) -> bool {
    let number = name.strip_prefix(NAME_BEGINNING).and_then(|rest| rest.strip_suffix(NAME_ENDING));
    number.is_some_and(|number| number.parse::<u64>().is_ok())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::os::files::OsFiles;

    #[test]
    fn a_block_that_has_changed_on_disk_is_an_error() {
        let dir = tempfile::tempdir().unwrap();
        let files: Arc<dyn FileSystem> = Arc::new(OsFiles);
        let file = RunFile::create(dir.path(), &files, 0).unwrap();
        let first = file.append(b"first").unwrap();
        let second = file.append(b"second").unwrap();
        file.file.write_all_at(b"x", 7).unwrap();

        let mut block = Vec::new();
        file.read(&first, &mut block).unwrap();
        assert_eq!(block, b"first");

        let error = file.read(&second, &mut block).unwrap_err();
        assert!(error.to_string().contains("other bytes than were written"), "{error}");
        assert!(!is_lack_of_room(&error));
    }
}
