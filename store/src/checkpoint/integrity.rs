//! Opening a database file so that no damaged page is used.
//!
//! redb keeps a checksum of every page in the page above it, and of each commit in its header, but does not verify
//! them when it reads. A record's own checksum detects a changed record; it does not detect a changed branch page,
//! which leads a lookup to the wrong leaf: the record then seems not to exist. So the [`Verifier`] checks each page
//! that is read. redb's own check of the whole file, the *full check*, decides where the verifier cannot.

use std::io::ErrorKind;
use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::sync::Arc;

use redb::{Builder, Database, DatabaseError, StorageBackend, StorageError};

use super::backend::{Backend, Watch};
use super::failure::StoreFailure;
use super::header::{FLAGS_AT, Header, SECOND_COUNTS};
use super::suspect_marker::SuspectMarker;
use super::sync_pace::SyncPace;
use super::trial::Trial;
use super::verifier::Verifier;
use crate::error::StoreError;
use crate::os::files::DiskFile;
use crate::os::page_cache;

/// A file that is about to be opened as a database.
pub(super) struct Unopened<'a> {
    pub(super) path: &'a Path,
    pub(super) file: Arc<dyn DiskFile>,
    pub(super) cache_bytes: usize,
    pub(super) failure: &'a Arc<StoreFailure>,
    pub(super) pace: SyncPace,
}

impl Unopened<'_> {
    /// Opens the database. Damage fails the opening, or else the read that meets the damage.
    pub(super) fn open(&self, marker: &SuspectMarker) -> Result<Database, StoreError> {
        let mut header = self.header()?;
        if !header.newest_commit_counts() {
            choose_commit(self.path, &self.file, self.cache_bytes)?;
            header = self.header()?;
        }
        #[cfg(feature = "test-hooks")]
        if super::TRUSTS_PAGES.get() {
            return self.fully_checked();
        }

        let is_suspect = marker.is_set()?;
        if is_suspect || (header.has_known_format() && !header.is_settled()) {
            // Closing the database settles its header.
            drop(self.fully_checked()?);
            header = self.header()?;
        }

        let is_known = header.has_known_format() && header.is_settled();
        if is_known && !(is_suspect && self.verifier_misreads(&header)?) {
            if is_suspect {
                tracing::warn!(file = %self.path.display(), "a page was read wrongly, but the database is intact");
                marker.remove()?;
            }
            return self.with(Some((Verifier::new(&header), marker.clone())));
        }

        let database = self.fully_checked()?;
        tracing::warn!(
            file = %self.path.display(),
            "the format of this database is unknown, so it is checked as a whole at each start, and its pages are not \
             verified when they are read"
        );
        Ok(database)
    }

    /// Whether the verifier rejects a file that the full check has accepted. A disk that sometimes reads wrongly needs
    /// the verifier most, so only the same rejection twice in a row counts.
    fn verifier_misreads(&self, header: &Header) -> Result<bool, StoreError> {
        let Some(rejected) = self.first_rejected_page(header)? else { return Ok(false) };
        Ok(self.first_rejected_page(header)? == Some(rejected))
    }

    /// Reads every page through a verifier, without changing the file.
    fn first_rejected_page(&self, header: &Header) -> Result<Option<Range<u64>>, StoreError> {
        let trial = Trial::new(Arc::clone(&self.file));
        let mut trial = trial.map_err(|error| StoreError::io("opening", self.path, error))?;
        trial.verifier = Some(Verifier::new(header));
        let watch = Arc::clone(&trial.watch);

        Ok(check(self.path, trial, self.cache_bytes).is_err().then(|| watch.last_read()))
    }

    /// Opens the database after the full check, and trusts its pages. In an empty file redb creates a new database.
    pub(super) fn fully_checked(&self) -> Result<Database, StoreError> {
        self.with(None)
    }

    fn with(&self, verification: Option<(Verifier, SuspectMarker)>) -> Result<Database, StoreError> {
        let makes_full_check = verification.is_none();
        let watch = Arc::new(Watch::default());
        let backend = Backend::new(
            self.path,
            Arc::clone(&self.file),
            self.failure,
            &watch,
            verification,
            self.pace.clone(),
        );
        let opened = open_backend(self.path, backend, self.cache_bytes, makes_full_check);
        opened.map_err(|error| self.explain(error, &watch))
    }

    fn explain(&self, error: StoreError, watch: &Watch) -> StoreError {
        // An I/O error takes precedence over its consequences: the file may be intact at the next attempt.
        if let Some(failure) = watch.take_failure() {
            return StoreError::io("opening", self.path, failure);
        }
        if let Some(damage) = self.failure.damage() {
            return damage;
        }
        located(error, || {
            last_uncached_read(self.path, Arc::clone(&self.file)).unwrap_or_else(|| watch.last_read())
        })
    }

    fn header(&self) -> Result<Header, StoreError> {
        Header::read(self.path, self.file.as_ref())
    }
}

/// With the full check, redb verifies all pages before it uses any, and builds its map of free pages anew.
pub(super) fn open_backend(
    path: &Path,
    backend: impl StorageBackend,
    cache_bytes: usize,
    makes_full_check: bool,
) -> Result<Database, StoreError> {
    let mut builder = Builder::new();
    builder.set_cache_size(cache_bytes).set_check_integrity_on_open(makes_full_check);
    guard(path, "opening", || match builder.create_with_backend(backend) {
        Err(DatabaseError::Storage(StorageError::Io(error))) if error.kind() == ErrorKind::UnexpectedEof => {
            Err(StoreError::damaged_database(path, "it ends before one of its pages"))
        }
        opened => opened.map_err(|error| StoreError::database("opening", path, error)),
    })
}

/// Makes the full check without changing the file.
fn check(path: &Path, trial: Trial, cache_bytes: usize) -> Result<(), StoreError> {
    open_backend(path, trial, cache_bytes, true).map(drop)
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
    matches!(check(path, trial, 0), Err(StoreError::Damaged { .. })).then(|| watch.last_read())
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
        Err(StoreError::damaged_database(path, "it has content that the database cannot have written"))
    })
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
    match check(path, trial, cache_bytes) {
        Ok(()) => {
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

#[cfg(test)]
mod tests {
    use std::io;
    use std::sync::Mutex;

    use redb::{ReadableDatabase as _, ReadableTableMetadata as _, TableDefinition};

    use super::*;
    use crate::checkpoint::header::HEADER_BYTES;
    use crate::os::files::{FileSystem, Opening, OsFiles};

    const CACHE_BYTES: usize = 1 << 20;
    const TABLE: TableDefinition<'_, u64, u64> = TableDefinition::new("t");

    fn open(path: &Path, file: Arc<dyn DiskFile>) -> Result<Database, StoreError> {
        let files: Arc<dyn FileSystem> = Arc::new(OsFiles);
        Unopened { path, file, cache_bytes: CACHE_BYTES, failure: &Arc::default(), pace: SyncPace::default() }
            .open(&SuspectMarker::of(path, &files))
    }

    fn reopen(path: &Path) -> Result<Database, StoreError> {
        open(path, OsFiles.open(path, Opening::Kept).unwrap())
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
    fn an_intact_file_that_the_verifier_misreads_opens_after_the_alarm() {
        // The verifier knows no fixed width of this size.
        const WIDE: TableDefinition<'_, [u8; 300], u64> = TableDefinition::new("wide");
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("a.redb");
        let database = Database::create(&path).unwrap();
        let transaction = database.begin_write().unwrap();
        transaction.open_table(WIDE).unwrap().insert([7; 300], 1).unwrap();
        transaction.commit().unwrap();
        drop(database);

        let records = || reopen(&path).ok()?.begin_read().ok()?.open_table(WIDE).ok()?.len().ok();
        assert_eq!([records(), records(), records()], [None, Some(1), Some(1)]);
    }

    #[test]
    fn a_file_that_was_closed_in_order_opens_and_a_new_one_too() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("a.redb");
        let file = OsFiles.open(&path, Opening::Kept).unwrap();
        drop(
            Unopened {
                path: &path,
                file,
                cache_bytes: CACHE_BYTES,
                failure: &Arc::default(),
                pace: SyncPace::default(),
            }
            .fully_checked()
            .unwrap(),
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
            bytes[FLAGS_AT] ^= SECOND_COUNTS;
            std::fs::write(&path, bytes).unwrap();
            let header =
                Header::read(&path, OsFiles.open(&path, Opening::Existing).unwrap().as_ref()).unwrap();
            assert!(header.has_known_format() && !header.newest_commit_counts(), "the header is read right");
            assert_eq!(count(&reopen(&path).unwrap()), commits, "{commits} commits");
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
            let database = open(&path, Arc::clone(&file) as _).unwrap();
            *file.left.lock().unwrap() = (in_commit, u64::MAX);
            let committed = insert(&database, 3).is_ok();
            drop(database);
            if !file.has_failed() {
                break;
            }
            let after_commit = std::fs::read(&path).unwrap();
            for (in_opening, is_suspect) in (0..).flat_map(|step| [(step, false), (step, true)]) {
                std::fs::write(&path, &after_commit).unwrap();
                if is_suspect {
                    std::fs::write(dir.path().join("a.redb.suspect"), "").unwrap();
                }
                let file = failing(&path, in_opening, 1);
                let opened = open(&path, Arc::clone(&file) as _).map(drop);
                if let Err(error) = &opened {
                    assert!(error.to_string().contains("injected"), "{in_commit}, {in_opening}: {error}");
                }
                rolled_back += u64::from(!Header::read(&path, file.as_ref()).unwrap().newest_commit_counts());
                let works = open(&path, failing(&path, u64::MAX, 0));
                let records = count(&works.unwrap_or_else(|error| {
                    panic!("failed at {in_commit} in the commit, at {in_opening} in opening: {error}")
                }));
                assert!(records == 4 || (records == 3 && !committed), "{in_commit}, {in_opening}: {records}");
                if is_suspect && !file.has_failed() {
                    break;
                }
            }
        }
        assert!(rolled_back > 0, "no file ever pointed to the commit before the last");
    }
}
