//! Writes the records that a table lacks. This node's copy says which records to send, and the leader refuses to overwrite.

use std::sync::Arc;

use bytes::Bytes;
use tabularaft_schema::TableKind;
use tabularaft_store::{TableView, bag_storage_key};

use super::records;
use super::response::replica;
use crate::admin::AdminError;
use crate::admin::protocol::error::reshaped;
use crate::admin::protocol::{AdminReply, AdminResult, TableRef};
use crate::base::runtime;
use crate::data::ddl::declare::catch_up;
use crate::engine::error::WriteError;
use crate::engine::write::{Op, Rejection, Request};
use crate::node::shared::NodeShared;

/// Answers with the number of the written records.
pub(super) async fn put(
    node: &NodeShared,
    table: &TableRef,
    stored_version: u32,
    records: Vec<Bytes>,
) -> AdminResult {
    records::check_count(records.len())?;
    // A stale copy could still have a record that was deleted.
    catch_up(node).await?;

    let replica = replica(node)?;
    let mut written = 0;
    let mut batches = vec![records];
    while let Some(mut batch) = batches.pop() {
        let copy = Arc::clone(records::copy(&replica.store.view(), table)?);
        if copy.def().shape.version != stored_version {
            return Err(AdminError::not_ready(reshaped(&table.name)));
        }

        let candidates = batch.clone();
        let ops = runtime::blocking(move || insertions(&copy, candidates))
            .await
            .map_err(AdminError::internal)??;
        if ops.is_empty() {
            continue;
        }

        let count = ops.len() as u64;
        let request =
            Request::transaction(Vec::new(), ops, None).with_record_version(table.id, stored_version);
        node.record_types.cautions.note_outside_write(&replica, &request);
        match node.write(request, runtime::after(node.config.write_timeout())).await {
            Ok(_) => written += count,
            // A client has just written a key. Halving ends after a few steps, however busy the clients are.
            Err(WriteError::Rejected(Rejection::KeyExists { .. })) if count > 1 => {
                batches.push(batch.split_off(batch.len() / 2));
                batches.push(batch);
            }
            Err(WriteError::Rejected(Rejection::KeyExists { .. })) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(AdminReply::Written { records: written, log_index: replica.store.view().applied_index().0 })
}

/// In a bag the whole record is what is present or absent, and a write replaces no other record.
fn insertions(copy: &TableView, records: Vec<Bytes>) -> Result<Vec<Op>, AdminError> {
    let table = copy.id();
    let is_bag = copy.def().kind == TableKind::Bag;
    let mut ops = Vec::new();
    for value in records {
        let key = records::checked_key(copy.def(), &value)?;
        let storage_key = if is_bag { bag_storage_key(&key, &value) } else { key.clone() };
        if copy.get_with(&storage_key, |_| ()).map_err(AdminError::internal)?.is_none() {
            ops.push(if is_bag {
                Op::Put { table, key, value }
            } else {
                Op::InsertNew { table, key, value }
            });
        }
    }
    Ok(ops)
}
