//! Writes the records that a table lacks. This node's copy says which records to send, and the leader refuses to overwrite.

use std::sync::Arc;

use bytes::Bytes;
use tabularaft_engine::base::runtime;
use tabularaft_engine::write::absent::Insertions;
use tabularaft_engine::write::{Op, Request};
use tabularaft_schema::TableKind;
use tabularaft_store::bag_storage_key;

use super::records;
use super::response::replica;
use crate::admin::AdminError;
use crate::admin::protocol::{AdminReply, AdminResult, TableRef};
use crate::data::ddl::current_schema::catch_up;
use crate::data::transaction::Reading;
use crate::node::shared::NodeShared;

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
    let copy = Arc::clone(records::copy(&replica.store.view(), table)?);
    if copy.def().shape.version != stored_version {
        return Ok(AdminReply::Reshaped(table.name.clone()));
    }

    let now = node.time();
    let ops = runtime::blocking(move || insertions(Reading::at(&copy, || now), records))
        .await
        .map_err(AdminError::internal)??;
    let inserted = Insertions::of(ops, |batch| {
        let request = Request { is_copy: true, ..Request::transaction(Vec::new(), batch, None) }
            .with_record_version(table.id, stored_version);
        async {
            records::write_from_outside(node, request, runtime::after(node.config.write_timeout()))
                .await
                .map(drop)
        }
    });
    Ok(AdminReply::Json(serde_json::json!(inserted.await?).to_string()))
}

/// In a bag the whole record is what is present or absent, and a write replaces no other record.
fn insertions(reading: Reading<'_>, records: Vec<Bytes>) -> Result<Vec<Op>, AdminError> {
    let copy = reading.copy;
    let table = copy.id();
    let is_bag = copy.def().kind == TableKind::Bag;
    let mut ops = Vec::new();
    for value in records {
        let key = records::checked_key(copy.def(), &value)?;
        let storage_key = if is_bag { bag_storage_key(&key, &value) } else { key.clone() };
        if reading.record(&storage_key, |_| ()).map_err(AdminError::internal)?.is_none() {
            ops.push(if is_bag {
                Op::Put { table, key, value }
            } else {
                Op::InsertNew { table, key, value }
            });
        }
    }
    Ok(ops)
}
