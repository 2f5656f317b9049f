//! The writer's side of an index that is being built on disk.
//!
//! The builder inserts the entries of the records that it has read, and checkpoints write the changes since its beginning into
//! the same tree. So nothing is merged at the end, however fast the table is written. Only a removal can be overtaken:
//!
//! ```text
//! unsafe: the builder reads a record -> a checkpoint removes its entry, which is not there yet -> the builder inserts it
//! safe:   ... -> the checkpoint also puts the entry into a second tree -> the builder skips what that tree has
//! ```

use std::sync::Arc;

use tabularaft_schema::TableId;

use super::place::Place;
use super::stored_entries::{ENTRY_OVERHEAD_BYTES, IndexTrees, StoredEntries, entry_bytes};
use crate::checkpoint::{Generation, IndexJob, TablesFile};
use crate::table::disk_overlay::Overlay;
use crate::table::disk_records::DiskRecords;
use crate::table::row::RowRef;
use crate::table::unsaved_changes::UnsavedChanges;

/// The trees that the builder and the checkpoints share.
#[derive(Clone)]
pub(crate) struct BuildTrees {
    pub(crate) entries: Arc<Generation>,
    /// The entries that have been removed since the build began.
    pub(crate) removed: Arc<Generation>,
}

/// An index that is being built on disk.
pub(super) struct StoredBuild {
    pub(super) trees: BuildTrees,
    pub(super) place: Place,
    stage: Stage,
    /// Since the last freeze.
    changes: Overlay,
    /// By how many entries `changes` make the index grow.
    added_entries: i64,
    /// An estimate, which lacks the builder's part while it is filling the tree.
    bytes: i64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// The builder is writing.
    Filling,
    /// The builder has ended, but a checkpoint that is under way may have opened the tree before that.
    Filled,
    /// The checkpoint that is being written has all entries.
    Saving,
}

impl StoredBuild {
    pub(super) fn new(place: Place, file: &Arc<TablesFile>) -> Self {
        let entries = Arc::new(file.new_generation());
        let removed = Arc::new(file.new_generation());
        Self {
            trees: BuildTrees { entries, removed },
            place,
            stage: Stage::Filling,
            changes: Overlay::default(),
            added_entries: 0,
            bytes: 0,
        }
    }

    pub(super) fn insert(&mut self, entry: &[u8]) -> UnsavedChanges {
        self.changes.put(entry, RowRef::EMPTY);
        self.added_entries += 1;
        self.bytes += entry_bytes(entry) as i64;
        UnsavedChanges::one(entry_bytes(entry))
    }

    pub(super) fn remove(&mut self, entry: &[u8]) -> UnsavedChanges {
        self.changes.delete(entry);
        self.added_entries -= 1;
        self.bytes -= entry_bytes(entry) as i64;

        // Both trees change.
        UnsavedChanges { keys: 2, bytes: 2 * entry_bytes(entry) }
    }

    /// The builder has committed its last entry. It has read this many entries, with this many bytes of values and keys.
    pub(super) fn filled(&mut self, entries: u64, bytes: u64) {
        self.stage = Stage::Filled;
        self.bytes = self.bytes.saturating_add_unsigned(bytes + entries * ENTRY_OVERHEAD_BYTES as u64);
    }

    /// Adds what the next checkpoint has to write. Only a complete tree gets the stamp.
    pub(super) fn freeze(&mut self, table: TableId, stamp: Option<Vec<u8>>, jobs: &mut Vec<IndexJob>) {
        let changes = std::mem::take(&mut self.changes);
        self.added_entries = 0;

        if self.stage == Stage::Filling {
            let held = Arc::clone(&self.trees.removed);
            jobs.push(IndexJob { table, held, changes: changes.deletions_as_puts(), bytes: 0, stamp: None });
        } else {
            self.stage = Stage::Saving;
        }

        let stamp = stamp.filter(|_| self.stage == Stage::Saving && self.place == Place::Disk);
        let held = Arc::clone(&self.trees.entries);
        jobs.push(IndexJob { table, held, changes, bytes: self.estimated_bytes(), stamp });
    }

    /// The index, if this checkpoint has completed it. Readers thus open it in the transaction in which they open its table.
    pub(super) fn checkpointed(&self, trees: &IndexTrees) -> Option<StoredEntries> {
        let tree = trees.get(&self.trees.entries.number()).filter(|_| self.stage == Stage::Saving)?;
        // Only a file that is closed or has failed does not tell the length, and then no index is needed.
        let len = tree.len().ok()?.saturating_add_signed(self.added_entries);
        let saved = DiskRecords::of(Arc::clone(tree), len, self.estimated_bytes());

        Some(StoredEntries {
            records: DiskRecords { pending: self.changes.clone(), ..saved },
            generation: Some(Arc::clone(&self.trees.entries)),
            place: self.place,
            is_distrusted: false,
            outlast_migration: false,
        })
    }

    fn estimated_bytes(&self) -> u64 {
        u64::try_from(self.bytes).unwrap_or(0)
    }
}
