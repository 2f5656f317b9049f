//! Deletes a shard's records of slots that it does not hold.

use tabularaft::ReadError;
use tabularaft::remote::raw::{Edit, RawTable, Selection, Slotted, UntypedTable as _};
use tabularaft::schema::TableKind;
use tabularaft::store::IndexBounds;
use tokio::time::Instant;

use crate::batches::{Batches, batch_records};
use crate::error::ShardError;
use crate::key_ranges::KeyRanges;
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
    let mut strays = Selection::of_keys(part.shape(), IndexBounds::ALL);
    strays.slots = Some(slots);
    strays.limit = batch_records();

    let passes = if part.shape().def.kind == TableKind::Bag { BAG_PASSES_MAX } else { 1 };
    let mut ranges = KeyRanges::default();
    for _ in 0..passes {
        let deleted = delete_all(shard, part, &strays, &mut ranges).await;
        if deleted.map_err(|error| error.at(&shard.name))? == 0 {
            break;
        }
    }
    Ok(ranges)
}

/// One pass over the part. Returns how many records it has deleted.
async fn delete_all(
    shard: &Shard,
    part: &RawTable,
    strays: &Selection,
    ranges: &mut KeyRanges,
) -> Result<usize, ShardError> {
    let mut deleted = 0;
    let mut after = None;
    loop {
        let began = Instant::now();
        let page = part.page(strays.clone(), after).await.map_err(failed_page)?;
        ranges.note_page(&part.shape().def, page.next.as_deref(), began.elapsed());

        let edits: Vec<_> = page.rows.into_iter().map(Edit::Delete).collect();
        let mut batches = Batches::new(&edits);
        while let Some(batch) = batches.current() {
            let outcome = shard.client.transaction(|tx| std::future::ready(part.edit(&tx, batch))).await;
            batches.advance(outcome)?;
        }
        deleted += edits.len();

        let Some(next) = page.next else { return Ok(deleted) };
        after = Some(next);
    }
}

/// The cursor of a scan does not always outlast a change of the table's struct.
pub(crate) fn failed_page(error: ReadError) -> ShardError {
    match error {
        ReadError::Cursor => ShardError::Busy("a table was altered, so its scan starts again".to_owned()),
        other => other.into(),
    }
}
