//! Giving the free space of a database file back. redb reuses free pages, but can cut off only those at the end.

use std::path::Path;
use std::sync::Arc;

use redb::{Database, WriteTransaction};

use super::database::TablesFile;
use super::failure::StoreFailure;
use super::integrity::Unopened;
use super::load;
use super::repack::{loose_tables, repack};
use super::space::{NEARLY_FULL_BYTES, PAGE_BYTES, SPARE_BYTES, free_bytes, step_bytes};
use super::suspect_marker::SuspectMarker;
use super::sync_pace::SyncPace;
use crate::error::StoreError;
use crate::os::files::{DiskFile, FileSystem, Opening};

/// A compaction that frees less does not pay.
const GAIN_BYTES_MIN: u64 = 16 << 20;
/// Each checkpoint copies pages all over a stored index, so a file with more entries than this would soon be mostly free
/// again, and each start would read it.
const INDEX_BYTES_MAX: u64 = 4 << 20;
/// What the file needs besides keys and values.
const BYTES_PER_RECORD: u64 = 32;
const BYTES_PER_TABLE: u64 = 4096;
/// Pages may be half full, and the file grows by doubling, so up to this factor nothing is wrong.
const SLACK: u64 = 4;
/// How many bytes of records are in memory while they are repacked.
const REPACKED_BYTES_MAX: u64 = 8 << 20;

/// Why a compaction has not come to its end.
#[derive(Debug, thiserror::Error)]
enum CompactionError {
    #[error(
        "it needs {needed} free bytes, and the volume has {free}; free some space, or delete more records"
    )]
    NoSpace { needed: u64, free: u64 },
    #[error(transparent)]
    Database(#[from] redb::Error),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Io(#[from] std::io::Error),
}

/// Opens or creates the file. It is compacted first if that pays, or if `always` is set.
pub(crate) fn open_compacted(
    path: &Path,
    files: &Arc<dyn FileSystem>,
    cache_bytes: usize,
    failure: &Arc<StoreFailure>,
    always: bool,
) -> Result<Arc<TablesFile>, StoreError> {
    let open = || TablesFile::open(path.to_owned(), files, cache_bytes, failure);
    let file = open()?;
    if always && file.has_orphans() {
        file.sweep(u64::MAX)?;
    }
    // A compaction would move the pages of orphans as if they were needed.
    let repacks = always || (!file.has_orphans() && is_mostly_free(&file)?);
    if !repacks && !has_filled_its_volume(&file, free_bytes(path, files.as_ref()))? {
        return Ok(file);
    }
    let bytes_before = file.opened_bytes;
    drop(file);
    // Each step is a commit, so the file is whole wherever a failure or a crash ends the compaction.
    let compacted = compact(path, files, cache_bytes, repacks);
    let file = open()?;
    if let Err(error) = compacted {
        tracing::warn!(%error, "the database was not compacted");
        let _ = file.compaction_failure.set(format!("compacting {} failed: {error}", path.display()));
    }
    tracing::info!(file = %path.display(), bytes_before, bytes = file.opened_bytes, "compaction has ended");
    Ok(file)
}

fn is_mostly_free(file: &Arc<TablesFile>) -> Result<bool, StoreError> {
    let Some(above_minimum) = file.opened_bytes.checked_sub(GAIN_BYTES_MIN) else { return Ok(false) };
    let Some(loaded) = load(file)? else { return Ok(true) };

    let index_bytes: u64 = loaded.indexes.values().flatten().map(|(saved, _)| saved.bytes).sum();
    if index_bytes > INDEX_BYTES_MAX {
        return Ok(false);
    }

    let mut needed = index_bytes;
    for (saved, disk) in loaded.tables.values() {
        needed += saved.bytes + disk.len()? * BYTES_PER_RECORD + BYTES_PER_TABLE;
    }
    Ok(above_minimum > SLACK * needed)
}

/// Whether the volume is nearly full and the free pages are more than the volume has left, as after a checkpoint that
/// has filled it. Counting the free pages reads the whole file, which a start on any other volume must not do.
fn has_filled_its_volume(file: &TablesFile, free_bytes: u64) -> Result<bool, StoreError> {
    if free_bytes >= NEARLY_FULL_BYTES {
        return Ok(false);
    }
    let Some(rest) = file.opened_bytes.checked_sub(free_bytes) else { return Ok(false) };
    let used = used_bytes(file.write()?).map_err(|error| file.failed("reading", error))?;
    Ok(used < rest)
}

fn used_bytes(transaction: WriteTransaction) -> Result<u64, redb::Error> {
    let pages = transaction.stats()?.allocated_pages();
    transaction.abort()?;
    Ok(pages * PAGE_BYTES)
}

fn compact(
    path: &Path,
    files: &Arc<dyn FileSystem>,
    cache_bytes: usize,
    repacks: bool,
) -> Result<(), CompactionError> {
    let file = files.open(path, Opening::Existing)?;
    let unopened = Unopened {
        path,
        file: Arc::clone(&file),
        cache_bytes,
        failure: &Arc::default(),
        pace: SyncPace::default(),
    };
    let database = unopened.open(&SuspectMarker::of(path, files))?;
    let mut compaction = Compaction { database, file, path, files: files.as_ref() };
    // The file is cut even if the repacking has run out of space.
    let repacked = if repacks { compaction.repack_all() } else { Ok(()) };
    let cut = compaction.cut();
    repacked.and(cut)
}

/// Works inside of the file, in steps that fit on the volume: it is needed most where there is no room for a copy.
struct Compaction<'a> {
    database: Database,
    file: Arc<dyn DiskFile>,
    path: &'a Path,
    files: &'a dyn FileSystem,
}

impl Compaction<'_> {
    fn repack_all(&mut self) -> Result<(), CompactionError> {
        let mut cut_below = self.free_bytes() / 2;
        for table in loose_tables(&self.database)? {
            let mut after = None;
            loop {
                // redb may take pages that were never written although others are free, which uses up the volume.
                if self.free_bytes() < cut_below {
                    match self.cut() {
                        Ok(()) | Err(CompactionError::NoSpace { .. }) => cut_below = self.free_bytes() / 2,
                        failed => return failed,
                    }
                }
                let bytes = step_bytes(self.free_bytes()).min(REPACKED_BYTES_MAX);
                self.require(2 * bytes)?;
                after = repack(&self.database, &table, after.as_deref(), bytes)?;
                if after.is_none() {
                    break;
                }
            }
        }
        Ok(())
    }

    /// Moves all pages to the front of the file, and cuts off the rest.
    fn cut(&mut self) -> Result<(), CompactionError> {
        let used = used_bytes(self.database.begin_write().map_err(redb::Error::from)?)?;
        // The holes at the front are filled before the end is given back.
        self.require(self.file.hole_bytes_before(used))?;
        self.database.compact().map_err(redb::Error::from)?;
        Ok(())
    }

    fn require(&self, bytes: u64) -> Result<(), CompactionError> {
        let needed = bytes + SPARE_BYTES;
        let free = self.free_bytes();
        if needed <= free { Ok(()) } else { Err(CompactionError::NoSpace { needed, free }) }
    }

    fn free_bytes(&self) -> u64 {
        free_bytes(self.path, self.files)
    }
}
