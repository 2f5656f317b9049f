//! An external sort of rows by their storage keys.

use crate::error::StoreError;
use crate::room::PageFill;
use crate::sort::{SortSpace, Sorter};
use crate::table::row::RowRef;

/// Less is not worth a transaction.
const ROOM_BYTES_MIN: u64 = 256 << 10;

/// An entry of the sort is the key, the row, and the key's length. No storage key is a prefix of another one, so the entries
/// sort as their keys do.
pub(super) struct RowSorter {
    sorter: Sorter,
    /// Reused for what follows the key.
    tail: Vec<u8>,
    room_bytes: u64,
    pages: PageFill,
}

impl RowSorter {
    /// The runs stay until their rows are in the tree, so both have to fit into `spare_bytes`.
    pub(super) fn new(space: &SortSpace, spare_bytes: u64) -> Self {
        Self {
            sorter: space.sorter(),
            tail: Vec::new(),
            room_bytes: spare_bytes.max(ROOM_BYTES_MIN),
            pages: PageFill::default(),
        }
    }

    pub(super) fn push(&mut self, key: &[u8], row: RowRef<'_>) -> Result<(), StoreError> {
        let key_bytes = u32::try_from(key.len()).expect("no key has 4 GiB");
        self.tail.clear();
        row.write_to(&mut self.tail);
        self.tail.extend_from_slice(&key_bytes.to_le_bytes());

        self.pages.push(key, row);
        self.sorter.push(key, &self.tail)
    }

    pub(super) fn is_full(&self) -> bool {
        self.pages.size.packed_bytes() + self.pages.tree_bytes >= self.room_bytes
    }

    pub(super) fn try_for_each(
        self,
        mut each: impl FnMut(&[u8], RowRef<'_>) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        let mut cursor = self.sorter.finish().cursor()?;
        while let Some(entry) = cursor.entry() {
            let (key, row) = split(entry).expect("the sort returns its entries unchanged");
            each(key, row)?;
            cursor.advance()?;
        }
        Ok(())
    }
}

fn split(entry: &[u8]) -> Option<(&[u8], RowRef<'_>)> {
    let (pair, key_bytes) = entry.split_last_chunk()?;
    let (key, row) = pair.split_at_checked(u32::from_le_bytes(*key_bytes) as usize)?;
    Some((key, RowRef::from_bytes(row)?))
}
