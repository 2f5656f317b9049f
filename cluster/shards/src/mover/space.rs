//! Whether the target of a move has room for the records.

use std::collections::BTreeMap;

use tabularaft::remote::raw::{RawTable, Slotted, UntypedTable as _};
use tabularaft::store::IndexBounds;

use super::checks::MoveEnds;
use crate::error::{ShardError, refused};
use crate::inventory::PartSize;

const MIB: u64 = 1 << 20;
/// What stays free after the move. A node takes no records with less than 24 MiB.
const RESERVE_BYTES: u64 = 32 * MIB;
/// What the database keeps beside the key and the value of a record.
const RECORD_OVERHEAD_BYTES: u64 = 16;
/// A larger part is not scanned for the size of some slots: the scan would outlast its request.
const MEASURED_RECORDS_MAX: u64 = 5_000_000;

impl MoveEnds {
    /// Refuses the move unless each voter of the target has room for it, and for the `promised_bytes` of earlier moves of
    /// the same plan. Returns an estimate of the bytes that the move takes.
    pub(super) async fn check_space(
        &self,
        slots: &[u16],
        tables: &BTreeMap<String, u32>,
        promised_bytes: u64,
    ) -> Result<u64, ShardError> {
        let Some((voter, free_bytes)) = self.target.inventory.fullest_voter() else { return Ok(0) };
        let room_bytes = free_bytes.saturating_sub(RESERVE_BYTES + promised_bytes);

        // The usual case needs no scan: the target has room for the whole source.
        let parts: Vec<_> = self.source.inventory.parts().filter(|part| part.records > 0).collect();
        let whole_bytes: u64 = parts.iter().map(|part| on_disk(part.records, part.bytes)).sum();
        if whole_bytes <= room_bytes {
            return Ok(self.share_of(whole_bytes, slots));
        }

        let mut needed_bytes = 0;
        for size in parts {
            let Some(fields) = tables.get(size.table) else { continue };
            let Some(part) = self.source.shard.part(size.table).await? else { continue };
            let is_on_target_disks = self.target.inventory.is_on_disks(part.shape().def.name.as_str());
            if part.shape().def.copy.is_on_disk() || is_on_target_disks == Some(true) {
                needed_bytes += self.bytes_of_slots(&part, size, *fields as usize, slots).await?;
            }
        }
        if needed_bytes <= room_bytes {
            return Ok(needed_bytes);
        }

        refused(format!(
            "shard {} has no room for these slots: its node {voter} has {} MiB free, and needs {} MiB; free some space \
             there, run `store-admin node compact` there, or move fewer slots with `store-admin shards move`",
            self.target.shard.name,
            free_bytes / MIB,
            (needed_bytes + promised_bytes + RESERVE_BYTES).div_ceil(MIB)
        ))
    }

    /// One partition key may have most of a table's records, so the size is measured where that is quick.
    async fn bytes_of_slots(
        &self,
        part: &RawTable,
        size: PartSize<'_>,
        fields: usize,
        slots: &[u16],
    ) -> Result<u64, ShardError> {
        let whole_bytes = on_disk(size.records, size.bytes);
        if size.records > MEASURED_RECORDS_MAX {
            return Ok(self.share_of(whole_bytes, slots));
        }

        let content = part.content(IndexBounds::ALL, Slotted::new(fields, slots.iter().copied()), 0).await;
        let content = content.map_err(|error| ShardError::from(error).at(&self.source.shard.name))?;
        Ok(match content.bytes {
            Some(bytes) => on_disk(content.records, bytes),
            None => whole_bytes / size.records * content.records,
        })
    }

    /// What these slots have of the source's bytes if all its slots are equally large.
    fn share_of(&self, whole_bytes: u64, slots: &[u16]) -> u64 {
        whole_bytes / self.source.holding.held().count().max(1) as u64 * slots.len() as u64
    }
}

/// The pages of the database may be half full.
fn on_disk(records: u64, bytes: u64) -> u64 {
    2 * (bytes + records * RECORD_OVERHEAD_BYTES)
}
