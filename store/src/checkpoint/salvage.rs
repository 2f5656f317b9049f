//! Replaces a damaged checkpoint whose records are all intact, as after a flipped bit in a stored index.
//!
//! redb cannot delete a tree with a damaged page. So the records are copied into a new file, each page verified, and the
//! indexes are built again. The damaged file does not change until the complete new file takes its name.

use std::path::Path;
use std::sync::Arc;

use redb::{Database, ReadTransaction, ReadableDatabase as _, ReadableTable as _};

use super::header::Header;
use super::integrity::{self, Unopened};
use super::layout::{self, META, SavedTrees, TABLES};
use super::space::{SPARE_BYTES, free_bytes};
use super::suspect_marker::SuspectMarker;
use super::sync_pace::SyncPace;
use super::trial::Trial;
use super::verifier::Verifier;
use crate::error::StoreError;
use crate::os::activity::note_step;
use crate::os::atomic_file::{rename_durably, unfinished};
use crate::os::files::{FileSystem, Opening};

const CACHE_BYTES: usize = 16 << 20;
/// What a record takes in a page besides its key and its value.
const RECORD_OVERHEAD_BYTES: usize = 8;

/// Only the log gets the reason: the caller reports the damage.
type SalvageResult<T> = Result<T, Box<dyn std::error::Error>>;

/// Returns whether the file has been replaced.
pub(crate) fn salvage(path: &Path, files: &Arc<dyn FileSystem>) -> bool {
    if !SuspectMarker::of(path, files).is_set().unwrap_or(false) {
        return false;
    }

    let new_path = unfinished(path, ".new");
    // Before the room is measured: a crash may have left the file.
    let _ = files.remove_file(&new_path);
    let replaced = integrity::guard(path, "salvaging", || Ok(replace(path, &new_path, files)));

    let Err(error) = replaced.unwrap_or_else(|panic| Err(panic.into())) else {
        tracing::warn!(file = %path.display(), "a damaged database had all its records, and was written anew; check the disk");
        return true;
    };
    let _ = files.remove_file(&new_path);
    tracing::warn!(file = %path.display(), %error, "the records of a damaged database were not salvaged");
    false
}

fn replace(path: &Path, new_path: &Path, files: &Arc<dyn FileSystem>) -> SalvageResult<()> {
    let damaged = open_verified(path, files.as_ref())?;
    let source = damaged.begin_read()?;
    let saved = source.open_table(META)?.get(TABLES)?.ok_or("it has no checkpoint")?;
    let trees = SavedTrees { tables: SavedTrees::unseal(saved.value())?.tables, ..SavedTrees::default() };

    // This reads every record, so a file whose records are damaged costs no write.
    let needed_bytes = needed_bytes(&source, &trees)?;
    if needed_bytes > free_bytes(path, files.as_ref()) {
        return Err(format!(
            "they are intact, but need {needed_bytes} free bytes; free some space, and start the node again"
        )
        .into());
    }

    let file = files.open(new_path, Opening::Emptied)?;
    let target = Unopened {
        path: new_path,
        file,
        cache_bytes: CACHE_BYTES,
        failure: &Arc::default(),
        pace: SyncPace::default(),
    }
    .fully_checked()?;
    copy(&source, &trees, &target)?;
    drop((target, saved, source, damaged));

    rename_durably(new_path, path, files.as_ref())?;
    Ok(SuspectMarker::of(path, files).remove()?)
}

/// The commit that a start would take if no page had failed yet.
fn open_verified(path: &Path, files: &dyn FileSystem) -> Result<Database, StoreError> {
    let file = files.open(path, Opening::Existing).map_err(|error| StoreError::io("opening", path, error))?;
    let header = Header::read(path, file.as_ref())?;
    if !header.has_known_format() || !header.is_settled() {
        return Err(StoreError::damaged_database(path, "its pages cannot be verified one by one"));
    }

    let mut trial = Trial::new(file).map_err(|error| StoreError::io("opening", path, error))?;
    trial.verifier = Some(Verifier::new(&header));
    integrity::open_backend(path, trial, CACHE_BYTES, false)
}

fn tree_names(trees: &SavedTrees) -> impl Iterator<Item = String> {
    trees.tables.iter().map(|(id, table)| layout::table_name(*id, table.generation))
}

fn needed_bytes(source: &ReadTransaction, trees: &SavedTrees) -> Result<u64, redb::Error> {
    let mut bytes = 0;
    for name in tree_names(trees) {
        for pair in source.open_table(layout::records(&name))?.iter()? {
            note_step();
            let (key, value) = pair?;
            bytes += (key.value().len() + value.value().len() + RECORD_OVERHEAD_BYTES) as u64;
        }
    }
    Ok(bytes + bytes / 4 + SPARE_BYTES)
}

fn copy(source: &ReadTransaction, trees: &SavedTrees, target: &Database) -> Result<(), redb::Error> {
    let mut transaction = target.begin_write()?;
    transaction.set_quick_repair(true);

    for name in tree_names(trees) {
        let mut tree = transaction.open_table(layout::records(&name))?;
        let mut end = tree.upper_bound_mut(std::ops::Bound::<&[u8]>::Unbounded)?;
        for pair in source.open_table(layout::records(&name))?.iter()? {
            let (key, value) = pair?;
            end.insert_before(key.value(), value.value())?;
        }
        end.close()?;
    }

    let mut meta = transaction.open_table(META)?;
    for pair in source.open_table(META)?.iter()? {
        let (key, value) = pair?;
        meta.insert(key.value(), value.value())?;
    }
    meta.insert(TABLES, trees.seal().as_slice())?;
    drop(meta);
    Ok(transaction.commit()?)
}
