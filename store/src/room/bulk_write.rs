//! The account of one table's bulk write.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use tabularaft_schema::{TableId, TableName};

use super::no_room::NoRoom;
use super::stored_bytes;
use super::tree_size::{PageFill, TableSize};
use super::volume_room::{LearnedNeed, Room, RoomSource};
use crate::error::StoreError;
use crate::maps::MemoryTable;
use crate::table::row::RowRef;

/// A transaction leaves this fraction of the unpromised space, because writes are accepted while the transaction runs.
const LEFT_TO_WRITES_FRACTION: u64 = 4;
/// Each attempt that is given up raises the need of the next attempt by this fraction. So the need grows geometrically,
/// and a few attempts reach the size of any volume.
const RETRY_RAISE_FRACTION: u64 = 8;
/// A write that has failed although its estimate fits asks for this fraction of its tree: what a retry would add.
const ASKED_FRACTION: u64 = RETRY_RAISE_FRACTION;
/// A page is at least half full, and the rest is for branch pages. A table that fits this many times needs no closer
/// estimate, which would have to read the table.
const ROOMY_FACTOR: u64 = 3;

#[cfg(feature = "test-hooks")]
thread_local! {
    /// The bulk writes of this thread never look at the volume. That is a bug for the simulation to find.
    #[doc(hidden)]
    pub static IGNORES_ROOM: std::cell::Cell<bool> = const { std::cell::Cell::new(false) };
}

/// Says how much a new tree may still take of the volume.
pub(crate) struct BulkWrite {
    /// Weak, so that an unfinished copy keeps no closed store.
    store: Weak<dyn RoomSource>,
    pub(crate) id: TableId,
    name: TableName,
    /// Of the whole table.
    size: TableSize,
    written: PageFill,
    /// The tables of a snapshot begin together, so they count as one write, however small each table is.
    all_written_bytes: Arc<AtomicU64>,
    written_before_bytes: u64,
}

impl BulkWrite {
    pub(crate) fn new(store: Weak<dyn RoomSource>, id: TableId, name: TableName) -> Self {
        let all_written_bytes =
            store.upgrade().map(|store| Arc::clone(&store.rules().lock().written_bytes)).unwrap_or_default();
        let written_before_bytes = all_written_bytes.load(Ordering::Relaxed);
        Self {
            store,
            id,
            name,
            size: TableSize::default(),
            written: PageFill::default(),
            all_written_bytes,
            written_before_bytes,
        }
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
        let Some(store) = self.store() else { return u64::MAX };
        let written_bytes = self.all_written_bytes.load(Ordering::Relaxed) - self.written_before_bytes;
        let spare_bytes = Room::outside_file(&*store).spare_bytes(written_bytes);

        // The changes that wait for a checkpoint were accepted when the volume had more room.
        let unpromised_bytes = store.unpromised_bytes();
        spare_bytes.min(unpromised_bytes / LEFT_TO_WRITES_FRACTION * (LEFT_TO_WRITES_FRACTION - 1))
    }

    pub(crate) fn note_written(&mut self, key: &[u8], row: RowRef<'_>) {
        self.written.push(key, row);
        self.all_written_bytes.fetch_add(stored_bytes(key, row), Ordering::Relaxed);
    }

    /// The error of a write that has used its room up.
    pub(crate) fn give_up(&self) -> StoreError {
        let Some(store) = self.store() else { return StoreError::Closed };
        let tree_bytes = self.written.extended_to(self.size).max(self.written.tree_bytes);
        let found_bytes = Room::of(&*store).reusable_bytes().saturating_sub(self.written.tree_bytes);

        // Each further attempt needs more room, so the attempts end whatever has made this one fail.
        let before = store.rules().lock().given_up.get(&self.id).copied();
        let raised_bytes = before.map_or(0, |before| {
            before.unusable_bytes + before.unusable_bytes.max(tree_bytes) / RETRY_RAISE_FRACTION
        });
        self.remember(&*store, tree_bytes, found_bytes.max(raised_bytes));

        let refusal = Room::of(&*store).take(self.id, &self.name, self.size, tree_bytes).err();
        let missing_bytes = tree_bytes / ASKED_FRACTION;
        StoreError::NoRoom(refusal.unwrap_or(NoRoom {
            table: self.name.clone(),
            needed_bytes: tree_bytes,
            missing_bytes,
            further_bytes: 0,
        }))
    }

    fn is_roomy(&self) -> bool {
        self.size.packed_bytes() <= self.spare_bytes() / ROOMY_FACTOR
    }

    fn require(&self, tree_bytes: u64) -> Result<(), StoreError> {
        let Some(store) = self.store() else { return Ok(()) };
        let Err(refusal) = Room::of(&*store).take(self.id, &self.name, self.size, tree_bytes) else {
            return Ok(());
        };

        let unusable_bytes =
            store.rules().lock().given_up.get(&self.id).map_or(0, |before| before.unusable_bytes);
        self.remember(&*store, refusal.needed_bytes, unusable_bytes);
        Err(StoreError::NoRoom(refusal))
    }

    fn remember(&self, store: &dyn RoomSource, tree_bytes: u64, unusable_bytes: u64) {
        let learned = LearnedNeed { size: self.size, tree_bytes, unusable_bytes };
        store.rules().lock().given_up.insert(self.id, learned);
    }

    fn store(&self) -> Option<Arc<dyn RoomSource>> {
        #[cfg(feature = "test-hooks")]
        if IGNORES_ROOM.get() {
            return None;
        }
        self.store.upgrade()
    }
}
