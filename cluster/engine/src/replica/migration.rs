//! Rewrites records of former record versions, while this node leads.
//!
//! No progress is stored: it follows from the records themselves, so any later leader continues where the last one
//! stopped. Each record is rewritten only if it has not changed since it was read, and keeps its version, so that
//! no write and no transaction is affected.

use std::sync::Arc;

use bytes::Bytes;
use tabularaft_schema::{SchemaChange, TableId, TableKind};
use tabularaft_store::{StoreError, StoredRecord, TableView, View, bag_storage_key};

use super::Replica;
use super::reconcile::{Next, Reconcile};
use super::task_writes::BulkWriter;
use crate::base::{logging, runtime, simulation};
use crate::write::{Op, Request, Rewritten};

/// Between two batches, so that callers' writes are not delayed for long.
const PAUSE_MS: u64 = 2;
const BATCH_RECORDS: usize = 500;
const BATCH_BYTES: usize = 128 * 1024;
/// How many records one batch scans at most.
const LOOKED_AT_MAX: usize = 50_000;

/// How many records a batch has at most, and the pause after the batch in milliseconds.
fn pace() -> (usize, u64) {
    if simulation::has_slow_rewrites() { (4, 20) } else { (BATCH_RECORDS, PAUSE_MS) }
}

/// Some records to be rewritten, and the key after which the scan continues.
struct Batch {
    records: Vec<Rewritten>,
    /// `None` after the last record.
    next: Option<Vec<u8>>,
}

pub(crate) struct Migrations;

impl Reconcile for Migrations {
    const PAUSE_MS: u64 = 200;

    async fn reconcile(&mut self, replica: &Arc<Replica>) -> Next {
        let view = replica.store.view();
        // The leader does not see the local content of other nodes, so such a table keeps its former shapes.
        let transformed = view
            .schema()
            .tables()
            .filter(|table| !table.former.is_empty() && !table.def.options.local_content);
        let ids: Vec<TableId> = transformed.map(|table| table.id).collect();
        drop(view);
        let next = if ids.is_empty() { Next::OnChange } else { Next::Soon };
        for id in ids {
            if let Err(why) = rewrite(replica, id).await {
                logging::warn!(table = id.0, %why, "records of former versions are not rewritten yet");
            }
        }
        next
    }
}

/// One pass over the records. Once nothing is found, the former shapes are removed from the schema.
async fn rewrite(
    replica: &Arc<Replica>,
    id: TableId,
) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
    let mut view = replica.store.view();
    let Some(copy) = view.table(id).filter(|copy| copy.is_ready()) else { return Ok(()) };
    let (name, record_version) = (copy.def().name.clone(), copy.def().shape.version);
    let (mut cursor, mut found) = (None, false);
    let (records_max, pause_ms) = pace();
    let mut writer = BulkWriter::new(replica);
    loop {
        let (held, after) = (Arc::clone(&view), cursor.take());
        let batch = runtime::blocking(move || batch(&held, id, after.as_deref(), records_max));
        let Batch { records, next } = batch.await??;
        if !records.is_empty() {
            found = true;
            let count = records.len() as u64;
            writer.send(Request::one(Op::Rewrite { table: id, record_version, records })).await?;
            replica.rewriting.add(id, count);
            runtime::sleep(runtime::ms(pause_ms)).await;
        }
        match next {
            Some(next) => cursor = Some(next),
            None => break,
        }
        // A held view keeps the space of all that is rewritten meanwhile. In key order the pass can continue in a newer one.
        let is_continued =
            |copy: &Arc<TableView>| copy.is_ordered() && copy.def().shape.version == record_version;
        let newest = replica.store.view();
        if [&view, &newest].iter().all(|view| view.table(id).is_some_and(is_continued)) {
            view = newest;
        }
    }
    if found {
        return Ok(writer.flush().await?);
    }
    replica.rewriting.forget(id);
    let forget = Op::Schema(SchemaChange::ForgetFormerShapes { table: name });
    replica.write_for_task(Request::one(forget).with_record_version(id, record_version)).await?;
    Ok(())
}

fn batch(view: &View, id: TableId, after: Option<&[u8]>, records_max: usize) -> Result<Batch, StoreError> {
    let Some(copy) = view.table(id) else { return Ok(Batch { records: Vec::new(), next: None }) };
    let (mut records, mut bytes) = (Vec::new(), 0);
    for (looked_at, stored) in (1..).zip(copy.rows_after(after)) {
        let stored = stored?;
        if stored.record_version() != copy.def().shape.version {
            let record = rewritten(copy, &stored)?;
            bytes += record.bytes();
            records.push(record);
        }
        if records.len() >= records_max || bytes >= BATCH_BYTES || looked_at >= LOOKED_AT_MAX {
            return Ok(Batch { records, next: Some(stored.key().to_vec()) });
        }
    }
    Ok(Batch { records, next: None })
}

fn rewritten(copy: &TableView, stored: &StoredRecord<'_>) -> Result<Rewritten, StoreError> {
    let value = Bytes::copy_from_slice(&copy.record_bytes(stored)?);
    let key = Bytes::copy_from_slice(stored.key());
    let to = match copy.def().kind {
        TableKind::Bag => bag_storage_key(copy.record_key(stored), &value),
        _ => key.clone(),
    };
    Ok(Rewritten { key, version: stored.version(), to, value })
}
