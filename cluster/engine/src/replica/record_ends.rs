//! Records with `#[expires]`: the leader finds those whose time has come in an index, and deletes them.
//!
//! A time has come when the clocks of a majority of the voters have passed it, so a minority of wrong clocks deletes nothing
//! early. A deletion names the version that was read, so it misses a record that has been renewed since. It also names the
//! table's definition, so no deletion follows the removal of the rule. The index only proposes records: a record is deleted
//! for the time in its own field.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tabularaft_schema::__private::{EXPIRY_INDEX, unix_ms_of};
use tabularaft_schema::TableId;
use tabularaft_store::{IndexView, StoreError, TableView, View};

use super::Replica;
use super::reconcile::{Next, Reconcile};
use super::task_writes::BulkWriter;
use crate::base::clocks::LEADER_COMPARES_EVERY;
use crate::base::{logging, runtime, simulation};
use crate::write::due::{Due, ends, expires};
use crate::write::{Request, conditional_deletions};

type Failure = Box<dyn std::error::Error + Send + Sync>;

/// How many records of a table are read at once.
const BATCH_RECORDS: usize = 16_000;
pub(crate) struct RecordEnds;

impl Reconcile for RecordEnds {
    const PAUSE_MS: u64 = 200;

    async fn reconcile(&mut self, replica: &Arc<Replica>) -> Next {
        if simulation::keeps_due_records() {
            return Next::Soon;
        }
        let Some(first_ms) = first_of_all_ends_ms(replica.store.view()).await else { return Next::OnChange };
        let Some(now) = replica.agreed_time(LEADER_COMPARES_EVERY).await else { return Next::Soon };
        if let Some(left) = runtime::ms(first_ms).checked_sub(now) {
            return Next::At(runtime::after(left.min(LEADER_COMPARES_EVERY)));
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
        let now = replica
            .agreed_time(LEADER_COMPARES_EVERY)
            .await
            .ok_or("no majority of the voters tells its time")?;
        let view = replica.store.view();
        let read = move || tables(&view).map(|copy| ended(&view, copy, now)).collect::<Result<Vec<_>, _>>();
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

fn tables(view: &View) -> impl Iterator<Item = &Arc<TableView>> {
    view.tables().filter(|copy| expires(copy))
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

fn ended(view: &View, copy: &TableView, now: Duration) -> Result<Ended, StoreError> {
    let records = Due::of(copy, || now).map_or(Ok(Vec::new()), |due| ended_records(copy, due))?;
    let schema = view.schema();
    let digest = schema.table_by_id(copy.id()).map_or(0, |table| schema.digest(table));
    Ok(Ended { table: copy.id(), digest, records })
}

/// The storage keys and versions of the first records that have ended.
fn ended_records(copy: &TableView, due: Due) -> Result<Vec<(Bytes, u64)>, StoreError> {
    let mut records = Vec::new();
    // The task comes back until the table and its index are loaded.
    for entry in due.entries(copy).into_iter().flatten() {
        let entry = entry?;
        let Some(row) = copy.get(entry.storage_key())? else { continue };

        // An entry that its record does not confirm is damage, which `verify` reports. It must not cost the record.
        if due.has_row(copy, row.as_row_ref()) {
            records.push((Bytes::copy_from_slice(entry.storage_key()), row.version()));
        }
        if records.len() == BATCH_RECORDS {
            break;
        }
    }
    Ok(records)
}
