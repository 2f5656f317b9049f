//! Records with `#[expires]`: the leader finds those whose time has come in an index, and deletes them.
//!
//! A time has come when the clocks of a majority of the voters have passed it, so a minority of wrong clocks deletes nothing
//! early. A deletion names the version that was read, so it misses a record that has been renewed since. It also names the
//! table's definition, so no deletion follows the removal of the rule. The index only proposes records: a record is deleted
//! for the time in its own field.

use std::ops::Bound;
use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;
use tabularaft_schema::__private::{EXPIRY_INDEX, time_value, unix_ms_of};
use tabularaft_schema::{IndexValues, TableId, Value};
use tabularaft_store::{IndexBounds, IndexScan, IndexView, StoreError, TableView, View};

use super::reconcile::{Next, Reconcile};
use super::task_writes::BulkWriter;
use super::{Replica, majority_time};
use crate::base::{logging, runtime};
use crate::write::{Request, conditional_deletions};

type Failure = Box<dyn std::error::Error + Send + Sync>;

/// How many records of a table are read at once.
const BATCH_RECORDS: usize = 16_000;
/// While no record is due, the clocks are read this often, since they may have been set.
const CLOCKS_EVERY_MS: u64 = 5_000;

#[derive(Default)]
pub(crate) struct RecordEnds {
    /// The last time that a majority had reached, and when that was read.
    agreed: Option<(u64, Instant)>,
}

impl Reconcile for RecordEnds {
    const PAUSE_MS: u64 = 200;

    async fn reconcile(&mut self, replica: &Arc<Replica>) -> Next {
        let Some(first_ms) = first_of_all_ends_ms(replica.store.view()).await else { return Next::OnChange };
        let look_at = self
            .agreed
            .map(|(then_ms, at)| at + runtime::ms(first_ms.saturating_sub(then_ms).min(CLOCKS_EVERY_MS)));
        if let Some(look_at) = look_at.filter(|at| *at > runtime::now()) {
            return Next::At(look_at);
        }
        let mut writer = BulkWriter::new(replica);
        loop {
            match self.delete_some(replica, &mut writer).await {
                Ok(true) => {}
                Ok(false) => return Next::Soon,
                Err(why) => {
                    logging::debug!(%why, "records whose time has come are not deleted yet");
                    return Next::Soon;
                }
            }
        }
    }
}

impl RecordEnds {
    /// Deletes one batch of each table, and returns whether more may be due.
    async fn delete_some(&mut self, replica: &Replica, writer: &mut BulkWriter<'_>) -> Result<bool, Failure> {
        let time = majority_time::read(replica).await.ok_or("no majority of the voters tells its time")?;
        let now_ms = time.earliest_unix_ms;
        self.agreed = Some((now_ms, runtime::now()));
        let view = replica.store.view();
        let read =
            move || tables(&view).map(|copy| ended(&view, copy, now_ms)).collect::<Result<Vec<_>, _>>();
        let mut has_more = false;
        for Ended { table, digest, records } in runtime::blocking(read).await?? {
            has_more |= records.len() == BATCH_RECORDS;
            for deletion in conditional_deletions(table, records) {
                writer.send(Request::one(deletion).if_defined_as(table, digest)).await?;
            }
        }

        // The next batch is read from the beginning of the index.
        writer.flush().await?;
        Ok(has_more)
    }
}

/// A table that is being restored keeps its records until it has been compared with the backup.
fn tables(view: &View) -> impl Iterator<Item = &Arc<TableView>> {
    let expires = |copy: &&Arc<TableView>| {
        copy.def().index(EXPIRY_INDEX).is_some()
            && copy.layout().expires().is_some()
            && !copy.def().name.is_being_restored()
    };
    view.tables().filter(expires)
}

/// The entries of the records that have an end, up to this time.
fn ends(index: &IndexView, upto_ms: Option<u64>) -> IndexScan<'_> {
    let key = |value: Value| index.value_type()?.key_of_value(&value).ok();
    let missing = key(Value::Null);
    let upto = upto_ms.map(|ms| key(time_value(ms)).expect("an index over a timestamp holds every time"));
    let low = missing.as_ref().map_or(Bound::Unbounded, |key| Bound::Excluded(key.as_bytes()));
    let high = upto.as_ref().map_or(Bound::Unbounded, |key| Bound::Included(key.as_bytes()));
    index.try_entries(&IndexBounds::values(low, high), false)
}

/// When the first record of any table ends.
async fn first_of_all_ends_ms(view: Arc<View>) -> Option<u64> {
    let reads_disk = tables(&view).any(|copy| copy.index(EXPIRY_INDEX).is_ok_and(IndexView::is_stored));
    let read = move || tables(&view).filter_map(|copy| first_end_ms(copy)).min();
    if reads_disk { runtime::blocking(read).await.unwrap_or(Some(0)) } else { read() }
}

/// When the first record ends. While the table or its index is being loaded or cannot be read, any may have ended.
fn first_end_ms(copy: &TableView) -> Option<u64> {
    let Ok(index) = copy.index(EXPIRY_INDEX) else { return Some(0) };
    let Ok(first) = ends(index, None).next()? else { return Some(0) };
    unix_ms_of(&index.value_type()?.value_of_key(first.value())?)
}

struct Ended {
    table: TableId,
    /// Of the definition by which the records have ended.
    digest: u32,
    /// Storage keys and versions.
    records: Vec<(Bytes, u64)>,
}

fn ended(view: &View, copy: &TableView, now_ms: u64) -> Result<Ended, StoreError> {
    let records = match copy.index(EXPIRY_INDEX) {
        Ok(index) => ended_records(copy, index, now_ms)?,
        // The task comes back until the table and its index are loaded.
        Err(_) => Vec::new(),
    };
    let schema = view.schema();
    let digest = schema.table_by_id(copy.id()).map_or(0, |table| schema.digest(table));
    Ok(Ended { table: copy.id(), digest, records })
}

/// The storage keys and versions of the first records that have ended.
fn ended_records(copy: &TableView, index: &IndexView, now_ms: u64) -> Result<Vec<(Bytes, u64)>, StoreError> {
    let mut records = Vec::new();
    let mut own_end = IndexValues::default();
    for entry in ends(index, Some(now_ms)) {
        let entry = entry?;
        let Some(row) = copy.get(entry.storage_key())? else { continue };

        // An entry that its record does not confirm is damage, which `verify` reports. It must not cost the record.
        copy.index_values(index, &copy.record_of(row.as_row_ref())?, &mut own_end);
        if own_end.iter().any(|end| end == entry.value()) {
            records.push((Bytes::copy_from_slice(entry.storage_key()), row.version()));
        }
        if records.len() == BATCH_RECORDS {
            break;
        }
    }
    Ok(records)
}
