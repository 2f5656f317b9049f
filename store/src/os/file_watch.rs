//! Notices that another program has replaced, shortened or overwritten a file that this process has open.
//!
//! A new file under the same name has another inode. But `cp` and `truncate` keep the inode, and the next write of this
//! process may restore the length:
//!
//! ```text
//! unsafe: write 1 -> a copy from before is put over the file -> write 2 -> check: the length and write 2 are right
//! safe:   write 1 -> ... -> check: write 1 is gone, which is remembered -> write 2
//! ```
//!
//! So a write checks the file first, unless the last check was a moment ago. A check compares the length and two
//! *witnesses*: the first write since the last check, and the last write. A copy is noticed if it lacks either.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::time::{Duration, Instant, SystemTime};

use parking_lot::Mutex;

use super::system;

/// Only a copy that is taken and put back within this time can go unnoticed.
const CHECK_EVERY: Duration = Duration::from_millis(100);
/// Covers the header of a frame of the log, and the commit slots of a database.
const WITNESS_BYTES: usize = 384;

/// What another program has done to a file.
#[doc(hidden)]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum FileFault {
    Missing,
    /// The name leads to another file than the open one.
    Replaced,
    Shortened,
    /// The file lacks bytes that were written.
    Overwritten,
}

/// A file that the next start needs, and would not find as this process has written it.
#[doc(hidden)]
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct UnsoundFile {
    pub path: PathBuf,
    pub fault: FileFault,
}

impl FileFault {
    pub fn of(self, path: &Path) -> UnsoundFile {
        UnsoundFile { path: path.to_owned(), fault: self }
    }
}

impl std::fmt::Display for UnsoundFile {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let path = self.path.display();
        let what = match self.fault {
            FileFault::Missing => return write!(f, "{path} is missing, so the node would not start again"),
            FileFault::Replaced => "replaced by another file",
            FileFault::Shortened => "shortened",
            FileFault::Overwritten => "overwritten",
        };
        write!(f, "{path} was {what} while the node ran, so a restart may fail or lose writes")
    }
}

/// What an open file must hold.
#[derive(Debug)]
pub(super) struct FileWatch {
    /// Locked during each change of the file, so that no check sees half of a change.
    expected: Mutex<Expected>,
    /// Later writes would hide the fault, but do not repair it.
    noticed: OnceLock<FileFault>,
}

#[derive(Debug)]
struct Expected {
    bytes_min: u64,
    first: Witness,
    last: Witness,
    checked_at: Instant,
    /// When the file was last modified, as of the last comparison of the witnesses.
    compared_at: Option<SystemTime>,
}

/// The beginning of one write. It has no bytes if there is none.
#[derive(Debug, Default)]
struct Witness {
    offset: u64,
    bytes: Vec<u8>,
}

impl FileWatch {
    /// The end of the file stands in for the last write of an earlier process.
    pub(super) fn of(file: &File) -> Self {
        let metadata = file.metadata().ok();
        let bytes_min = metadata.as_ref().map_or(0, fs::Metadata::len);

        let offset = bytes_min.saturating_sub(WITNESS_BYTES as u64);
        let mut last = Witness { offset, bytes: vec![0; (bytes_min - offset) as usize] };
        if system::read_exact_at(file, &mut last.bytes, offset).is_err() {
            last.bytes.clear();
        }

        let compared_at = metadata.and_then(|metadata| metadata.modified().ok());
        let expected =
            Expected { bytes_min, first: Witness::default(), last, checked_at: Instant::now(), compared_at };
        Self { expected: Mutex::new(expected), noticed: OnceLock::new() }
    }

    pub(super) fn write_all_at(&self, file: &File, bytes: &[u8], offset: u64) -> io::Result<()> {
        // It would not make the file longer.
        if bytes.is_empty() {
            return Ok(());
        }

        let mut expected = self.expected.lock();
        if expected.checked_at.elapsed() >= CHECK_EVERY {
            self.check(file, &mut expected);
        }

        // Before the write, which may fail halfway.
        let end = offset.saturating_add(bytes.len() as u64);
        expected.forget(offset, end);
        system::write_all_at(file, bytes, offset)?;

        expected.bytes_min = expected.bytes_min.max(end);
        expected.witness(bytes, offset);
        Ok(())
    }

    pub(super) fn set_len(&self, file: &File, bytes: u64) -> io::Result<()> {
        let mut expected = self.expected.lock();
        self.check(file, &mut expected);

        expected.forget(bytes, u64::MAX);
        expected.bytes_min = expected.bytes_min.min(bytes);
        file.set_len(bytes).inspect(|()| expected.bytes_min = bytes)
    }

    pub(super) fn reserve(&self, file: &File, bytes: u64) -> io::Result<()> {
        let mut expected = self.expected.lock();
        self.check(file, &mut expected);

        system::reserve(file, bytes).inspect(|()| expected.bytes_min = expected.bytes_min.max(bytes))
    }

    /// An error of the system is no fault. A write that hangs is not waited for.
    pub(super) fn fault_at(&self, file: &File, path: &Path) -> Option<FileFault> {
        match (fs::metadata(path), file.metadata()) {
            (Err(error), _) if error.kind() == io::ErrorKind::NotFound => return Some(FileFault::Missing),
            (Ok(named), Ok(open)) if !system::is_same_file(&named, &open) => {
                return Some(FileFault::Replaced);
            }
            _ => {}
        }

        if let Some(mut expected) = self.expected.try_lock() {
            self.check(file, &mut expected);
        }
        self.noticed.get().copied()
    }

    fn check(&self, file: &File, expected: &mut Expected) {
        expected.checked_at = Instant::now();
        let Ok(metadata) = file.metadata() else { return };
        let modified_at = metadata.modified().ok();

        if metadata.len() < expected.bytes_min {
            let _ = self.noticed.set(FileFault::Shortened);
        }
        // A file that nobody has modified is not read, because its pages may have to come from a disk that hangs.
        let is_modified = modified_at != expected.compared_at || !expected.first.bytes.is_empty();
        if is_modified && (expected.first.is_gone(file) || expected.last.is_gone(file)) {
            let _ = self.noticed.set(FileFault::Overwritten);
        }

        expected.compared_at = modified_at;
        expected.first.bytes.clear();
    }
}

impl Expected {
    fn witness(&mut self, bytes: &[u8], offset: u64) {
        let beginning = bytes.get(..WITNESS_BYTES).unwrap_or(bytes);
        // An older copy has zeros too.
        if beginning.iter().all(|byte| *byte == 0) {
            return;
        }

        if self.first.bytes.is_empty() {
            self.first.set(beginning, offset);
        }
        self.last.set(beginning, offset);
    }

    /// This process changes these bytes itself.
    fn forget(&mut self, from: u64, upto: u64) {
        for witness in [&mut self.first, &mut self.last] {
            if from < witness.offset + witness.bytes.len() as u64 && witness.offset < upto {
                witness.bytes.clear();
            }
        }
    }
}

impl Witness {
    fn set(&mut self, bytes: &[u8], offset: u64) {
        self.offset = offset;
        bytes.clone_into(&mut self.bytes);
    }

    fn is_gone(&self, file: &File) -> bool {
        let mut found = vec![0; self.bytes.len()];
        system::read_exact_at(file, &mut found, self.offset).is_ok() && found != self.bytes
    }
}

#[cfg(all(test, unix))]
mod tests {
    use std::sync::Arc;

    use proptest::prelude::*;

    use super::*;
    use crate::os::files::{DiskFile, FileSystem as _, Opening, OsFiles};

    /// A preallocated file in the folder `data` that has two writes, and its copy `older` that has only the first.
    fn written(dir: &Path) -> (Arc<dyn DiskFile>, PathBuf) {
        let path = dir.join("data/file");
        fs::create_dir(dir.join("data")).unwrap();
        let file = OsFiles.open(&path, Opening::Emptied).unwrap();

        file.reserve(4096).unwrap();
        file.write_all_at(b"first", 0).unwrap();
        fs::copy(&path, dir.join("older")).unwrap();
        file.write_all_at(b"second", 100).unwrap();
        file.write_all_at(&[0; 50], 106).unwrap();
        (file, path)
    }

    fn fault_after(change: impl Fn(&Path, &Path) -> io::Result<()>) -> Option<FileFault> {
        let dir = tempfile::tempdir().unwrap();
        let (file, path) = written(dir.path());
        change(dir.path(), &path).unwrap();

        // These changes restore the length and the last write.
        file.set_len(4096).unwrap();
        file.write_all_at(b"third", 200).unwrap();
        file.fault_at(&path)
    }

    #[test]
    fn each_fault_is_noticed_although_later_writes_hide_it() {
        assert_eq!(fault_after(|_, path| fs::remove_file(path)), Some(FileFault::Missing));
        assert_eq!(fault_after(|dir, path| fs::rename(dir.join("older"), path)), Some(FileFault::Replaced));
        assert_eq!(fault_after(|_, path| fs::write(path, "")), Some(FileFault::Shortened));
        assert_eq!(
            fault_after(|dir, path| fs::copy(dir.join("older"), path).map(drop)),
            Some(FileFault::Overwritten)
        );
    }

    #[test]
    fn a_write_checks_the_file_first() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("file");
        let file = File::create_new(&path).unwrap();
        let watch = FileWatch::of(&file);

        watch.write_all_at(&file, b"first", 0).unwrap();
        fs::write(&path, "").unwrap();
        watch.expected.lock().checked_at -= CHECK_EVERY;
        watch.write_all_at(&file, b"second", 5).unwrap();
        assert_eq!(watch.fault_at(&file, &path), Some(FileFault::Shortened));
    }

    #[test]
    fn a_folder_that_is_renamed_and_linked_back_and_a_file_that_is_touched_have_no_fault() {
        let link_back = |dir: &Path, _: &Path| {
            fs::rename(dir.join("data"), dir.join("moved"))?;
            std::os::unix::fs::symlink("moved", dir.join("data"))
        };
        assert_eq!(fault_after(link_back), None);
        assert_eq!(fault_after(|_, path| File::open(path)?.set_modified(SystemTime::UNIX_EPOCH)), None);
    }

    proptest! {
        #[test]
        fn no_change_by_the_process_itself_is_a_fault(
            steps in prop::collection::vec((0..6, 0..2_000_u64, 0..600_usize, 0..3_u8), 1..40),
        ) {
            let dir = tempfile::tempdir().unwrap();
            let path = dir.path().join("file");
            fs::write(&path, [7; 1_000]).unwrap();
            let file = OsFiles.open(&path, Opening::Existing).unwrap();

            for (action, offset, length, byte) in steps {
                match action {
                    0 => file.set_len(offset).unwrap(),
                    1 => file.reserve(offset + 1).unwrap(),
                    2 => prop_assert_eq!(file.fault_at(&path), None),
                    _ => file.write_all_at(&vec![byte; length], offset).unwrap(),
                }
            }
            prop_assert_eq!(file.fault_at(&path), None);
        }
    }
}
