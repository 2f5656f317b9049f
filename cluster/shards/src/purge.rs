//! Deletes a shard's records of slots that it does not hold.

use futures::future::join;
use tabularaft::remote::raw::{Edit, RawTable, Row, Rows, Slotted, UntypedTable as _};
use tabularaft::schema::TableKind;

use crate::batches::Batches;
use crate::error::ShardError;
use crate::key_ranges::KeyRanges;
use crate::page_reader::{PageReader, SlotPage};
use crate::routing::{Known, Shard};

/// The pages of a node of release 0.1.2 can skip records of a bag that is being rewritten, so a bag gets further passes.
const BAG_PASSES_MAX: usize = 8;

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

/// As [`purge_table`], for a part that has its fence. Returns ranges in which the part can be scanned.
pub(crate) async fn purge_part(
    shard: &Shard,
    part: &RawTable,
    slots: Slotted,
) -> Result<KeyRanges, ShardError> {
    let strays = PageReader::new(shard, part, &slots);
    let passes = if part.shape().def.kind == TableKind::Bag { BAG_PASSES_MAX } else { 1 };
    let mut ranges = KeyRanges::default();
    for _ in 0..passes {
        if delete_all(shard, part, &strays, &mut ranges).await? == 0 {
            break;
        }
    }
    Ok(ranges)
}

/// One pass over the part, which reads each page while the page before it is deleted. Returns how many records it has deleted.
async fn delete_all(
    shard: &Shard,
    part: &RawTable,
    strays: &PageReader<'_>,
    ranges: &mut KeyRanges,
) -> Result<usize, ShardError> {
    let mut deleted = 0;
    let mut page = strays.read(None).await?;
    loop {
        let SlotPage { rows: Rows { rows, next }, took, .. } = page;
        ranges.note_page(&part.shape().def, next.as_deref(), took);
        deleted += rows.len();

        let deleting = delete(shard, part, rows);
        if next.is_none() {
            return deleting.await.map(|()| deleted);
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
