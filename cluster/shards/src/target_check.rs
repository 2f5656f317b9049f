//! Whether a shard has the room and the disks for further slots. Moves, refills and assignments all ask here.

use tabularaft::internal::raw::{self, Shape};
use tabularaft::{CopyMode, Record as _};

use crate::definitions::less_durable;
use crate::error::{ShardError, refused};
use crate::inventory::Inventory;
use crate::records::Holding;

const MIB: u64 = 1 << 20;
/// What stays free afterwards. A node takes no records with less than 24 MiB.
const RESERVE_BYTES: u64 = 32 * MIB;
/// What the database keeps beside the bytes of a record or of an index entry.
const ROW_OVERHEAD_BYTES: u64 = 16;

/// The size of some records of one table.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Footprint {
    pub(crate) records: u64,
    /// The keys and the values.
    pub(crate) bytes: u64,
    /// What their indexes need of a volume if the indexes are stored.
    pub(crate) stored_index_bytes: u64,
}

impl Footprint {
    pub(crate) fn plus(self, other: Self) -> Self {
        Self {
            records: self.records + other.records,
            bytes: self.bytes + other.bytes,
            stored_index_bytes: self.stored_index_bytes + other.stored_index_bytes,
        }
    }
}

/// The pages of the database may be half full.
pub(crate) fn volume_bytes(rows: u64, bytes: u64) -> u64 {
    2 * (bytes + rows * ROW_OVERHEAD_BYTES)
}

/// The shard that is to get slots.
#[derive(Clone, Copy)]
pub(crate) struct TargetCheck<'a> {
    pub(crate) name: &'a str,
    pub(crate) inventory: &'a Inventory,
}

impl TargetCheck<'_> {
    /// Refuses a target that would keep a table only in memory, if the shard `model` has the table on its disks.
    pub(crate) fn check_disks(
        self,
        table: &str,
        shape: &Shape,
        model: &str,
        of_model: &Inventory,
    ) -> Result<(), ShardError> {
        let part = shape.def.name.as_str();
        let is_on_disks = match self.inventory.modes_of(part).next() {
            Some(_) => self.inventory.is_on_disks(part),
            // The new part will be stored as the shard's own disc table is.
            None if shape.def.copy.is_on_disk() => self.inventory.is_on_disks(Holding::TABLE),
            None => Some(false),
        };

        if of_model.is_on_disks(part) == Some(true) && is_on_disks == Some(false) && !raw::trusts_target() {
            return refused(less_durable(table, model, self.name));
        }
        Ok(())
    }

    /// What these records need of the volume of a voter.
    pub(crate) fn needed_bytes(self, shape: &Shape, footprint: Footprint) -> u64 {
        let modes = self.inventory.modes_of(shape.def.name.as_str()).chain([shape.def.copy]);
        let record_bytes = volume_bytes(footprint.records, footprint.bytes);
        let by_mode = modes.map(|mode| match mode {
            CopyMode::DiscOnly if shape.layout.stores_indexes() => {
                record_bytes + footprint.stored_index_bytes
            }
            mode if mode.is_on_disk() => record_bytes,
            _ => 0,
        });
        by_mode.max().unwrap_or(0)
    }

    /// Refuses a target unless each of its voters has room for these bytes. `fewer_slots` says how to give it fewer slots.
    pub(crate) fn check_room(self, needed_bytes: u64, fewer_slots: &str) -> Result<(), ShardError> {
        let Some((voter, free_bytes)) = self.inventory.fullest_voter() else { return Ok(()) };
        if needed_bytes <= free_bytes.saturating_sub(RESERVE_BYTES) {
            return Ok(());
        }

        refused(format!(
            "shard {} has no room for these slots: its node {voter} has {} MiB free, and needs {} MiB; free some space \
             there, run `store-admin node compact` there, or {fewer_slots}",
            self.name,
            free_bytes / MIB,
            (needed_bytes + RESERVE_BYTES).div_ceil(MIB)
        ))
    }
}
