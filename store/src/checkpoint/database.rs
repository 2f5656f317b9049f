//! The database file of the disc tables.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use redb::{Database, ReadTransaction, TableHandle, WriteTransaction};

use super::detachable::DetachableFile;
use super::failure::StoreFailure;
use super::integrity::Unopened;
use super::layout;
use super::suspect_marker::SuspectMarker;
use crate::error::StoreError;
use crate::os::atomic_file::{rename_durably, unfinished};
use crate::os::files::{DiskFile as _, FileSystem, Opening};

/// One open database file. It has one writer at a time; readers see the last commit.
pub(crate) struct TablesFile {
    /// `None` once it is closed.
    database: Mutex<Option<Arc<Database>>>,
    file: Arc<DetachableFile>,
    failure: Arc<StoreFailure>,
    /// Why the compaction before it was opened has not come to its end.
    pub(crate) compaction_failure: OnceLock<String>,
    path: PathBuf,
    /// The length of the file when it was opened.
    pub(super) opened_bytes: u64,
    next_generation: AtomicU64,
    /// Generations that are being written and that no committed checkpoint refers to yet.
    held: Mutex<BTreeSet<u64>>,
}

impl TablesFile {
    /// Opens or creates the file, and removes generations that a crash left without a checkpoint that refers to them.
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
        let unopened = Unopened { path: &path, file: Arc::clone(&file) as _, cache_bytes, failure };
        let database = unopened.open(&SuspectMarker::of(&path, files))?;
        let tables = Self {
            database: Mutex::new(Some(Arc::new(database))),
            file,
            failure: Arc::clone(failure),
            compaction_failure: OnceLock::new(),
            path,
            opened_bytes,
            next_generation: AtomicU64::new(1),
            held: Mutex::default(),
        };
        tables.find_next_generation()?;
        tables.sweep()?;
        tables.file.note_opened();
        Ok(Arc::new(tables))
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    pub(crate) fn read(&self) -> Result<ReadTransaction, StoreError> {
        use redb::ReadableDatabase;
        self.database()?.begin_read().map_err(|error| self.failed("reading", error))
    }

    /// Waits until no other write transaction is open.
    pub(crate) fn write(&self) -> Result<WriteTransaction, StoreError> {
        let mut transaction =
            self.database()?.begin_write().map_err(|error| self.failed("writing", error))?;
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

    /// Whether nothing will be committed any more. A long transaction must stop then: its pages would fill the memory.
    pub(super) fn has_failed(&self) -> bool {
        self.failure.get().is_some()
    }

    /// The present length of the file.
    pub(crate) fn bytes(&self) -> u64 {
        self.file.len().unwrap_or(self.opened_bytes)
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
        let number = self.next_generation.fetch_add(1, Ordering::Relaxed);
        self.held.lock().insert(number);
        Generation { number, file: Arc::clone(self), referred_to: false }
    }

    /// Removes every generation that the committed checkpoint does not refer to and that is not held.
    pub(crate) fn sweep(&self) -> Result<(), StoreError> {
        let transaction = self.write()?;
        let referred_to = layout::referred_generations(self, &transaction)?;
        let orphans = self.generations(&transaction)?.into_iter().filter(|(generation, _)| {
            let held = self.held.lock();
            !referred_to.contains(generation) && !held.contains(generation)
        });
        let orphans: Vec<String> = orphans.map(|(_, name)| name).collect();
        if orphans.is_empty() {
            return transaction.abort().map_err(|error| self.failed("reading", error));
        }
        for name in &orphans {
            transaction.delete_table(layout::records(name)).map_err(|error| self.failed("writing", error))?;
        }
        tracing::debug!(tables = orphans.len(), "removed table generations that no checkpoint refers to");
        self.commit(transaction)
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

    fn generations(&self, transaction: &WriteTransaction) -> Result<Vec<(u64, String)>, StoreError> {
        let tables = transaction.list_tables().map_err(|error| self.failed("reading", error))?;
        Ok(tables
            .filter_map(|table| Some((layout::generation_of(table.name())?, table.name().to_owned())))
            .collect())
    }

    fn release(&self, generation: u64) {
        self.held.lock().remove(&generation);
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
    drop(Unopened { path: &unfinished, file, cache_bytes, failure }.fully_checked()?);
    rename_durably(&unfinished, path, files.as_ref()).map_err(failed)
}

/// A set of a table's records in the file that no checkpoint refers to yet. If that is still so when this is
/// dropped, the set is removed.
pub(crate) struct Generation {
    number: u64,
    file: Arc<TablesFile>,
    referred_to: bool,
}

impl Generation {
    pub(crate) fn number(&self) -> u64 {
        self.number
    }

    /// A committed checkpoint refers to the generation now.
    pub(crate) fn refer(&mut self) {
        self.referred_to = true;
    }
}

impl Drop for Generation {
    fn drop(&mut self) {
        self.file.release(self.number);
        if !self.referred_to
            && !self.file.is_closed()
            && let Err(error) = self.file.sweep()
        {
            tracing::warn!(%error, "an unfinished table copy could not be removed, the next start removes it");
        }
    }
}
