//! How much room the records of a move need at its target.

use std::collections::BTreeMap;

use tabularaft::internal::raw::{RawTable, Selection, Slotted, UntypedTable as _};

use super::checks::MoveEnds;
use crate::error::ShardError;
use crate::target_check::Footprint;

/// A larger part is not scanned for the size of some slots, which would delay each move of a plan too long.
const MEASURED_RECORDS_MAX: u64 = 5_000_000;
const FEWER_SLOTS: &str = "move fewer slots with `store-admin shards move`";

/// A part of the source that needs room at the target.
struct SizedPart {
    part: RawTable,
    /// How many fields the partition key has.
    fields: usize,
    whole: Footprint,
    whole_bytes: u64,
}

impl MoveEnds {
    /// Refuses the move unless each voter of the target has room for it, and for the `promised_bytes` of earlier moves of
    /// the same plan. Returns an estimate of the bytes that the move takes.
    pub(super) async fn check_space(
        &self,
        slots: &[u16],
        tables: &BTreeMap<String, u32>,
        promised_bytes: u64,
    ) -> Result<u64, ShardError> {
        let parts = self.sized_parts(tables).await?;

        // The usual case needs no scan: the target has room for the whole source.
        let whole_bytes: u64 = parts.iter().map(|part| part.whole_bytes).sum();
        if self.target_check().check_room(whole_bytes + promised_bytes, FEWER_SLOTS).is_ok() {
            return Ok(self.share_of(whole_bytes, slots));
        }

        let mut needed_bytes = 0;
        for part in &parts {
            needed_bytes += self.bytes_of_slots(part, slots).await?;
        }
        self.target_check().check_room(needed_bytes + promised_bytes, FEWER_SLOTS)?;
        Ok(needed_bytes)
    }

    async fn sized_parts(&self, tables: &BTreeMap<String, u32>) -> Result<Vec<SizedPart>, ShardError> {
        let source = &self.source.shard;
        let sizes: Vec<_> = self.source.inventory.parts().filter(|size| size.records > 0).collect();
        let mut all = Vec::new();
        for size in sizes {
            let Some(fields) = tables.get(size.table) else { continue };
            let Some(part) = source.part(size.table).await? else { continue };

            let mut whole = Footprint { records: size.records, bytes: size.bytes, stored_index_bytes: 0 };
            if part.shape().layout.stores_indexes() {
                whole.stored_index_bytes = source.facts(size.table).await?.stored_index_bytes;
            }
            let whole_bytes = self.target_check().needed_bytes(&part.shape(), whole);
            if whole_bytes > 0 {
                all.push(SizedPart { part, fields: *fields as usize, whole, whole_bytes });
            }
        }
        Ok(all)
    }

    /// One partition key may have most of a table's records, so the size is measured where that is quick.
    async fn bytes_of_slots(&self, sized: &SizedPart, slots: &[u16]) -> Result<u64, ShardError> {
        let SizedPart { part, fields, whole, whole_bytes } = sized;
        if whole.records > MEASURED_RECORDS_MAX {
            return Ok(self.share_of(*whole_bytes, slots));
        }

        let mut selection = Selection::of_stored(part.shape());
        selection.slots = Some(Slotted::new(*fields, slots.iter().copied()));
        let tally = part.tally(selection).await;
        let tally = tally.map_err(|error| ShardError::from(error).at(&self.source.shard.name))?;

        let moved = Footprint {
            records: tally.records,
            bytes: tally.bytes,
            stored_index_bytes: whole.stored_index_bytes / whole.records * tally.records,
        };
        Ok(self.target_check().needed_bytes(&part.shape(), moved))
    }

    /// What these slots have of the source's bytes if all its slots are equally large.
    fn share_of(&self, whole_bytes: u64, slots: &[u16]) -> u64 {
        whole_bytes / self.source.holding.held().count().max(1) as u64 * slots.len() as u64
    }
}
