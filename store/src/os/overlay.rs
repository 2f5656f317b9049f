//! A file system that reads a real folder, and keeps every change in memory.
//!
//! Opening a log or a database writes to it: a torn tail is cut, and an unclean stop is repaired. Through this overlay
//! that code runs as usual, and the real files are opened only for reading.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::fs::{self, File, TryLockError};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use litemap::LiteMap;
use parking_lot::Mutex;

use super::files::{DiskFile, FileKind, FileSystem, Opening};
use super::ownership::explain_denial;
use super::system;

const PAGE_BYTES: u64 = 4096;
/// The room that the overlay reports, so that compactions and index builds stop early. Writes beyond it succeed.
const ROOM_BYTES: u64 = 256 << 20;

/// The files by their paths; `None` is a directory.
#[derive(Debug)]
pub(crate) struct OverlayFiles(Mutex<LiteMap<PathBuf, Option<Arc<OverlayFile>>>>);

#[derive(Debug, Default)]
struct OverlayFile {
    real: Option<File>,
    changes: Mutex<FileChanges>,
}

#[derive(Debug, Default)]
struct FileChanges {
    length: u64,
    /// How much of the real file has never been cut off. Behind that, unwritten bytes are zeros.
    real_length: u64,
    /// The pages that were written, by their offsets.
    pages: BTreeMap<u64, Vec<u8>>,
}

impl OverlayFiles {
    /// Shows those entries of the folder that are wanted, with everything below them.
    pub(crate) fn over(folder: &Path, is_wanted: fn(&OsStr) -> bool) -> io::Result<Self> {
        let overlay = Self(Mutex::default());
        overlay.add_folder(folder, is_wanted, folder)?;
        Ok(overlay)
    }

    fn add_folder(&self, folder: &Path, is_wanted: fn(&OsStr) -> bool, top: &Path) -> io::Result<()> {
        self.create_dir_all(folder)?;
        for entry in fs::read_dir(folder).map_err(|error| explain_denial(error, folder, top))? {
            let name = entry?.file_name();
            // The log may have a volume of its own.
            if !is_wanted(&name) || name == "lost+found" {
                continue;
            }

            let path = folder.join(name);
            let explained = |error| explain_denial(error, &path, top);
            let metadata = fs::metadata(&path).map_err(explained)?;
            if metadata.is_dir() {
                self.add_folder(&path, |_| true, top)?;
            } else {
                let length = metadata.len();
                let changes = Mutex::new(FileChanges { length, real_length: length, pages: BTreeMap::new() });
                let file = OverlayFile { real: Some(File::open(&path).map_err(explained)?), changes };
                self.0.lock().insert(path, Some(Arc::new(file)));
            }
        }
        Ok(())
    }

    fn file(&self, path: &Path, opening: Opening) -> io::Result<Arc<OverlayFile>> {
        let mut entries = self.0.lock();
        if opening == Opening::Existing && !entries.contains_key(path) {
            return Err(ErrorKind::NotFound.into());
        }

        let entry = entries.entry(path.to_owned()).or_insert_with(|| Some(Arc::default()));
        let file = entry.clone().ok_or(ErrorKind::IsADirectory)?;
        if opening == Opening::Emptied {
            file.set_len(0)?;
        }
        Ok(file)
    }
}

impl FileSystem for OverlayFiles {
    fn open(&self, path: &Path, opening: Opening) -> io::Result<Arc<dyn DiskFile>> {
        Ok(self.file(path, opening)?)
    }

    /// The real file is locked too, so that no node runs on the folder meanwhile.
    fn lock(&self, path: &Path) -> Result<Arc<dyn DiskFile>, TryLockError> {
        let file = self.file(path, Opening::Kept).map_err(TryLockError::Error)?;
        // A handle of its own, so that the lock ends with the guard and not with the last user of the overlay.
        let real = file.real.as_ref().map(|_| File::open(path)).transpose().map_err(TryLockError::Error)?;
        real.iter().try_for_each(File::try_lock_shared)?;
        Ok(Arc::new(OverlayFile { real, changes: Mutex::default() }))
    }

    fn names(&self, dir: &Path) -> io::Result<Vec<OsString>> {
        let entries = self.0.lock();
        entries.get(dir).ok_or(ErrorKind::NotFound)?;

        let children = entries.keys().filter(|path| path.parent() == Some(dir));
        Ok(children.filter_map(|path| path.file_name().map(OsStr::to_owned)).collect())
    }

    fn kind(&self, path: &Path) -> io::Result<Option<FileKind>> {
        Ok(self
            .0
            .lock()
            .get(path)
            .map(|file| if file.is_some() { FileKind::File } else { FileKind::Directory }))
    }

    fn free_bytes(&self, _dir: &Path) -> io::Result<u64> {
        let pages: usize = self.0.lock().values().flatten().map(|file| file.changes.lock().pages.len()).sum();
        Ok(ROOM_BYTES.saturating_sub(pages as u64 * PAGE_BYTES))
    }

    fn create_dir_all(&self, dir: &Path) -> io::Result<()> {
        let mut entries = self.0.lock();
        for folder in dir.ancestors() {
            entries.entry(folder.to_owned()).or_default();
        }
        Ok(())
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let mut entries = self.0.lock();
        entries.get(from).ok_or(ErrorKind::NotFound)?;

        let moved = entries
            .iter()
            .filter_map(|(path, file)| Some((to.join(path.strip_prefix(from).ok()?), file.clone())));
        let moved: Vec<_> = moved.collect();
        entries.retain(|path, _| !path.starts_with(from));
        for (path, file) in moved {
            entries.insert(path, file);
        }
        Ok(())
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        Ok(self.0.lock().remove(path).map(drop).ok_or(ErrorKind::NotFound)?)
    }

    fn remove_dir(&self, dir: &Path) -> io::Result<()> {
        if self.names(dir)?.is_empty() {
            self.remove_file(dir)
        } else {
            Err(ErrorKind::DirectoryNotEmpty.into())
        }
    }

    fn remove_dir_all(&self, dir: &Path) -> io::Result<()> {
        self.0.lock().retain(|path, _| !path.starts_with(dir));
        Ok(())
    }

    fn sync_dir(&self, _dir: &Path) -> io::Result<()> {
        Ok(())
    }
}

impl OverlayFile {
    /// Reads as if no page had been written.
    fn read_real(&self, real_length: u64, bytes: &mut [u8], offset: u64) -> io::Result<()> {
        let real_bytes = real_length.saturating_sub(offset).min(bytes.len() as u64);
        let (real_part, zeros) = bytes.split_at_mut(real_bytes as usize);

        zeros.fill(0);
        self.real.as_ref().map_or(Ok(()), |real| system::read_exact_at(real, real_part, offset))
    }
}

impl Drop for OverlayFile {
    /// A child process that is just being started has a copy of the descriptor, and so would keep the lock.
    fn drop(&mut self) {
        let _ = self.real.as_ref().map(File::unlock);
    }
}

impl DiskFile for OverlayFile {
    fn len(&self) -> io::Result<u64> {
        Ok(self.changes.lock().length)
    }

    fn read_exact_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<()> {
        let changes = self.changes.lock();
        let end = offset.saturating_add(bytes.len() as u64);
        if end > changes.length {
            return Err(ErrorKind::UnexpectedEof.into());
        }

        self.read_real(changes.real_length, bytes, offset)?;
        for (page_offset, page) in changes.pages.range(page_of(offset)..end) {
            copy_overlap(page, *page_offset, bytes, offset);
        }
        Ok(())
    }

    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        let mut changes = self.changes.lock();
        let end = offset + bytes.len() as u64;

        for page_offset in (page_of(offset)..end).step_by(PAGE_BYTES as usize) {
            let mut page = changes.pages.remove(&page_offset).unwrap_or_default();
            if page.is_empty() {
                page.resize(PAGE_BYTES as usize, 0);
                self.read_real(changes.real_length, &mut page, page_offset)?;
            }
            copy_overlap(bytes, offset, &mut page, page_offset);
            changes.pages.insert(page_offset, page);
        }
        changes.length = changes.length.max(end);
        Ok(())
    }

    fn set_len(&self, length: u64) -> io::Result<()> {
        let mut changes = self.changes.lock();
        changes.length = length;
        changes.real_length = changes.real_length.min(length);

        changes.pages.split_off(&length);
        if let Some(last) = changes.pages.get_mut(&page_of(length)) {
            last.truncate((length % PAGE_BYTES) as usize);
            last.resize(PAGE_BYTES as usize, 0);
        }
        Ok(())
    }

    fn reserve(&self, length: u64) -> io::Result<()> {
        let mut changes = self.changes.lock();
        changes.length = changes.length.max(length);
        Ok(())
    }

    fn sync_data(&self) -> io::Result<()> {
        Ok(())
    }
}

fn page_of(offset: u64) -> u64 {
    offset - offset % PAGE_BYTES
}

/// Copies the bytes that two ranges of one file have in common.
fn copy_overlap(source: &[u8], source_offset: u64, target: &mut [u8], target_offset: u64) {
    let source = source.iter().skip(target_offset.saturating_sub(source_offset) as usize);
    let target = target.iter_mut().skip(source_offset.saturating_sub(target_offset) as usize);
    target.zip(source).for_each(|(target, source)| *target = *source);
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_file_reads_like_a_vector_and_the_real_file_stays(
            real_length in 0..20_000_usize,
            changes in prop::collection::vec((any::<bool>(), 0..24_000_usize, 1..9_000_usize), 1..12),
        ) {
            let folder = tempfile::tempdir().unwrap();
            let path = folder.path().join("file");
            let real: Vec<u8> = (0..real_length).map(|at| (at % 251) as u8).collect();
            fs::write(&path, &real).unwrap();
            let file = OverlayFiles::over(folder.path(), |_| true).unwrap().open(&path, Opening::Existing).unwrap();

            let mut expected = real.clone();
            for (sets_length, offset, length) in changes {
                if sets_length {
                    file.set_len(offset as u64).unwrap();
                    expected.resize(offset, 0);
                } else {
                    let bytes: Vec<u8> = (0..length).map(|at| (at % 241) as u8).collect();
                    file.write_all_at(&bytes, offset as u64).unwrap();
                    expected.resize(expected.len().max(offset + length), 0);
                    expected[offset..offset + length].copy_from_slice(&bytes);
                }

                let start = length.min(expected.len());
                let mut read = vec![1; file.len().unwrap() as usize - start];
                file.read_exact_at(&mut read, start as u64).unwrap();
                prop_assert!(read == expected[start..]);
            }
            prop_assert!(fs::read(&path).unwrap() == real);
        }
    }
}
