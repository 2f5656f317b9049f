//! Rewrites records of former record versions, while this node leads.
//!
//! No progress is stored: it follows from the records themselves, so any later leader continues where the last one
//! stopped. Each record is rewritten only if it has not changed since it was read, and keeps its version, so that
//! no write and no transaction is affected.

use std::sync::{Arc, Weak};

use bytes::Bytes;
use tabularaft_schema::{SchemaChange, TableId, TableKind};
use tabularaft_store::{RowRef, StoreError, TableView, bag_storage_key, key_of_storage_key};

use super::Replica;
use super::reconcile::{Next, Reconcile};
use super::sliced_scan::SlicedScan;
use super::task_writes::BulkWriter;
use crate::base::bulk_rests::BulkRests;
use crate::base::{logging, runtime, simulation};
use crate::write::{Op, Request, Rewritten};

const BATCH_RECORDS: usize = 500;
const BATCH_BYTES: usize = 128 * 1024;
/// With these, the small tables of a simulation take as long as large tables.
const SLOW_BATCH_RECORDS: usize = 4;
const SLOW_PAUSE_MS: u64 = 20;

#[derive(Default)]
pub(crate) struct Migrations {
    /// The last run has found no table to rewrite.
    was_idle: bool,
}

impl Reconcile for Migrations {
    const PAUSE_MS: u64 = 200;

    async fn reconcile(&mut self, replica: &Arc<Replica>) -> Next {
        let ids = transformed_tables(replica);
        self.was_idle = ids.is_empty();
        for id in ids {
            // The pass after a rewrite usually finds nothing, and so ends the transformation.
            let outcome = match rewrite(replica, id).await {
                Ok(Pass::Rewrote) => rewrite(replica, id).await,
                outcome => outcome,
            };
            if let Err(why) = outcome {
                logging::warn!(table = id.0, %why, "records of former versions are not rewritten yet");
            }
        }
        if self.was_idle { Next::OnChange } else { Next::Soon }
    }

    /// A new transformation begins at once.
    async fn pause(&mut self, replica: &Weak<Replica>) {
        let has_tables = |replica: Arc<Replica>| !transformed_tables(&replica).is_empty();
        if !(self.was_idle && replica.upgrade().is_some_and(has_tables)) {
            runtime::sleep(runtime::ms(Self::PAUSE_MS)).await;
        }
    }
}

/// The leader does not see the local content of other nodes, so such a table keeps its former shapes.
fn transformed_tables(replica: &Replica) -> Vec<TableId> {
    let view = replica.store.view();
    let tables = view.schema().tables();
    let transformed = tables.filter(|table| !table.former.is_empty() && !table.def.options.local_content);
    transformed.map(|table| table.id).collect()
}

/// How a pass over a table has ended.
enum Pass {
    Rewrote,
    FoundNothing,
    /// The table has no loaded copy, or was transformed again.
    GivenUp,
}

/// One pass over the records. Once nothing is found, the former shapes are removed from the schema.
async fn rewrite(
    replica: &Arc<Replica>,
    id: TableId,
) -> Result<Pass, Box<dyn std::error::Error + Send + Sync>> {
    let ready_copy = || replica.store.view().table(id).filter(|copy| copy.is_ready()).cloned();
    let begun = ready_copy()
        .map(|copy| (copy.def().name.clone(), copy.def().shape.version, SlicedScan::begin(&copy)));
    let Some((name, record_version, mut scan)) = begun else { return Ok(Pass::GivenUp) };

    let mut writer = BulkWriter::new(replica);
    let mut rests = BulkRests::new(replica.store.read().last_version());
    let mut has_found = false;
    while !scan.is_complete() {
        // After another transformation, the earlier slices have records of a former version again.
        let Some(copy) = ready_copy().filter(|copy| copy.def().shape.version == record_version) else {
            writer.flush().await?;
            return Ok(Pass::GivenUp);
        };
        let read = move || next_batches(&mut scan, &copy).map(|batches| (scan, batches));
        let batches;
        (scan, batches) = runtime::blocking(read).await??;

        for records in batches {
            has_found = true;
            let count = records.len() as u64;
            let request = Request::one(Op::Rewrite { table: id, record_version, records });
            writer.send_after_callers(request, &mut rests).await?;
            replica.rewriting.add(id, count);
            if simulation::has_slow_rewrites() {
                runtime::sleep(runtime::ms(SLOW_PAUSE_MS)).await;
            }
        }
    }
    if has_found {
        writer.flush().await?;
        return Ok(Pass::Rewrote);
    }

    replica.rewriting.forget(id);
    let forget = Op::Schema(SchemaChange::ForgetFormerShapes { table: name });
    replica.write_for_task(Request::one(forget).with_record_version(id, record_version)).await?;
    Ok(Pass::FoundNothing)
}

/// The records of former versions in the next slice, in the present shape.
fn next_batches(scan: &mut SlicedScan, copy: &TableView) -> Result<Vec<Vec<Rewritten>>, StoreError> {
    let mut records = Vec::new();
    scan.read_converted_slice(copy, &mut |key, row| {
        if row.record_version() == copy.def().shape.version {
            return 0;
        }
        let record = rewritten(copy, key, row);
        let bytes = record.as_ref().map_or(0, Rewritten::bytes);
        records.push(record);
        bytes
    })?;

    let records_max = if simulation::has_slow_rewrites() { SLOW_BATCH_RECORDS } else { BATCH_RECORDS };
    let (mut batches, mut batch, mut bytes) = (Vec::new(), Vec::new(), 0);
    for record in records {
        let record = record?;
        bytes += record.bytes();
        batch.push(record);
        if batch.len() >= records_max || bytes >= BATCH_BYTES {
            batches.push(std::mem::take(&mut batch));
            bytes = 0;
        }
    }
    batches.extend((!batch.is_empty()).then_some(batch));
    Ok(batches)
}

fn rewritten(copy: &TableView, key: &[u8], row: RowRef<'_>) -> Result<Rewritten, StoreError> {
    let value = Bytes::from(copy.record_of(row)?.into_owned());
    let key = Bytes::copy_from_slice(key);
    let to = match copy.def().kind {
        TableKind::Bag => bag_storage_key(key_of_storage_key(copy.def(), &key), &value),
        _ => key.clone(),
    };
    Ok(Rewritten { key, version: row.version(), to, value })
}
