//! The entries of an index that is stored in the checkpoint.
//!
//! They are held as the records of a disc-only table are: the key is the value followed by the storage key, and the row is
//! empty.

use std::sync::Arc;

use litemap::LiteMap;
use tabularaft_schema::TableId;

use super::place::Place;
use crate::checkpoint::{DiskTable, Generation, IndexJob, TablesFile};
use crate::table::disk_records::DiskRecords;
use crate::table::noted_gaps::STEPS_PER_GAP;
use crate::table::row::RowRef;
use crate::table::unsaved_changes::UnsavedChanges;

/// About what an entry takes besides its value and its storage key, in a page and in an overlay.
pub(super) const ENTRY_OVERHEAD_BYTES: usize = 32;
/// What an entry takes in a full page besides its own bytes: offsets, a checksum and an empty row.
pub(super) const TREE_OVERHEAD_BYTES: u64 = 16;

/// The trees of all indexes as of one checkpoint, by their generations.
pub(crate) type IndexTrees = LiteMap<u64, Arc<DiskTable>>;

/// All entries of an index: those of the last checkpoint, under overlays of the changes since.
pub(crate) struct StoredEntries {
    pub(super) records: DiskRecords,
    /// `None` until a checkpoint writes the entries. Held, because no checkpoint names a tree without a stamp.
    pub(super) generation: Option<Arc<Generation>>,
    /// Never [`Place::Memory`].
    pub(super) place: Place,
    /// Whether they were found to differ from the records. They then serve only until the index is built again.
    pub(super) is_distrusted: bool,
    /// Whether they are from before a migration that changes none of them. They get their stamp back after the rewrite.
    pub(super) outlast_migration: bool,
}

pub(super) fn entry_bytes(entry: &[u8]) -> usize {
    entry.len() + ENTRY_OVERHEAD_BYTES
}

impl StoredEntries {
    pub(super) fn empty(place: Place) -> Self {
        Self {
            records: DiskRecords::empty(),
            generation: None,
            place,
            is_distrusted: false,
            outlast_migration: false,
        }
    }

    pub(super) fn follow_migrations(&mut self, runs_migrations: bool) {
        if runs_migrations {
            self.place = Place::DiskUnstamped;
        } else if std::mem::take(&mut self.outlast_migration) {
            self.place = Place::Disk;
        }
    }

    /// Adds an entry that the index does not have. The old row has told the caller so, which saves a read of the disk.
    pub(super) fn insert(&mut self, entry: &[u8]) -> UnsavedChanges {
        self.records.pending.put(entry, RowRef::EMPTY);
        self.records.len += 1;
        self.records.bytes += entry_bytes(entry) as u64;
        UnsavedChanges::one(entry_bytes(entry))
    }

    /// Removes an entry that the index has.
    pub(super) fn remove(&mut self, entry: &[u8]) -> UnsavedChanges {
        self.records.pending.delete(entry);
        self.records.len = self.records.len.saturating_sub(1);
        self.records.bytes = self.records.bytes.saturating_sub(entry_bytes(entry) as u64);

        // A scan may note a gap of two keys for a run of deletions.
        UnsavedChanges::one(entry_bytes(entry) + 2 * entry_bytes(entry) / STEPS_PER_GAP)
    }

    /// What the next checkpoint has to write. There is a job even without changes: opening the tree again releases the
    /// commit before.
    pub(super) fn freeze(
        &mut self,
        table: TableId,
        file: &Arc<TablesFile>,
        stamp: Option<Vec<u8>>,
    ) -> IndexJob {
        let held = self.generation.get_or_insert_with(|| Arc::new(file.new_generation()));
        IndexJob {
            table,
            held: Arc::clone(held),
            changes: self.records.freeze(),
            bytes: self.records.bytes,
            stamp: stamp.filter(|_| self.place == Place::Disk && !self.is_distrusted),
        }
    }

    /// The frozen changes are on disk. Returns what is no longer needed; `None` if the checkpoint is older than these
    /// entries.
    pub(super) fn checkpointed(&mut self, trees: &IndexTrees) -> Option<DiskRecords> {
        let tree = trees.get(&self.generation.as_ref()?.number())?;
        let records =
            DiskRecords { disk: Some(Arc::clone(tree).into()), frozen: None, ..self.records.clone() };
        Some(std::mem::replace(&mut self.records, records))
    }
}
