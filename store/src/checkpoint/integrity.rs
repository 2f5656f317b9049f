//! The integrity check of a database file, made once when it is opened.
//!
//! redb keeps a checksum of every page in the page above it, and of each commit in its header, but does not verify
//! them when it reads. A record's own checksum detects a changed record; it does not detect a changed branch page,
//! which leads a lookup to the wrong leaf: the record then seems not to exist. So all pages are verified before any
//! is used.

use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::sync::Arc;

use redb::{Builder, Database, StorageBackend};
use xxhash_rust::xxh3::xxh3_128;

use super::backend::{Backend, Watch};
use super::failure::StoreFailure;
use super::trial::Trial;
use crate::error::StoreError;
use crate::os::files::DiskFile;
use crate::os::page_cache;

/// Opens the database in a file; fails if any part of its current content has changed since it was written.
pub(super) fn open(
    path: &Path,
    file: Arc<dyn DiskFile>,
    cache_bytes: usize,
    failure: &Arc<StoreFailure>,
) -> Result<Database, StoreError> {
    if !newest_commit_counts(path, file.as_ref())? {
        choose_commit(path, &file, cache_bytes)?;
    }
    create(path, file, cache_bytes, failure)
}

/// As [`open`], in a file that may be empty: redb then creates a new database in it.
pub(super) fn create(
    path: &Path,
    file: Arc<dyn DiskFile>,
    cache_bytes: usize,
    failure: &Arc<StoreFailure>,
) -> Result<Database, StoreError> {
    let watch = Arc::new(Watch::default());
    let opened = verified(path, Backend::new(path, Arc::clone(&file), failure, &watch), cache_bytes);
    opened.map_err(|error| match watch.take_failure() {
        // An I/O error takes precedence over its consequences: the file may be intact at the next attempt.
        Some(failure) => StoreError::io("opening", path, failure),
        None => located(error, || last_uncached_read(path, file).unwrap_or_else(|| watch.last_read())),
    })
}

/// The database in a file, if all of its pages match their checksums.
fn verified(path: &Path, backend: impl StorageBackend, cache_bytes: usize) -> Result<Database, StoreError> {
    guard(path, "opening", || {
        let mut database = Builder::new()
            .set_cache_size(cache_bytes)
            .create_with_backend(backend)
            .map_err(|error| StoreError::database("opening", path, error))?;
        let whole =
            database.check_integrity().map_err(|error| StoreError::database("verifying", path, error))?;
        if whole { Ok(database) } else { Err(damaged(path, "its pages do not fit together")) }
    })
}

/// Verification ends at the first damaged page, so that is the one that was read last.
fn located(error: StoreError, last_read: impl FnOnce() -> Range<u64>) -> StoreError {
    match error {
        StoreError::Damaged { file, what, why } => {
            let read = last_read();
            let why = format!("{why}; noticed in bytes {} to {}", read.start, read.end);
            StoreError::Damaged { file, what, why }
        }
        error => error,
    }
}

/// Verifies again without a cache: a page that redb has used before it verifies it is not read a second time.
fn last_uncached_read(path: &Path, file: Arc<dyn DiskFile>) -> Option<Range<u64>> {
    let trial = Trial::new(file).ok()?;
    let watch = Arc::clone(&trial.watch);
    matches!(verified(path, trial, 0), Err(StoreError::Damaged { .. })).then(|| watch.last_read())
}

/// Runs something that reads the file. redb may panic on bytes that it cannot have written; the caller gets an
/// error about damage then.
pub(super) fn guard<T>(
    path: &Path,
    doing: &'static str,
    read: impl FnOnce() -> Result<T, StoreError>,
) -> Result<T, StoreError> {
    // Unwind safe: what is read is returned completely or not at all.
    catch_unwind(AssertUnwindSafe(read)).unwrap_or_else(|_| {
        tracing::error!(file = %path.display(), doing, "the database panicked over the content of its file");
        Err(damaged(path, "it has content that the database cannot have written"))
    })
}

fn damaged(path: &Path, why: &str) -> StoreError {
    StoreError::Damaged { file: path.to_owned(), what: "the database".to_owned(), why: why.to_owned() }
}

// The header of redb's file format 3: a byte of flags, then two commits; one of the flags selects the current one.
const MAGIC: &[u8] = b"redb\x1A\x0A\xA9\x0D\x0A";
const HEADER_BYTES: usize = 320;
const FLAGS_AT: usize = 9;
const SECOND_COUNTS: u8 = 1;
const WAS_NOT_CLOSED: u8 = 2;
const COMMITS_AT: usize = 64;
const COMMIT_BYTES: usize = 128;
const FORMAT: u8 = 3;
const NUMBER_AT: usize = 104;
const CHECKSUM_AT: usize = 112;

/// The only bit of a database file that no checksum covers selects the current one of the last two commits. After a
/// clean close that is the newer one; if the bit has flipped, redb would accept the older state. False if the older
/// one is selected: then [`choose_commit`] has to find out why.
fn newest_commit_counts(path: &Path, file: &dyn DiskFile) -> Result<bool, StoreError> {
    let mut header = [0; HEADER_BYTES];
    let failed = |error| StoreError::io("opening", path, error);
    let bytes = file.len().map_err(failed)?;
    // A database gets its name only once its header is complete.
    if bytes < header.len() as u64 {
        return Err(damaged(path, &format!("it is cut off at byte {bytes}")));
    }
    file.read_exact_at(&mut header, 0).map_err(failed)?;
    if !header.starts_with(MAGIC) {
        return Err(damaged(path, "its first bytes (from byte 0) are not those of a database"));
    }
    let flags = header.get(FLAGS_AT).copied().unwrap_or_default();
    let (first, second) = (commit(&header, 0), commit(&header, 1));
    let (counts, other) = if flags & SECOND_COUNTS == 0 { (first, second) } else { (second, first) };
    // After a crash the newer commit may be incomplete, and redb chooses between the two by itself.
    Ok(flags & WAS_NOT_CLOSED != 0 || other.is_none() || other <= counts)
}

/// Selects the newer commit if it is complete.
///
/// ```text
/// it is whole: the bit has changed on disk, or the disk failed in the last step of the commit
/// it is not:   the disk failed before, and redb went back to the commit before, as it should
/// ```
///
/// The newer one is read from the disk and not from the page cache, which may hold more than the disk after a
/// failed sync.
fn choose_commit(path: &Path, file: &Arc<dyn DiskFile>, cache_bytes: usize) -> Result<(), StoreError> {
    let failed = |error| StoreError::io("opening", path, error);
    file.sync_data().and_then(|()| page_cache::match_disk(file.as_ref())).map_err(failed)?;
    let mut flags = [0];
    file.read_exact_at(&mut flags, FLAGS_AT as u64).map_err(failed)?;
    let flags = flags.map(|flags| flags ^ SECOND_COUNTS);
    let trial = Trial::new(Arc::clone(file)).map_err(failed)?;
    trial.write(FLAGS_AT as u64, &flags).map_err(failed)?;
    match verified(path, trial, cache_bytes) {
        Ok(_) => {
            tracing::warn!(file = %path.display(), "the last commit of the database is whole, and counts again");
            file.write_all_at(&flags, FLAGS_AT as u64).and_then(|()| file.sync_data()).map_err(failed)
        }
        Err(StoreError::Damaged { .. }) => {
            tracing::warn!(file = %path.display(), "the disk failed in the last commit of the database, the one before counts");
            Ok(())
        }
        Err(error) => Err(error),
    }
}

/// The number of a commit, if its checksum is right.
fn commit(header: &[u8; HEADER_BYTES], which: usize) -> Option<u64> {
    let commit = header.get(COMMITS_AT + which * COMMIT_BYTES..)?.first_chunk::<COMMIT_BYTES>()?;
    let (content, checksum) = commit.split_at_checked(CHECKSUM_AT)?;
    let is_whole = commit.first() == Some(&FORMAT) && xxh3_128(content).to_le_bytes() == checksum;
    let number = content.get(NUMBER_AT..)?.first_chunk::<8>()?;
    is_whole.then(|| u64::from_le_bytes(*number))
}

#[cfg(test)]
mod tests {
    use std::io;
    use std::sync::Mutex;

    use redb::{ReadableDatabase as _, ReadableTableMetadata as _, TableDefinition};

    use super::*;
    use crate::os::files::{FileSystem as _, Opening, OsFiles};

    const CACHE_BYTES: usize = 1 << 20;
    const TABLE: TableDefinition<'_, u64, u64> = TableDefinition::new("t");

    fn reopen(path: &Path) -> Result<Database, StoreError> {
        open(path, OsFiles.open(path, Opening::Kept).unwrap(), CACHE_BYTES, &Arc::default())
    }

    fn count(database: &Database) -> u64 {
        let transaction = database.begin_read().unwrap();
        transaction.open_table(TABLE).unwrap().len().unwrap()
    }

    fn closed_file(path: &Path, commits: u64) {
        let database = Database::create(path).unwrap();
        for number in 0..commits {
            let transaction = database.begin_write().unwrap();
            transaction.open_table(TABLE).unwrap().insert(number, number).unwrap();
            transaction.commit().unwrap();
        }
    }

    #[test]
    fn a_file_that_was_closed_in_order_opens_and_a_new_one_too() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("a.redb");
        drop(
            create(&path, OsFiles.open(&path, Opening::Kept).unwrap(), CACHE_BYTES, &Arc::default()).unwrap(),
        );
        reopen(&path).unwrap();
        closed_file(&path, 5);
        reopen(&path).unwrap();
    }

    #[test]
    fn a_file_that_ends_in_its_header_is_damaged_at_its_end() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("a.redb");
        closed_file(&path, 2);
        let bytes = std::fs::read(&path).unwrap();
        for end in [0, 1, 9, 64, HEADER_BYTES - 1] {
            std::fs::write(&path, &bytes[..end]).unwrap();
            let error = reopen(&path).map(drop).unwrap_err().to_string();
            assert!(error.contains(&format!("cut off at byte {end}")), "{error}");
        }
    }

    #[test]
    fn the_newest_commit_counts_although_the_bit_that_says_so_has_changed() {
        let dir = tempfile::tempdir().unwrap();
        for commits in 1..5 {
            let path = dir.path().join(format!("{commits}.redb"));
            closed_file(&path, commits);
            let mut bytes = std::fs::read(&path).unwrap();
            let closed_with = commits;
            let commits: Vec<_> = (0..2).map(|n| commit(bytes.first_chunk().unwrap(), n)).collect();
            assert!(commits.iter().all(Option::is_some), "the header is read right: {commits:?}");
            bytes[FLAGS_AT] ^= SECOND_COUNTS;
            std::fs::write(&path, bytes).unwrap();
            assert_eq!(count(&reopen(&path).unwrap()), closed_with, "{closed_with} commits");
        }
    }

    /// A file whose write operations fail a given number of times, from a given operation on.
    #[derive(Debug)]
    struct FailingFile {
        file: Arc<dyn DiskFile>,
        /// How many more succeed, and how many fail after these.
        left: Mutex<(u64, u64)>,
    }

    impl FailingFile {
        fn step(&self) -> io::Result<()> {
            match &mut *self.left.lock().unwrap() {
                (0, 0) => Ok(()),
                (0, fail) => {
                    *fail -= 1;
                    Err(io::Error::other("input/output error (injected)"))
                }
                (succeed, _) => {
                    *succeed -= 1;
                    Ok(())
                }
            }
        }

        fn has_failed(&self) -> bool {
            self.left.lock().unwrap().0 == 0
        }
    }

    impl DiskFile for FailingFile {
        fn len(&self) -> io::Result<u64> {
            self.file.len()
        }

        fn read_exact_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<()> {
            self.file.read_exact_at(bytes, offset)
        }

        fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
            self.step()?;
            self.file.write_all_at(bytes, offset)
        }

        fn set_len(&self, bytes: u64) -> io::Result<()> {
            self.step()?;
            self.file.set_len(bytes)
        }

        fn reserve(&self, bytes: u64) -> io::Result<()> {
            self.file.reserve(bytes)
        }

        /// Nothing here loses power.
        fn sync_data(&self) -> io::Result<()> {
            self.step()
        }
    }

    fn failing(path: &Path, succeed: u64, fail: u64) -> Arc<FailingFile> {
        let file = OsFiles.open(path, Opening::Kept).unwrap();
        Arc::new(FailingFile { file, left: Mutex::new((succeed, fail)) })
    }

    fn insert(database: &Database, number: u64) -> Result<(), redb::Error> {
        let mut transaction = database.begin_write()?;
        transaction.set_quick_repair(true);
        transaction.open_table(TABLE)?.insert(number, number)?;
        Ok(transaction.commit()?)
    }

    /// However often and wherever the disk fails, in a commit and in the attempts to open the file after it: once it works
    /// again the file opens, with all commits that succeeded.
    #[test]
    fn a_disk_that_fails_for_a_while_leaves_a_database_that_opens_with_all_that_was_committed() {
        let dir = tempfile::tempdir().unwrap();
        let (path, before) = (dir.path().join("a.redb"), dir.path().join("before"));
        closed_file(&before, 3);
        let mut rolled_back = 0;
        for in_commit in 0.. {
            std::fs::copy(&before, &path).unwrap();
            let file = failing(&path, u64::MAX, 0);
            let database = open(&path, Arc::clone(&file) as _, CACHE_BYTES, &Arc::default()).unwrap();
            *file.left.lock().unwrap() = (in_commit, u64::MAX);
            let committed = insert(&database, 3).is_ok();
            drop(database);
            if !file.has_failed() {
                break;
            }
            let after_commit = std::fs::read(&path).unwrap();
            for in_opening in 0.. {
                std::fs::write(&path, &after_commit).unwrap();
                let file = failing(&path, in_opening, 1);
                let opened = open(&path, Arc::clone(&file) as _, CACHE_BYTES, &Arc::default()).map(drop);
                if let Err(error) = &opened {
                    assert!(error.to_string().contains("injected"), "{in_commit}, {in_opening}: {error}");
                }
                rolled_back += u64::from(!newest_commit_counts(&path, file.as_ref()).unwrap());
                let works = open(&path, failing(&path, u64::MAX, 0), CACHE_BYTES, &Arc::default());
                let records = count(&works.unwrap_or_else(|error| {
                    panic!("failed at {in_commit} in the commit, at {in_opening} in opening: {error}")
                }));
                assert!(records == 4 || (records == 3 && !committed), "{in_commit}, {in_opening}: {records}");
                if !file.has_failed() {
                    break;
                }
            }
        }
        assert!(rolled_back > 0, "no file ever pointed to the commit before the last");
    }
}
