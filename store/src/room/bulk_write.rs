//! The account of one table's bulk write.

use std::sync::{Arc, Weak};

use tabularaft_schema::{TableId, TableName};

use super::no_room::NoRoom;
use super::tree_size::{PageFill, TableSize};
use super::volume_room::{LearnedNeed, Room};
use crate::error::StoreError;
use crate::maps::MemoryTable;
use crate::store_shared::Shared;
use crate::table::row::RowRef;

#[cfg(feature = "test-hooks")]
thread_local! {
    /// The bulk writes of this thread never look at the volume. That is a bug for the simulation to find.
    #[doc(hidden)]
    pub static IGNORES_ROOM: std::cell::Cell<bool> = const { std::cell::Cell::new(false) };
}

/// Says how much a new tree may still take of the volume.
pub(crate) struct BulkWrite {
    /// Weak, so that an unfinished copy keeps no closed store.
    store: Weak<Shared>,
    pub(crate) id: TableId,
    name: TableName,
    /// Of the whole table.
    size: TableSize,
    written: PageFill,
}

impl BulkWrite {
    pub(crate) fn new(store: Weak<Shared>, id: TableId, name: TableName) -> Self {
        Self { store, id, name, size: TableSize::default(), written: PageFill::default() }
    }

    /// Fails if a table of this size would not fit even in full pages.
    pub(crate) fn expect(&mut self, size: TableSize) -> Result<(), StoreError> {
        self.size = size;
        if self.is_roomy() { Ok(()) } else { self.require(size.packed_bytes()) }
    }

    /// Fails if the pages of these records would not fit.
    pub(crate) fn expect_records(&mut self, records: &MemoryTable) -> Result<(), StoreError> {
        self.size = TableSize::of(records);
        if self.is_roomy() { Ok(()) } else { self.require(PageFill::of(records).tree_bytes) }
    }

    /// How much the next transaction may take.
    pub(crate) fn spare_bytes(&self) -> u64 {
        let Some(shared) = self.store() else { return u64::MAX };
        let spare_bytes = Room::outside_file(&shared).spare_bytes(self.written.size.packed_bytes());

        // The changes that wait for a checkpoint were accepted when the volume had more room.
        let volume = shared.volume.get();
        let promised_bytes = shared.volume.promised_bytes();
        if promised_bytes > 2 * volume.step_bytes() {
            shared.control.signal();
        }
        spare_bytes.min(volume.free_bytes.saturating_sub(promised_bytes) / 4 * 3)
    }

    pub(crate) fn note_written(&mut self, key: &[u8], row: RowRef<'_>) {
        self.written.push(key, row);
    }

    /// The error of a write that has used its room up.
    pub(crate) fn give_up(&self) -> StoreError {
        let Some(shared) = self.store() else { return StoreError::Closed };
        let tree_bytes = self.written.extended_to(self.size).max(self.written.tree_bytes);
        let found_bytes = Room::of(&shared).reusable_bytes().saturating_sub(self.written.tree_bytes);

        // Each further attempt needs more room, so the attempts end whatever has made this one fail.
        let before = shared.room_rules.lock().given_up.get(&self.id).copied();
        let raised_bytes =
            before.map_or(0, |before| before.unusable_bytes + before.unusable_bytes.max(tree_bytes) / 8);
        self.remember(&shared, tree_bytes, found_bytes.max(raised_bytes));

        let refusal = Room::of(&shared).take(self.id, &self.name, self.size.records, tree_bytes).err();
        let missing_bytes = tree_bytes / 8;
        StoreError::NoRoom(refusal.unwrap_or(NoRoom {
            table: self.name.clone(),
            needed_bytes: tree_bytes,
            missing_bytes,
        }))
    }

    fn is_roomy(&self) -> bool {
        self.size.packed_bytes() <= self.spare_bytes() / 3
    }

    fn require(&self, tree_bytes: u64) -> Result<(), StoreError> {
        let Some(shared) = self.store() else { return Ok(()) };
        let Err(refusal) = Room::of(&shared).take(self.id, &self.name, self.size.records, tree_bytes) else {
            return Ok(());
        };

        let unusable_bytes =
            shared.room_rules.lock().given_up.get(&self.id).map_or(0, |before| before.unusable_bytes);
        self.remember(&shared, refusal.needed_bytes, unusable_bytes);
        Err(StoreError::NoRoom(refusal))
    }

    fn remember(&self, shared: &Shared, tree_bytes: u64, unusable_bytes: u64) {
        let learned = LearnedNeed { records: self.size.records, tree_bytes, unusable_bytes };
        shared.room_rules.lock().given_up.insert(self.id, learned);
    }

    fn store(&self) -> Option<Arc<Shared>> {
        #[cfg(feature = "test-hooks")]
        if IGNORES_ROOM.get() {
            return None;
        }
        self.store.upgrade()
    }
}
