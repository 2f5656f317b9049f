//! A tree that stays readable as of one checkpoint, without a read transaction that would keep replaced pages in use.
//!
//! When a later checkpoint first changes a key of the tree, it writes the former row into an *undo tree*, in the same
//! transaction. No checkpoint refers to an undo tree, so the sweep of every release removes it. See decision 0050.
//!
//! ```text
//!                      tree         undo tree              the lease reads
//! the lease begins     a=1 b=2                             a=1 b=2
//! put a=5, put c=3     a=5 b=2 c=3  a=1 c=absent           a=1 b=2
//! delete b, delete c   a=5          a=1 b=2                a=1 b=2
//! ```

use std::sync::Arc;

use parking_lot::Mutex;
use redb::ReadOnlyTable;
use tabularaft_schema::TableId;

use super::database::{Generation, TablesFile};
use super::layout::{self, Bytes};
use crate::error::StoreError;

/// The value of a key in an undo tree that the leased tree did not have. Every stored row is longer.
pub(super) const ABSENT: &[u8] = &[];

/// One tree of records or index entries, for all leases that began between the same two freezes.
pub(crate) struct LeasedTree {
    pub(super) file: Arc<TablesFile>,
    table: TableId,
    pub(super) generation: u64,
    pub(super) name: Arc<str>,
    /// Its keys and values when the lease began.
    tree_bytes: u64,
    /// `None` once the lease has ended.
    undo: Mutex<Option<UndoTree>>,
}

#[derive(Default)]
struct UndoTree {
    /// `None` until a checkpoint changes the tree.
    generation: Option<Generation>,
    /// About how much of the file it takes.
    bytes: u64,
}

/// Both trees as of one commit.
pub(super) struct OpenedTrees {
    pub(super) newest: ReadOnlyTable<Bytes, Bytes>,
    pub(super) undo: Option<ReadOnlyTable<Bytes, Bytes>>,
}

impl LeasedTree {
    /// `None` if the tree is being swept.
    pub(super) fn begin(
        file: &Arc<TablesFile>,
        table: TableId,
        generation: u64,
        tree_bytes: u64,
    ) -> Option<Self> {
        let is_held = file.holds.lock().lease(generation);
        is_held.then(|| Self {
            file: Arc::clone(file),
            table,
            generation,
            name: layout::table_name(table, generation).into(),
            tree_bytes,
            undo: Mutex::new(Some(UndoTree::default())),
        })
    }

    pub(super) fn open(&self) -> Result<OpenedTrees, StoreError> {
        // The transaction comes first: if the lease still lives after that, the commit has both trees whole.
        let transaction = self.file.read()?;
        let undo_name = match &*self.undo.lock() {
            Some(undo) => undo.generation.as_ref().map(|undo| layout::table_name(self.table, undo.number())),
            None => return Err(StoreError::LeaseEnded),
        };

        let newest = transaction.open_table(layout::records(&self.name));
        let newest = newest.map_err(|error| self.file.failed("reading", error))?;
        let undo = match undo_name {
            Some(name) => layout::existing_tree(&self.file, &transaction, &name)?,
            None => None,
        };
        Ok(OpenedTrees { newest, undo })
    }

    /// The name of the undo tree, for a checkpoint that changes the tree; `None` once the lease has ended.
    pub(super) fn undo_name(&self) -> Option<String> {
        let mut undo = self.undo.lock();
        let generation = undo.as_mut()?.generation.get_or_insert_with(|| self.file.new_generation());
        Some(layout::table_name(self.table, generation.number()))
    }

    pub(super) fn undo_bytes(&self) -> u64 {
        self.undo.lock().as_ref().map_or(0, |undo| undo.bytes)
    }

    pub(super) fn set_undo_bytes(&self, bytes: u64) {
        if let Some(undo) = &mut *self.undo.lock() {
            undo.bytes = bytes;
        }
    }

    /// How much of the file is in use only for leases: the undo tree, and the whole tree of a cleared or dropped table.
    pub(super) fn kept_bytes(&self) -> u64 {
        let is_spared = self.file.holds.lock().is_spared(self.generation);
        let spared_bytes = if is_spared { self.tree_bytes } else { 0 };
        self.undo.lock().as_ref().map_or(0, |undo| undo.bytes + spared_bytes)
    }

    /// Every later read fails.
    pub(super) fn end_for_lack_of_room(&self) {
        tracing::warn!(
            table = self.table.0,
            kept_bytes = self.kept_bytes(),
            "the volume is short of room, so the copies, backups and scans that read a former state of a table fail"
        );
        self.end();
    }

    fn end(&self) {
        let was_alive = self.undo.lock().take().is_some();
        if was_alive && self.file.holds.lock().end_lease(self.generation) {
            self.file.orphans.note();
        }
    }
}

impl Drop for LeasedTree {
    fn drop(&mut self) {
        self.end();
    }
}
