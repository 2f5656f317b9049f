//! How much of the volume a build on disk may take, and the builds that wait for more room.

use std::sync::Arc;

use litemap::LiteMap;
use tabularaft_schema::{TableDef, TableId};

use crate::sort::RESERVE_BYTES_MIN;
use crate::table::state::TableState;

/// The free bytes with which a build that writes `build_bytes` leaves its reserve.
pub(super) fn room_for(build_bytes: u64, checkpoint_bytes: usize) -> u64 {
    let bytes = build_bytes.saturating_add(2 * RESERVE_BYTES_MIN);
    bytes.saturating_add((bytes / 3).min((checkpoint_bytes as u64).saturating_mul(2)))
}

/// The tables whose builds were given up because the volume was too full.
#[derive(Default)]
pub(super) struct PostponedBuilds(LiteMap<TableId, Postponed>);

struct Postponed {
    needed_bytes: u64,
    /// The table as it was then. The need is unknown for other indexes, or for far fewer records.
    def: Arc<TableDef>,
    records: u64,
}

impl PostponedBuilds {
    /// Returns the free bytes that the build waits for.
    pub(super) fn postpone(&mut self, table: &TableState, estimated_bytes: u64) -> u64 {
        // If the estimate is too low, the attempts must not go on for ever.
        let before_bytes = self.of(table).map_or(0, |before| before.needed_bytes);
        let needed_bytes = estimated_bytes.max(before_bytes.saturating_add(before_bytes / 4));

        let records = table.records().len();
        self.0.insert(table.id, Postponed { needed_bytes, def: Arc::clone(&table.def), records });
        needed_bytes
    }

    /// Whether a build of the table's indexes is worth an attempt.
    pub(super) fn is_due(&self, table: &TableState, free_bytes: u64) -> bool {
        self.of(table).is_none_or(|postponed| free_bytes >= postponed.needed_bytes)
    }

    pub(super) fn forget(&mut self, table: TableId) {
        self.0.remove(&table);
    }

    fn of(&self, table: &TableState) -> Option<&Postponed> {
        let postponed = self.0.get(&table.id)?;
        let is_alike =
            Arc::ptr_eq(&postponed.def, &table.def) && table.records().len() >= postponed.records / 2;

        is_alike.then_some(postponed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sort::reserve_bytes;

    #[test]
    fn the_room_that_a_build_waits_for_is_enough_for_it() {
        for build_bytes in [0, 1 << 10, 5 << 20, 300 << 20, 100 << 30] {
            for checkpoint_bytes in [64 << 10, 64 << 20] {
                let free_bytes = room_for(build_bytes, checkpoint_bytes);
                assert!(build_bytes + reserve_bytes(free_bytes, checkpoint_bytes) < free_bytes);
            }
        }
    }
}
