//! Files and directories, as the store uses them. In production they are the operating system's; a simulation
//! provides its own disk, which loses what was not synced when the power fails.

use std::ffi::OsString;
use std::fs::{self, File, OpenOptions, TryLockError};
use std::path::Path;
use std::sync::Arc;
use std::{fmt, io};

use super::file_watch::{FileFault, FileWatch};
use super::system;

/// How a file is opened. It is always open for reading and for writing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Opening {
    /// It must exist.
    Existing,
    /// It is created if it does not exist, and keeps its content if it does.
    Kept,
    /// It is created if it does not exist, and emptied if it does.
    Emptied,
}

/// What has a name in a directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FileKind {
    /// Anything but a directory.
    File,
    /// A directory.
    Directory,
}

/// A tree of files and directories.
///
/// Implementations MUST be callable from any thread, and MUST keep the promises of a POSIX file system: a rename is
/// atomic; what [`DiskFile::sync_data`] covered survives a loss of power; a name does once its directory was synced.
pub trait FileSystem: fmt::Debug + Send + Sync + 'static {
    /// Opens a file.
    ///
    /// # Errors
    /// As the operating system's.
    fn open(&self, path: &Path, opening: Opening) -> io::Result<Arc<dyn DiskFile>>;

    /// Takes the file's lock, creating the file if need be. Dropping the guard releases it; so does the end of the
    /// process.
    ///
    /// # Errors
    /// [`TryLockError::WouldBlock`] if another process or handle has it.
    fn lock(&self, path: &Path) -> Result<Arc<dyn DiskFile>, TryLockError>;

    /// The names in a directory, in any order.
    ///
    /// # Errors
    /// As the operating system's.
    fn names(&self, dir: &Path) -> io::Result<Vec<OsString>>;

    /// What has that name; `None` only if it is certain that nothing has.
    ///
    /// # Errors
    /// As the operating system's. A symbolic link to nothing is an error too: its volume may not be mounted yet.
    fn kind(&self, path: &Path) -> io::Result<Option<FileKind>>;

    /// Whether there is a file or a directory of that name.
    ///
    /// # Errors
    /// As [`kind`](Self::kind).
    fn exists(&self, path: &Path) -> io::Result<bool> {
        Ok(self.kind(path)?.is_some())
    }

    /// Whether there is a directory of that name.
    ///
    /// # Errors
    /// As [`kind`](Self::kind).
    fn is_dir(&self, path: &Path) -> io::Result<bool> {
        Ok(self.kind(path)? == Some(FileKind::Directory))
    }

    /// How many more bytes the volume of a directory takes.
    ///
    /// # Errors
    /// As the operating system's.
    fn free_bytes(&self, _dir: &Path) -> io::Result<u64> {
        Ok(u64::MAX)
    }

    /// The size of the whole volume of a directory; `u64::MAX` if the volume does not say.
    fn capacity_bytes(&self, _dir: &Path) -> u64 {
        u64::MAX
    }

    /// Creates what is missing of a directory and its parents, and makes each new name durable.
    ///
    /// # Errors
    /// As the operating system's.
    fn ensure_dir(&self, dir: &Path) -> io::Result<()> {
        let mut changed = Vec::new();
        for (name, parent) in dir.ancestors().zip(dir.ancestors().skip(1)) {
            if self.is_dir(name)? {
                break;
            }
            changed.push(if parent.as_os_str().is_empty() { Path::new(".") } else { parent });
        }
        if !changed.is_empty() {
            self.create_dir_all(dir)?;
        }
        changed.into_iter().rev().try_for_each(|parent| self.sync_dir(parent))
    }

    /// Creates a directory and its parents, accessible to the owner only.
    ///
    /// # Errors
    /// As the operating system's.
    fn create_dir_all(&self, dir: &Path) -> io::Result<()>;

    /// Renames a file or directory; a file of the new name is replaced.
    ///
    /// # Errors
    /// As the operating system's.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;

    /// Removes a file.
    ///
    /// # Errors
    /// As the operating system's.
    fn remove_file(&self, path: &Path) -> io::Result<()>;

    /// Removes an empty directory.
    ///
    /// # Errors
    /// [`io::ErrorKind::DirectoryNotEmpty`], or as the operating system's.
    fn remove_dir(&self, dir: &Path) -> io::Result<()>;

    /// Removes a directory with all that is in it.
    ///
    /// # Errors
    /// As the operating system's.
    fn remove_dir_all(&self, dir: &Path) -> io::Result<()>;

    /// Makes the names in a directory durable.
    ///
    /// # Errors
    /// As the operating system's.
    fn sync_dir(&self, dir: &Path) -> io::Result<()>;

    /// A file's whole content.
    ///
    /// # Errors
    /// As the operating system's.
    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        let file = self.open(path, Opening::Existing)?;
        let mut bytes = vec![0; usize::try_from(file.len()?).map_err(io::Error::other)?];
        file.read_exact_at(&mut bytes, 0)?;
        Ok(bytes)
    }

    /// Whether these are the operating system's files as they are. A data directory replaces those with files that keep
    /// its owner.
    #[doc(hidden)]
    fn is_plain_os(&self) -> bool {
        false
    }
}

/// An open file. It can be used after its name is gone.
pub trait DiskFile: fmt::Debug + Send + Sync + 'static {
    /// How long it is, in bytes.
    ///
    /// # Errors
    /// As the operating system's.
    fn len(&self) -> io::Result<u64>;

    /// Whether it is empty.
    ///
    /// # Errors
    /// As the operating system's.
    fn is_empty(&self) -> io::Result<bool> {
        Ok(self.len()? == 0)
    }

    /// Fills `bytes` from `offset` on.
    ///
    /// # Errors
    /// [`io::ErrorKind::UnexpectedEof`] if the file ends before that, or as the operating system's.
    fn read_exact_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<()>;

    /// Writes all `bytes` at `offset`, and makes the file longer if it ends before.
    ///
    /// # Errors
    /// As the operating system's; some of the bytes may have been written then.
    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()>;

    /// Cuts the file, or makes it longer with zeros.
    ///
    /// # Errors
    /// As the operating system's.
    fn set_len(&self, bytes: u64) -> io::Result<()>;

    /// Reserves space, so that writes up to `bytes` cannot run out of it; the file is at least that long afterwards.
    ///
    /// # Errors
    /// As the operating system's.
    fn reserve(&self, bytes: u64) -> io::Result<()>;

    /// Makes the content, and whatever is needed to find it, durable: `fdatasync`.
    ///
    /// # Errors
    /// As the operating system's: what was written before may be lost, and a later success does not take that back.
    fn sync_data(&self) -> io::Result<()>;

    /// The same, including all metadata of the file: `fsync`.
    ///
    /// # Errors
    /// As [`sync_data`](Self::sync_data).
    fn sync_all(&self) -> io::Result<()> {
        self.sync_data()
    }

    /// How many bytes before `end` were never written, and so take no space yet; 0 if that is not known.
    fn hole_bytes_before(&self, _end: u64) -> u64 {
        0
    }

    /// Drops the cached content, so that the next read returns what is on the disk.
    ///
    /// # Errors
    /// [`io::ErrorKind::Unsupported`] if there is a cache that cannot be dropped, or as the operating system's.
    fn drop_cache(&self) -> io::Result<()> {
        Ok(())
    }

    /// Why opening `path` would not give this file as it was written; `None` also if that is not known.
    #[doc(hidden)]
    fn fault_at(&self, _path: &Path) -> Option<FileFault> {
        None
    }

    /// Takes the lock of the whole file, for as long as it is open. False if another process or handle has it.
    ///
    /// # Errors
    /// As the operating system's.
    fn try_lock(&self) -> io::Result<bool> {
        Ok(true)
    }
}

/// The files of the operating system.
#[derive(Debug, Clone, Copy, Default)]
pub struct OsFiles;

impl FileSystem for OsFiles {
    fn open(&self, path: &Path, opening: Opening) -> io::Result<Arc<dyn DiskFile>> {
        // Files hold records, so only their owner may read them.
        let file = system::private_file()
            .read(true)
            .create(opening != Opening::Existing)
            .truncate(opening == Opening::Emptied)
            .open(path)?;
        Ok(OsFile::shared(file))
    }

    fn lock(&self, path: &Path) -> Result<Arc<dyn DiskFile>, TryLockError> {
        OsFile::locked(OsFile::open_for_lock(path))
    }

    fn names(&self, dir: &Path) -> io::Result<Vec<OsString>> {
        fs::read_dir(dir)?.map(|entry| Ok(entry?.file_name())).collect()
    }

    fn kind(&self, path: &Path) -> io::Result<Option<FileKind>> {
        let metadata = match fs::symlink_metadata(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Ok(link) if link.is_symlink() => fs::metadata(path)?,
            metadata => metadata?,
        };
        Ok(Some(if metadata.is_dir() { FileKind::Directory } else { FileKind::File }))
    }

    fn free_bytes(&self, dir: &Path) -> io::Result<u64> {
        system::free_bytes(dir)
    }

    fn capacity_bytes(&self, dir: &Path) -> u64 {
        // Some network file systems report no size.
        system::capacity_bytes(dir).ok().filter(|bytes| *bytes > 0).unwrap_or(u64::MAX)
    }

    fn create_dir_all(&self, dir: &Path) -> io::Result<()> {
        system::create_private_dir(dir)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::rename(from, to)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        fs::remove_file(path)
    }

    fn remove_dir(&self, dir: &Path) -> io::Result<()> {
        fs::remove_dir(dir)
    }

    fn remove_dir_all(&self, dir: &Path) -> io::Result<()> {
        fs::remove_dir_all(dir)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        super::directory_sync::sync_dir(dir)
    }

    fn is_plain_os(&self) -> bool {
        true
    }
}

#[derive(Debug)]
pub(super) struct OsFile {
    file: File,
    watch: FileWatch,
}

impl OsFile {
    fn new(file: File) -> Self {
        Self { watch: FileWatch::of(&file), file }
    }

    pub(super) fn shared(file: File) -> Arc<dyn DiskFile> {
        Arc::new(Self::new(file))
    }

    pub(super) fn open_for_lock(path: &Path) -> io::Result<File> {
        OpenOptions::new().read(true).write(true).create(true).truncate(false).open(path)
    }

    pub(super) fn locked(opened: io::Result<File>) -> Result<Arc<dyn DiskFile>, TryLockError> {
        let file = opened.map_err(TryLockError::Error)?;
        file.try_lock()?;
        Ok(Self::shared(file))
    }
}

impl Drop for OsFile {
    /// Closing alone may not release the lock: a child process that another thread is just starting has a copy of
    /// every descriptor until it calls `exec`.
    fn drop(&mut self) {
        let _ = self.file.unlock();
    }
}

impl DiskFile for OsFile {
    fn len(&self) -> io::Result<u64> {
        Ok(self.file.metadata()?.len())
    }

    fn read_exact_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<()> {
        system::read_exact_at(&self.file, bytes, offset)
    }

    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.watch.write_all_at(&self.file, bytes, offset)
    }

    fn set_len(&self, bytes: u64) -> io::Result<()> {
        self.watch.set_len(&self.file, bytes)
    }

    fn reserve(&self, bytes: u64) -> io::Result<()> {
        self.watch.reserve(&self.file, bytes)
    }

    fn sync_data(&self) -> io::Result<()> {
        self.file.sync_data()
    }

    fn sync_all(&self) -> io::Result<()> {
        self.file.sync_all()
    }

    fn hole_bytes_before(&self, end: u64) -> u64 {
        system::hole_bytes_before(&self.file, end)
    }

    fn drop_cache(&self) -> io::Result<()> {
        system::drop_cache(&self.file)
    }

    fn fault_at(&self, path: &Path) -> Option<FileFault> {
        self.watch.fault_at(&self.file, path)
    }

    fn try_lock(&self) -> io::Result<bool> {
        match self.file.try_lock() {
            Ok(()) => Ok(true),
            Err(TryLockError::WouldBlock) => Ok(false),
            Err(TryLockError::Error(error)) => Err(error),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[cfg(unix)]
    #[test]
    fn a_link_to_nothing_is_not_taken_for_a_free_name() {
        let dir = tempfile::tempdir().unwrap();
        let (link, target) = (dir.path().join("link"), dir.path().join("target"));
        assert_eq!(OsFiles.kind(&link).unwrap(), None);
        std::os::unix::fs::symlink(&target, &link).unwrap();
        OsFiles.kind(&link).unwrap_err();
        OsFiles.ensure_dir(&target).unwrap();
        assert_eq!(OsFiles.kind(&link).unwrap(), Some(FileKind::Directory));
    }

    #[test]
    fn a_lock_is_released_although_a_child_process_has_a_copy_of_the_descriptor() {
        let named = tempfile::NamedTempFile::new().unwrap();
        let file = OsFile::new(named.reopen().unwrap());
        assert!(file.try_lock().unwrap());
        let _inherited = file.file.try_clone().unwrap();
        assert!(OsFiles.lock(named.path()).is_err());
        drop(file);
        OsFiles.lock(named.path()).unwrap();
    }
}
