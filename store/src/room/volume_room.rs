//! Whether tables fit on a volume.

use litemap::LiteMap;
use tabularaft_schema::{TableId, TableName};

use super::no_room::NoRoom;
use super::tree_size::scaled;
use crate::sort::RESERVE_BYTES_MIN;
use crate::store::Store;
use crate::store_shared::Shared;
use crate::table::first_save::FirstSave;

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

/// What a store knows about the room for its bulk writes.
#[derive(Debug, Clone)]
pub(crate) struct RoomRules {
    /// What bulk writes leave to the log and the checkpoints.
    pub(crate) reserve_bytes: u64,
    pub(super) given_up: LiteMap<TableId, LearnedNeed>,
}

/// What a bulk write has found out when it was given up.
#[derive(Debug, Clone, Copy)]
pub(super) struct LearnedNeed {
    pub(super) records: u64,
    pub(super) tree_bytes: u64,
    /// How much of the room was not to be had, such as pages that only seemed free.
    pub(super) unusable_bytes: u64,
}

impl Default for RoomRules {
    fn default() -> Self {
        Self { reserve_bytes: RESERVE_BYTES_MIN, given_up: LiteMap::new() }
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
    pub(crate) fn outside_file(shared: &Shared) -> Self {
        Self::new(shared.measure_volume().unwrap_or(u64::MAX), shared.room_rules.lock().reserve_bytes)
    }

    pub(crate) fn of(shared: &Shared) -> Self {
        let free_bytes = shared.measure_volume().unwrap_or(u64::MAX);
        let rules = shared.room_rules.lock().clone();
        Self { free_bytes, reusable_bytes: reusable_bytes(shared), taken_bytes: 0, rules }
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

    /// Takes room for a table with so many records.
    ///
    /// # Errors
    /// The table does not fit by this estimate, or by what an earlier attempt has found out.
    pub fn take(
        &mut self,
        id: TableId,
        table: &TableName,
        records: u64,
        estimated_bytes: u64,
    ) -> Result<(), NoRoom> {
        if estimated_bytes == 0 {
            return Ok(());
        }

        let learned = self.rules.given_up.get(&id).filter(|learned| records >= learned.records / 2);
        let needed_bytes =
            learned.map_or(0, |it| scaled(it.tree_bytes, records, it.records)).max(estimated_bytes);
        // The tables before this one were a part of what the earlier attempt could not use.
        let other_bytes = self.taken_bytes.max(learned.map_or(0, |learned| learned.unusable_bytes));

        let missing_bytes = self.missing_bytes(needed_bytes.saturating_add(other_bytes));
        if missing_bytes > 0 {
            return Err(NoRoom { table: table.clone(), needed_bytes, missing_bytes });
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

#[doc(hidden)]
impl Store {
    /// Sets the free space that bulk writes leave.
    pub fn keep_free(&self, reserve_bytes: u64) {
        self.shared().room_rules.lock().reserve_bytes = reserve_bytes;
    }

    /// The room for copies, with the free pages of the database file.
    pub fn room(&self) -> Room {
        Room::of(self.shared())
    }
}

/// What the database file takes of the volume beyond the need of the present copies.
fn reusable_bytes(shared: &Shared) -> u64 {
    let view = shared.view.load_full();
    let mut used_bytes = 0;

    for copy in
        view.tables().filter(|copy| copy.mode().is_on_disk() && matches!(copy.first_save, FirstSave::Done))
    {
        used_bytes +=
            copy.size().likely_bytes() + copy.indexes().iter().map(|index| index.stored_bytes()).sum::<u64>();
    }
    shared.file.as_ref().map_or(0, |file| file.taken_bytes()).saturating_sub(used_bytes)
}
