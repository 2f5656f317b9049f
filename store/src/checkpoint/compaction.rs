//! Giving the free space of a database file back. redb reuses free pages, but can cut off only those at the end.

use std::path::Path;
use std::sync::Arc;

use super::database::TablesFile;
use super::failure::StoreFailure;
use super::{integrity, load};
use crate::error::StoreError;
use crate::os::files::{FileSystem, Opening};

/// A compaction that frees less does not pay.
const GAIN_BYTES_MIN: u64 = 16 << 20;
/// What the file needs besides keys and values.
const BYTES_PER_RECORD: u64 = 32;
const BYTES_PER_TABLE: u64 = 4096;
/// Pages may be half full, and the file grows by doubling, so up to this factor nothing is wrong.
const SLACK: u64 = 4;

/// Opens or creates the file. It is compacted first if that pays, or if `always` is set.
pub(crate) fn open_compacted(
    path: &Path,
    files: &dyn FileSystem,
    cache_bytes: usize,
    failure: &Arc<StoreFailure>,
    always: bool,
) -> Result<Arc<TablesFile>, StoreError> {
    let open = || TablesFile::open(path.to_owned(), files, cache_bytes, failure);
    let file = open()?;
    if !always && !is_mostly_free(&file)? {
        return Ok(file);
    }
    let bytes_before = file.opened_bytes;
    drop(file);
    // Each step is a commit, so the file is whole wherever a failure or a crash ends the compaction.
    if let Err(error) = compact(path, files, cache_bytes) {
        tracing::warn!(%error, "the database was not compacted");
    }
    let file = open()?;
    tracing::info!(file = %path.display(), bytes_before, bytes = file.opened_bytes, "compaction has ended");
    Ok(file)
}

fn is_mostly_free(file: &Arc<TablesFile>) -> Result<bool, StoreError> {
    let Some(above_minimum) = file.opened_bytes.checked_sub(GAIN_BYTES_MIN) else { return Ok(false) };
    let mut needed = 0;
    for (saved, disk) in load(file)?.into_iter().flat_map(|loaded| loaded.tables.into_values()) {
        needed += saved.bytes + disk.len()? * BYTES_PER_RECORD + BYTES_PER_TABLE;
    }
    Ok(above_minimum > SLACK * needed)
}

fn compact(path: &Path, files: &dyn FileSystem, cache_bytes: usize) -> Result<(), StoreError> {
    let file = files.open(path, Opening::Existing).map_err(|error| StoreError::io("opening", path, error))?;
    let mut database = integrity::open(path, file, cache_bytes, &Arc::default())?;
    database.compact().map(drop).map_err(|error| StoreError::database("compacting", path, error))
}
