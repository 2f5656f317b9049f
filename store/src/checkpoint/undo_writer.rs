//! Writes what a checkpoint overwrites into the undo trees of the leases.

use std::sync::Arc;

use redb::{ReadableTable as _, StorageError, Table, WriteTransaction};

use super::layout::{self, Bytes};
use super::leased_tree::{ABSENT, LeasedTree};
use super::space::PAGE_BYTES;

/// What a pair takes in a page besides its key and its value.
const PAIR_OVERHEAD_BYTES: usize = 8;

/// The leases for which one checkpoint records.
#[derive(Default)]
pub(super) struct UndoWriter {
    pub(super) leases: Vec<Arc<LeasedTree>>,
    /// What is left of the volume for their undo trees. No estimate before the checkpoint knows the size of the former rows.
    pub(super) room_bytes: u64,
}

/// How a checkpoint changes a key.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum KeyChange {
    Put,
    Deletion,
}

impl UndoWriter {
    /// Must be called before the changes are made. A lease whose rows do not fit is ended.
    pub(super) fn record<'k, I: Iterator<Item = (&'k [u8], KeyChange)>>(
        &mut self,
        transaction: &WriteTransaction,
        generation: u64,
        tree: &Table<'_, Bytes, Bytes>,
        changes: impl Fn() -> I,
    ) -> Result<(), redb::Error> {
        if changes().next().is_none() {
            return Ok(());
        }

        for lease in self.leases.iter().filter(|lease| lease.generation == generation) {
            let Some(name) = lease.undo_name() else { continue };
            let mut undo =
                OpenUndoTree::new(transaction.open_table(layout::records(&name))?, lease.undo_bytes());

            for (key, change) in changes().take_while(|_| !lease.file.has_failed()) {
                undo.record(tree, key, change)?;
                // Half, so that one tree does not end the leases of all others.
                if undo.taken_bytes() > self.room_bytes / 2 {
                    lease.set_undo_bytes(undo.bytes);
                    lease.end_for_lack_of_room();
                    break;
                }
            }
            self.room_bytes = self.room_bytes.saturating_sub(undo.taken_bytes());
            lease.set_undo_bytes(undo.bytes);
        }
        Ok(())
    }
}

struct OpenUndoTree<'t> {
    pairs: Table<'t, Bytes, Bytes>,
    bytes: u64,
    opened_bytes: u64,
    changed_keys: u64,
}

impl<'t> OpenUndoTree<'t> {
    fn new(pairs: Table<'t, Bytes, Bytes>, bytes: u64) -> Self {
        Self { pairs, bytes, opened_bytes: bytes, changed_keys: 0 }
    }

    fn record(
        &mut self,
        tree: &Table<'_, Bytes, Bytes>,
        key: &[u8],
        change: KeyChange,
    ) -> Result<(), StorageError> {
        let was_absent = self.pairs.get(key)?.map(|former| former.value() == ABSENT);
        match (was_absent, change) {
            // Otherwise a queue would leave a mark for each of its jobs.
            (Some(true), KeyChange::Deletion) => self.remove_mark(key),
            (Some(_), _) => Ok(()),
            (None, _) => match tree.get(key)? {
                Some(former) => self.insert(key, former.value()),
                None if change == KeyChange::Put => self.insert(key, ABSENT),
                None => Ok(()),
            },
        }
    }

    fn insert(&mut self, key: &[u8], former: &[u8]) -> Result<(), StorageError> {
        self.bytes += pair_bytes(key, former);
        self.changed_keys += 1;
        self.pairs.insert(key, former).map(drop)
    }

    fn remove_mark(&mut self, key: &[u8]) -> Result<(), StorageError> {
        self.bytes = self.bytes.saturating_sub(pair_bytes(key, ABSENT));
        self.changed_keys += 1;
        self.pairs.remove(key).map(drop)
    }

    /// The growth, and the copies of the pages that have changed.
    fn taken_bytes(&self) -> u64 {
        self.bytes.saturating_sub(self.opened_bytes) + (self.changed_keys * PAGE_BYTES).min(self.opened_bytes)
    }
}

/// Pages may be half full.
fn pair_bytes(key: &[u8], value: &[u8]) -> u64 {
    2 * (key.len() + value.len() + PAIR_OVERHEAD_BYTES) as u64
}
