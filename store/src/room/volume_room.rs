//! Whether tables fit on a volume.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use litemap::LiteMap;
use parking_lot::Mutex;
use tabularaft_schema::{TableId, TableName};

use super::TableSize;
use super::no_room::NoRoom;
use super::tree_size::scaled;
use crate::sort::RESERVE_BYTES_MIN;

/// A write of up to this fraction of the free space is no bulk write, and may take of the reserve.
const SMALL_FRACTION: u64 = 8;
/// A write into free pages of the file still needs this much beyond the reserve, because redb may choose other pages.
const REUSE_MARGIN_BYTES: u64 = 1 << 20;

/// The space that a volume has for bulk writes.
#[doc(hidden)]
#[derive(Debug, Clone, Default)]
pub struct Room {
    free_bytes: u64,
    /// About the free pages of the database file that take space on the volume.
    reusable_bytes: u64,
    taken_bytes: u64,
    rules: RoomRules,
}

/// What a bulk write asks of its store.
pub(crate) trait RoomSource: Send + Sync {
    fn rules(&self) -> &Mutex<RoomRules>;

    /// `u64::MAX` if the volume does not tell.
    fn measure_free_bytes(&self) -> u64;

    /// What the database file takes of the volume beyond the need of the present copies.
    fn reusable_bytes(&self) -> u64;

    /// The free space without what the next checkpoint needs. Hastens that checkpoint if its need is large.
    fn unpromised_bytes(&self) -> u64;
}

/// What a store knows about the room for its bulk writes.
#[derive(Debug, Clone)]
pub(crate) struct RoomRules {
    /// What bulk writes leave to the log and the checkpoints.
    pub(crate) reserve_bytes: u64,
    pub(super) given_up: LiteMap<TableId, LearnedNeed>,
    /// What all bulk writes of the store have written.
    pub(super) written_bytes: Arc<AtomicU64>,
}

/// What a bulk write has found out when it was given up.
#[derive(Debug, Clone, Copy)]
pub(super) struct LearnedNeed {
    pub(super) size: TableSize,
    pub(super) tree_bytes: u64,
    /// How much of the room was not to be had, such as pages that only seemed free.
    pub(super) unusable_bytes: u64,
}

impl LearnedNeed {
    /// Not to a table that has shrunk much. Only the number of records is exact, because the bytes may be another node's estimate.
    fn applies_to(&self, size: TableSize) -> bool {
        size.records >= self.size.records / 2 && size.packed_bytes() >= self.size.packed_bytes() / 4
    }
}

impl Default for RoomRules {
    fn default() -> Self {
        Self { reserve_bytes: RESERVE_BYTES_MIN, given_up: LiteMap::new(), written_bytes: Arc::default() }
    }
}

impl RoomRules {
    /// The table has found its room.
    pub(crate) fn forget(&mut self, table: TableId) {
        self.given_up.remove(&table);
    }
}

impl Room {
    /// Of a volume of which only these two numbers are known.
    pub fn new(free_bytes: u64, reserve_bytes: u64) -> Self {
        Self { free_bytes, rules: RoomRules { reserve_bytes, ..RoomRules::default() }, ..Self::default() }
    }

    /// Of the free space alone, which is quick to measure.
    pub(crate) fn outside_file(store: &dyn RoomSource) -> Self {
        Self::new(store.measure_free_bytes(), store.rules().lock().reserve_bytes)
    }

    pub(crate) fn of(store: &dyn RoomSource) -> Self {
        let free_bytes = store.measure_free_bytes();
        let rules = store.rules().lock().clone();
        Self { free_bytes, reusable_bytes: store.reusable_bytes(), taken_bytes: 0, rules }
    }

    /// How much more of the free space a write may take that has taken `written_bytes` so far.
    pub fn spare_bytes(&self, written_bytes: u64) -> u64 {
        let small_bytes =
            (self.free_bytes.saturating_add(written_bytes) / SMALL_FRACTION).saturating_sub(written_bytes);
        self.free_bytes.saturating_sub(self.rules.reserve_bytes).max(small_bytes)
    }

    /// The free space with which a write of this size fits.
    pub(crate) fn free_bytes_for(&self, needed_bytes: u64) -> u64 {
        needed_bytes.saturating_add(self.rules.reserve_bytes).min(needed_bytes.saturating_mul(SMALL_FRACTION))
    }

    /// Takes room for a table of this size.
    ///
    /// # Errors
    /// The table does not fit by this estimate, or by what an earlier attempt has found out.
    pub fn take(
        &mut self,
        id: TableId,
        table: &TableName,
        size: TableSize,
        estimated_bytes: u64,
    ) -> Result<(), NoRoom> {
        if estimated_bytes == 0 {
            return Ok(());
        }

        let learned = self.rules.given_up.get(&id).filter(|learned| learned.applies_to(size));
        let needed_bytes =
            learned.map_or(0, |it| scaled(it.tree_bytes, size.records, it.size.records)).max(estimated_bytes);
        // The tables before this one were a part of what the earlier attempt could not use.
        let other_bytes = self.taken_bytes.max(learned.map_or(0, |learned| learned.unusable_bytes));

        let missing_bytes = self.missing_bytes(needed_bytes.saturating_add(other_bytes));
        if missing_bytes > 0 {
            return Err(NoRoom { table: table.clone(), needed_bytes, missing_bytes, further_bytes: 0 });
        }

        self.taken_bytes = self.taken_bytes.saturating_add(needed_bytes);
        Ok(())
    }

    pub(super) fn reusable_bytes(&self) -> u64 {
        self.reusable_bytes
    }

    fn missing_bytes(&self, needed_bytes: u64) -> u64 {
        let growth_bytes = needed_bytes.saturating_sub(self.reusable_bytes).max(REUSE_MARGIN_BYTES);
        let with_reuse = growth_bytes.saturating_add(self.rules.reserve_bytes);
        self.free_bytes_for(needed_bytes).min(with_reuse).saturating_sub(self.free_bytes)
    }
}
