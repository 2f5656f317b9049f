//! Filling a generation that no checkpoint refers to yet.

use std::sync::Arc;

use redb::{Table, WriteTransaction};

use super::database::{Generation, TablesFile};
use super::disk_table::DiskTable;
use super::layout::{self, Bytes};
use super::space::PAGE_BYTES;
use crate::error::StoreError;
use crate::room::{BulkWrite, stored_bytes};
use crate::table::disk_overlay::Overlay;
use crate::table::row::RowRef;

/// A write is one durable transaction, for which a checkpoint may have to wait. On a tight volume it is several transactions.
pub(crate) struct GenerationWriter {
    file: Arc<TablesFile>,
    name: String,
    generation: Generation,
    pub(crate) room: BulkWrite,
}

/// A generation with all its records, and the account for its later changes.
pub(crate) struct WrittenTree {
    pub(crate) generation: Generation,
    pub(crate) room: BulkWrite,
}

impl GenerationWriter {
    pub(crate) fn new(file: &Arc<TablesFile>, room: BulkWrite) -> Self {
        Self::resume(file, room, file.new_generation())
    }

    /// Continues to write a generation of the table.
    pub(crate) fn resume(file: &Arc<TablesFile>, room: BulkWrite, generation: Generation) -> Self {
        let name = layout::table_name(room.id, generation.number());
        Self { file: Arc::clone(file), name, generation, room }
    }

    /// Puts records, in ascending order of their keys. Fails with [`StoreError::NoRoom`] before the volume is full.
    pub(crate) fn write<'r>(
        &mut self,
        records: impl Iterator<Item = (&'r [u8], RowRef<'r>)>,
    ) -> Result<(), StoreError> {
        let mut records = records.peekable();
        while let Some(&(key, row)) = records.peek() {
            // The measurement comes second, when no other transaction can take the space any more.
            let transaction = self.file.write()?;
            let mut spare_bytes = self.room.spare_bytes();
            if spare_bytes < bytes_max(key, row) {
                transaction.abort().map_err(|error| self.file.failed("writing", error))?;
                return Err(self.room.give_up());
            }

            let fitting = std::iter::from_fn(|| {
                let (key, row) = records
                    .next_if(|&(key, row)| bytes_max(key, row) <= spare_bytes && !self.file.has_failed())?;
                spare_bytes -= bytes_max(key, row);
                self.room.note_written(key, row);
                Some((key, row))
            });
            commit_change(&self.file, transaction, &self.name, |tree| layout::insert_sorted(tree, fitting))?;
        }
        Ok(())
    }

    /// Writes the deletions and puts of an overlay, which must be no larger than a checkpoint may be.
    pub(crate) fn apply(&mut self, changes: &Overlay) -> Result<(), StoreError> {
        commit_change(&self.file, self.file.write()?, &self.name, |tree| {
            layout::write_changes(&self.file, tree, changes.deleted_keys(), std::iter::empty())
        })?;
        self.write(changes.puts().iter())
    }

    /// The generation, and its records as they are on disk.
    pub(crate) fn finish(self) -> Result<(WrittenTree, Arc<DiskTable>), StoreError> {
        loop {
            if let Some(tree) = self.file.disk_table(&self.file.read()?, &self.name)? {
                return Ok((WrittenTree { generation: self.generation, room: self.room }, Arc::new(tree)));
            }
            // Nothing was written. Any transaction creates the tree, and no sweep removes a tree that is held.
            commit_change(&self.file, self.file.write()?, &self.name, |_| Ok(()))?;
        }
    }
}

/// The most that a record adds to the file: the copy of a page, and its own pages, which may be half empty.
fn bytes_max(key: &[u8], row: RowRef<'_>) -> u64 {
    PAGE_BYTES + 2 * stored_bytes(key, row)
}

fn commit_change(
    file: &TablesFile,
    transaction: WriteTransaction,
    tree_name: &str,
    change: impl FnOnce(&mut Table<'_, Bytes, Bytes>) -> Result<(), redb::Error>,
) -> Result<(), StoreError> {
    let tree = transaction.open_table(layout::records(tree_name)).map_err(redb::Error::from);
    let changed = tree.and_then(|mut tree| change(&mut tree));
    changed.map_err(|error| file.failed("writing", error))?;

    file.gather_writes();
    file.commit_in_background(transaction)
}
