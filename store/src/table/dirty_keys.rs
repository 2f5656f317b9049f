//! Which records of a table in memory the last checkpoint does not have.

use crate::error::StoreError;
use crate::maps::{MemoryTable, OrderedBuilder, in_key_order, sort_keys};
use crate::table::disk_overlay::Overlay;
use crate::table::record_change::RecordChange;
use crate::table::row::RowRef;

/// Keys are noted under the writer's lock, so they are kept in blocks: a single buffer would be copied when it grows.
const BLOCK_BYTES: usize = 16 * 1024;

/// The keys of changed records: only these, since the records themselves are in memory. A key is noted for each change, which
/// costs less than finding it again. The size of the changes limits how many there are.
#[derive(Default)]
pub(crate) struct DirtyKeys {
    /// The last checkpoint has none of the present records, so all have to be written; there are no keys then.
    whole: bool,
    /// Each key after its length, in four bytes.
    blocks: Vec<Vec<u8>>,
    count: usize,
    /// The keys and rows of all noted changes. A key that has changed twice counts twice.
    changed_bytes: usize,
}

impl DirtyKeys {
    /// No checkpoint has any of the records.
    pub(crate) fn whole() -> Self {
        Self { whole: true, ..Self::default() }
    }

    /// The keys of a disc-only table's changes.
    pub(crate) fn of(changes: &Overlay) -> Self {
        if changes.is_whole() {
            return Self::whole();
        }
        let mut changed = Self::default();
        changes.puts().iter().for_each(|(key, row)| changed.note(RecordChange::Put { key, row }));
        changes.deleted_keys().for_each(|key| changed.note(RecordChange::Delete { key }));
        changed
    }

    pub(crate) fn note(&mut self, change: RecordChange<'_>) {
        match change {
            _ if self.whole => {}
            RecordChange::Put { key, .. } | RecordChange::Delete { key } => {
                self.insert(key);
                self.changed_bytes += change.bytes();
            }
            RecordChange::Clear => *self = Self::whole(),
        }
    }

    pub(crate) fn is_whole(&self) -> bool {
        self.whole
    }

    pub(crate) fn has_keys(&self) -> bool {
        self.count > 0
    }

    /// At least the size of the changed records.
    pub(crate) fn changed_bytes(&self) -> usize {
        self.changed_bytes
    }

    /// Calls `each` with the noted keys in ascending order, and with the row that each key has in `records`.
    pub(crate) fn try_for_each_change(
        &self,
        records: &MemoryTable,
        each: impl FnMut((&[u8], Option<RowRef<'_>>)) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        debug_assert!(!self.whole, "no keys are noted for a table that is written as a whole");
        let keys = sort_keys(self.iter(), self.count);
        in_key_order(&keys, records).try_for_each(each)
    }

    /// A copy of the changed records, and the keys that have none any more.
    pub(crate) fn changes_in(&self, records: &MemoryTable) -> Overlay {
        let (mut puts, mut deletes) = (OrderedBuilder::new(), OrderedBuilder::new());
        let mut push = |key: &[u8], row: Option<RowRef<'_>>| {
            let builder = if row.is_some() { &mut puts } else { &mut deletes };
            builder.push(key, row.unwrap_or(RowRef::EMPTY)).expect("the keys are sorted");
        };
        match self.whole {
            true => records.sorted(|sorted| sorted.for_each(|(key, row)| push(key, Some(row)))),
            false => in_key_order(&sort_keys(self.iter(), self.count), records)
                .for_each(|(key, row)| push(key, row)),
        }
        Overlay::of(self.whole, puts.finish(), deletes.finish())
    }

    fn iter(&self) -> impl Iterator<Item = &[u8]> {
        self.blocks.iter().flat_map(|block| {
            let mut rest = block.as_slice();
            std::iter::from_fn(move || {
                let (length, keys) = rest.split_first_chunk()?;
                rest = keys;
                rest.split_off(..u32::from_le_bytes(*length) as usize)
            })
        })
    }

    fn insert(&mut self, key: &[u8]) {
        let length = u32::try_from(key.len()).expect("keys are limited to far less than 4 GiB").to_le_bytes();
        let bytes = length.len() + key.len();
        if self.blocks.last().is_none_or(|block| block.len() + bytes > BLOCK_BYTES) {
            // The first block grows from nothing, since many tables have few changes.
            self.blocks.push(Vec::with_capacity(if self.has_keys() {
                bytes.max(BLOCK_BYTES)
            } else {
                bytes
            }));
        }
        let block = self.blocks.last_mut().expect("there is a block with room");
        block.extend_from_slice(&length);
        block.extend_from_slice(key);
        self.count += 1;
    }
}
