//! Filling a generation that no checkpoint refers to yet.

use std::sync::Arc;

use redb::Table;
use tabularaft_schema::TableId;

use super::database::{Generation, TablesFile};
use super::disk_table::DiskTable;
use super::layout::{self, Bytes};
use crate::error::StoreError;
use crate::table::disk_overlay::Overlay;
use crate::table::row::RowRef;

/// Each write is one durable transaction, for which a checkpoint may have to wait.
pub(crate) struct GenerationWriter {
    file: Arc<TablesFile>,
    name: String,
    generation: Generation,
}

impl GenerationWriter {
    pub(crate) fn new(file: &Arc<TablesFile>, table: TableId) -> Self {
        Self::resume(file, table, file.new_generation())
    }

    /// Continues to write a generation of this table.
    pub(crate) fn resume(file: &Arc<TablesFile>, table: TableId, generation: Generation) -> Self {
        let name = layout::table_name(table, generation.number());
        Self { file: Arc::clone(file), name, generation }
    }

    /// Puts records, in ascending order of their keys.
    pub(crate) fn write<'r>(
        &self,
        records: impl Iterator<Item = (&'r [u8], RowRef<'r>)>,
    ) -> Result<(), StoreError> {
        self.change(|tree| layout::insert_sorted(tree, records.take_while(|_| !self.file.has_failed())))
    }

    /// Writes the deletions and puts of an overlay. A whole overlay belongs into a new generation.
    pub(crate) fn apply(&self, changes: &Overlay) -> Result<(), StoreError> {
        self.change(|tree| {
            layout::write_changes(&self.file, tree, changes.deleted_keys(), changes.puts().iter())
        })
    }

    /// The generation, and its records as they are on disk.
    pub(crate) fn finish(self) -> Result<(Generation, Arc<DiskTable>), StoreError> {
        loop {
            if let Some(tree) = self.file.disk_table(&self.file.read()?, &self.name)? {
                return Ok((self.generation, Arc::new(tree)));
            }
            // Nothing was written. Any transaction creates the tree, and no sweep removes a tree that is held.
            self.change(|_| Ok(()))?;
        }
    }

    fn change(
        &self,
        change: impl FnOnce(&mut Table<'_, Bytes, Bytes>) -> Result<(), redb::Error>,
    ) -> Result<(), StoreError> {
        let transaction = self.file.write()?;
        let tree = transaction.open_table(layout::records(&self.name)).map_err(redb::Error::from);
        let changed = tree.and_then(|mut tree| change(&mut tree));
        changed.map_err(|error| self.file.failed("writing", error))?;

        self.file.gather_writes();
        self.file.commit_in_background(transaction)
    }
}
