//! The database file of the disc tables.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use parking_lot::{FairMutex, Mutex};
use redb::{Database, ReadTransaction, TableHandle, WriteTransaction};

use super::background_writes::BackgroundWrites;
use super::detachable::DetachableFile;
use super::failure::StoreFailure;
use super::generation_holds::GenerationHolds;
use super::integrity::Unopened;
use super::orphans::Orphans;
use super::space::{NEARLY_FULL_BYTES, free_bytes};
use super::suspect_marker::SuspectMarker;
use super::sync_pace::SyncPace;
use super::{layout, spill};
use crate::error::StoreError;
use crate::os::atomic_file::{rename_durably, unfinished};
use crate::os::file_watch::UnsoundFile;
use crate::os::files::{DiskFile as _, FileSystem, Opening};

/// How much of its orphans a file loses while it is opened. The rest is swept in the background.
const SWEPT_AT_OPENING_BYTES: u64 = 1 << 20;

/// One open database file. It has one writer at a time; readers see the last commit.
pub(crate) struct TablesFile {
    /// `None` once it is closed.
    database: Mutex<Option<Arc<Database>>>,
    /// Held while a writer waits for its transaction. redb alone would let a loop of transactions starve other writers.
    writer_queue: FairMutex<()>,
    file: Arc<DetachableFile>,
    failure: Arc<StoreFailure>,
    /// Why the compaction before it was opened has not come to its end.
    pub(crate) compaction_failure: OnceLock<String>,
    path: PathBuf,
    /// The length of the file when it was opened.
    pub(super) opened_bytes: u64,
    next_generation: AtomicU64,
    pub(super) holds: Mutex<GenerationHolds>,
    pub(super) orphans: Orphans,
    pub(crate) pace: SyncPace,
    pub(super) background_writes: BackgroundWrites,
    /// How many bytes had been written to the file when the last write transaction began.
    written_before_transaction: AtomicU64,
}

impl TablesFile {
    /// Opens or creates the file, and begins to remove what a crash has left.
    pub(crate) fn open(
        path: PathBuf,
        files: &Arc<dyn FileSystem>,
        cache_bytes: usize,
        failure: &Arc<StoreFailure>,
    ) -> Result<Arc<Self>, StoreError> {
        if !files.exists(&path).map_err(|error| StoreError::io("looking for", &path, error))? {
            create(&path, files, cache_bytes, failure)?;
        }
        let opened = files.open(&path, Opening::Existing).and_then(|file| Ok((file.len()?, file)));
        let (opened_bytes, file) = opened.map_err(|error| StoreError::io("opening", &path, error))?;
        let file = Arc::new(DetachableFile::new(&path, file, failure));
        let unopened = Unopened {
            path: &path,
            file: Arc::clone(&file) as _,
            cache_bytes,
            failure,
            pace: SyncPace::default(),
        };
        let database = unopened.open(&SuspectMarker::of(&path, files))?;
        let pace = unopened.pace;
        // The database has locked its file, so no other process is writing a checkpoint.
        spill::remove_leftover(&path, files.as_ref())?;

        let is_nearly_full = free_bytes(&path, files.as_ref()) < NEARLY_FULL_BYTES;
        let tables = Self {
            database: Mutex::new(Some(Arc::new(database))),
            writer_queue: FairMutex::default(),
            file,
            failure: Arc::clone(failure),
            compaction_failure: OnceLock::new(),
            path,
            opened_bytes,
            next_generation: AtomicU64::new(1),
            holds: Mutex::default(),
            orphans: Orphans::default(),
            pace,
            background_writes: BackgroundWrites::default(),
            written_before_transaction: AtomicU64::new(0),
        };
        tables.find_next_generation()?;
        tables.orphans.note();
        // On a nearly full volume the space matters more than the time.
        tables.sweep(if is_nearly_full { u64::MAX } else { SWEPT_AT_OPENING_BYTES })?;
        tables.file.note_opened();
        Ok(Arc::new(tables))
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// This file, if another program has changed it.
    pub(crate) fn if_unsound(&self) -> Option<UnsoundFile> {
        Some(self.file.fault_at(&self.path)?.of(&self.path))
    }

    pub(crate) fn read(&self) -> Result<ReadTransaction, StoreError> {
        use redb::ReadableDatabase;
        self.database()?.begin_read().map_err(|error| self.failed("reading", error))
    }

    /// Waits until no other write transaction is open; writers get their turns in order.
    ///
    /// The caller must not take the writer's lock of the store before the transaction has ended: the holder of that
    /// lock may be waiting here.
    pub(crate) fn write(&self) -> Result<WriteTransaction, StoreError> {
        self.pace.hurry();
        let turn = self.writer_queue.lock();
        let mut transaction =
            self.database()?.begin_write().map_err(|error| self.failed("writing", error))?;
        drop(turn);
        self.written_before_transaction.store(self.file.written_bytes(), Ordering::Relaxed);

        // After the wait: the transaction before may have failed.
        self.failure.check()?;
        // Commits become somewhat slower; opening after a kill takes milliseconds instead of a walk over all pages.
        transaction.set_quick_repair(true);
        Ok(transaction)
    }

    /// Makes a transaction durable.
    pub(crate) fn commit(&self, transaction: WriteTransaction) -> Result<(), StoreError> {
        // Before, because its writer may have stopped halfway; after, because redb does not see a failed write.
        self.failure.check()?;
        transaction.commit().map_err(|error| self.failed("committing", error))?;
        self.failure.check()
    }

    /// As [`commit`](Self::commit), for each transaction of long work between checkpoints. Enough of them begin a
    /// checkpoint, after which the pages that they have replaced are reused.
    pub(super) fn commit_in_background(&self, transaction: WriteTransaction) -> Result<(), StoreError> {
        // Before the commit, which lets the next transaction begin.
        let written_before = self.written_before_transaction.load(Ordering::Relaxed);
        self.commit(transaction)?;

        self.background_writes.note_commit(self.file.written_bytes().saturating_sub(written_before));
        Ok(())
    }

    /// Speeds up the commit that follows, if it has many neighbouring pages. They are in memory twice until then.
    pub(super) fn gather_writes(&self) {
        self.file.gather_writes();
    }

    /// Whether nothing will be committed any more. A long transaction must stop then: its pages would fill the memory.
    pub(super) fn has_failed(&self) -> bool {
        self.failure.get().is_some()
    }

    /// The present length of the file.
    pub(crate) fn bytes(&self) -> u64 {
        self.file.len().unwrap_or(self.opened_bytes)
    }

    /// What the file takes of its volume. redb doubles the length, so up to half of the file is a hole.
    pub(crate) fn taken_bytes(&self) -> u64 {
        let bytes = self.bytes();
        bytes - self.file.hole_bytes_before(bytes)
    }

    /// Closes the file, although views or unfinished copies may still refer to it.
    pub(crate) fn close(&self) {
        // The database first: it marks the file as closed in order. If a copy is just being written, it does not, and
        // the file is left as by a crash.
        let database = self.database.lock().take();
        drop(database);
        self.file.close();
    }

    fn is_closed(&self) -> bool {
        self.database.lock().is_none()
    }

    fn database(&self) -> Result<Arc<Database>, StoreError> {
        self.database.lock().clone().ok_or(StoreError::Closed)
    }

    pub(crate) fn new_generation(self: &Arc<Self>) -> Generation {
        self.hold_generation(self.next_generation.fetch_add(1, Ordering::Relaxed))
    }

    /// The generation must not be held already.
    pub(crate) fn hold_generation(self: &Arc<Self>, number: u64) -> Generation {
        self.holds.lock().own(number);
        Generation { number, file: Arc::clone(self) }
    }

    pub(crate) fn failed(&self, doing: &'static str, error: impl Into<redb::Error>) -> StoreError {
        if self.is_closed() {
            return StoreError::Closed;
        }
        self.failure.damage().unwrap_or_else(|| StoreError::database(doing, &self.path, error))
    }

    fn find_next_generation(&self) -> Result<(), StoreError> {
        let transaction = self.write()?;
        let newest = self.generations(&transaction)?.into_iter().map(|(generation, _)| generation).max();
        self.next_generation.store(newest.unwrap_or(0) + 1, Ordering::Relaxed);
        transaction.abort().map_err(|error| self.failed("reading", error))
    }

    /// The generation and the name of each tree.
    pub(super) fn generations(
        &self,
        transaction: &WriteTransaction,
    ) -> Result<Vec<(u64, String)>, StoreError> {
        let tables = transaction.list_tables().map_err(|error| self.failed("reading", error))?;
        Ok(tables
            .filter_map(|table| Some((layout::generation_of(table.name())?, table.name().to_owned())))
            .collect())
    }
}

/// Creates a database without content.
///
/// The file is created under another name and then renamed. Under its own name, a crash before its header is
/// complete would leave an invalid file, and the node could never start again.
fn create(
    path: &Path,
    files: &Arc<dyn FileSystem>,
    cache_bytes: usize,
    failure: &Arc<StoreFailure>,
) -> Result<(), StoreError> {
    let unfinished = unfinished(path, ".new");
    let failed = |error| StoreError::io("creating", path, error);
    SuspectMarker::of(path, files).remove()?;
    let file = files.open(&unfinished, Opening::Emptied).map_err(failed)?;
    // redb syncs what it has written when it closes the file.
    drop(
        Unopened { path: &unfinished, file, cache_bytes, failure, pace: SyncPace::default() }
            .fully_checked()?,
    );
    rename_durably(&unfinished, path, files.as_ref()).map_err(failed)
}

/// Keeps one tree of records or index entries from being swept. Once this is dropped, the tree stays only while the
/// committed checkpoint refers to it. Dropping does no I/O.
pub(crate) struct Generation {
    number: u64,
    file: Arc<TablesFile>,
}

impl Generation {
    pub(crate) fn number(&self) -> u64 {
        self.number
    }
}

impl Drop for Generation {
    fn drop(&mut self) {
        // In this order: the sweep that follows must find the generation released.
        self.file.holds.lock().disown(self.number);
        self.file.orphans.note();
    }
}
