//! Deletes a shard's records of slots that it does not hold.

use futures::future::join;
use tabularaft::internal::raw::{Edit, RawTable, Row, Rows, Slotted, UntypedTable as _};

use crate::batches::Batches;
use crate::error::ShardError;
use crate::key_ranges::KeyRanges;
use crate::page_reader::{PageReader, SlotPage};
use crate::routing::{Known, Shard};

/// Deletes the records of these slots. It stops as soon as the shard's record differs from `known`, so it never deletes the
/// records of a later import.
pub(crate) async fn purge_table(
    shard: &Shard,
    known: &Known,
    table: &str,
    slots: Slotted,
) -> Result<(), ShardError> {
    let Some(part) = shard.part(table).await? else { return Ok(()) };
    purge_part(shard, &part.fenced(known.fence.clone()), slots).await.map(drop)
}

/// As [`purge_table`], for a part that has its fence. It reads each page while the page before it is deleted, and returns
/// ranges in which the part can be scanned.
pub(crate) async fn purge_part(
    shard: &Shard,
    part: &RawTable,
    slots: Slotted,
) -> Result<KeyRanges, ShardError> {
    let strays = PageReader::new(shard, part, &slots);
    let mut ranges = KeyRanges::default();
    let mut page = strays.read(None).await?;
    loop {
        let SlotPage { rows: Rows { rows, next }, took, .. } = page;
        ranges.note_page(&part.shape().def, next.as_deref(), took);

        let deleting = delete(shard, part, rows);
        if next.is_none() {
            return deleting.await.map(|()| ranges);
        }
        let (outcome, following) = join(deleting, strays.read(next)).await;
        outcome?;
        page = following?;
    }
}

async fn delete(shard: &Shard, part: &RawTable, rows: Vec<Row>) -> Result<(), ShardError> {
    let edits: Vec<_> = rows.into_iter().map(Edit::Delete).collect();
    let mut batches = Batches::new(&edits);
    while let Some(batch) = batches.current() {
        let outcome = shard.client.transaction(|tx| std::future::ready(part.edit(&tx, batch))).await;
        batches.advance(outcome).map_err(|error| ShardError::from(error).at(&shard.name))?;
    }
    Ok(())
}
