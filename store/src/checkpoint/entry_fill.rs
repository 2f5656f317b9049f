//! Writing the sorted entries of an index build into a tree that checkpoints change at the same time.
//!
//! The tombstones must be read in the transaction that inserts: `indexes/stored_build.rs` shows why.

use std::ops::Bound;

use redb::{CursorMut, ReadableTable, WriteTransaction};

use super::database::TablesFile;
use super::layout::{self, Bytes};
use crate::error::StoreError;
use crate::table::row::RowRef;

impl TablesFile {
    /// Inserts ascending entries into the tree `tree` in one transaction, except those that the tree `tombstones` has.
    pub(crate) fn fill_entries<'e>(
        &self,
        tree: &str,
        tombstones: &str,
        entries: impl Iterator<Item = &'e [u8]>,
    ) -> Result<(), StoreError> {
        let transaction = self.write()?;
        insert(&transaction, tree, tombstones, entries).map_err(|error| self.failed("writing", error))?;
        self.commit_in_background(transaction)
    }
}

fn insert<'e>(
    transaction: &WriteTransaction,
    tree: &str,
    tombstones: &str,
    entries: impl Iterator<Item = &'e [u8]>,
) -> Result<(), redb::Error> {
    let mut entries = entries.peekable();
    let Some(&first) = entries.peek() else { return Ok(()) };

    let tombstones = transaction.open_table(layout::records(tombstones))?;
    let mut removed = tombstones.range::<&[u8]>((Bound::Included(first), Bound::Unbounded))?;
    let mut next_removed = removed.next().transpose()?;

    // A cursor inserts runs of entries in a third of the time.
    let mut tree = transaction.open_table(layout::records(tree))?;
    let mut cursor = tree.lower_bound_mut(Bound::Included(first))?;
    let mut next_present = key_after(&mut cursor)?;
    let mut buffer = Vec::new();

    for entry in entries {
        while next_removed.as_ref().is_some_and(|(key, _)| key.value() < entry) {
            next_removed = removed.next().transpose()?;
        }
        while next_present.as_deref().is_some_and(|key| key < entry) {
            cursor.next()?;
            next_present = key_after(&mut cursor)?;
        }

        let is_removed = next_removed.as_ref().is_some_and(|(key, _)| key.value() == entry);
        if !is_removed && next_present.as_deref() != Some(entry) {
            cursor.insert_before(entry, layout::stored(entry, RowRef::EMPTY, &mut buffer))?;
        }
    }
    Ok(cursor.close()?)
}

fn key_after(cursor: &mut CursorMut<'_, Bytes, Bytes>) -> Result<Option<Vec<u8>>, redb::Error> {
    Ok(cursor.peek_next()?.map(|(key, _)| key.value().to_vec()))
}
