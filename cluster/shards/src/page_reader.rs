//! Reads the records of some slots from one shard, page by page.

use std::time::Duration;

use tabularaft::internal::raw::{RawTable, Rows, Selection, Slotted, UntypedTable as _};
use tabularaft::{ClusterPosition, ReadError};
use tokio::time::Instant;

use crate::batches::batch_records;
use crate::error::ShardError;
use crate::routing::Shard;

pub(crate) struct PageReader<'a> {
    shard: &'a Shard,
    part: RawTable,
    slots: Slotted,
}

pub(crate) struct SlotPage {
    pub(crate) rows: Rows,
    /// The state of the shard that the page shows.
    pub(crate) at: ClusterPosition,
    /// How long the page took to read.
    pub(crate) took: Duration,
}

impl<'a> PageReader<'a> {
    pub(crate) fn new(shard: &'a Shard, part: &RawTable, slots: &Slotted) -> Self {
        Self { shard, part: part.clone(), slots: slots.clone() }
    }

    /// The page after a cursor, of the size of one batch.
    pub(crate) async fn read(&self, after: Option<Vec<u8>>) -> Result<SlotPage, ShardError> {
        let mut selection = Selection::of_stored(self.part.shape());
        selection.slots = Some(self.slots.clone());
        selection.limit = batch_records();

        let began = Instant::now();
        let read = self.part.page_and_position(selection, after).await;
        let (rows, at) = read.map_err(|error| failed_page(error).at(&self.shard.name))?;
        Ok(SlotPage { rows, at, took: began.elapsed() })
    }
}

/// The cursor of a scan does not always outlast a change of the table's struct.
fn failed_page(error: ReadError) -> ShardError {
    match error {
        ReadError::Cursor => ShardError::Busy("a table was altered, so its scan starts again".to_owned()),
        other => other.into(),
    }
}
