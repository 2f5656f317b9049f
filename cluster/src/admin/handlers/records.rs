//! Records by administrative request: puts and deletes, and what reads have in common.

use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;
use tabularaft_engine::base::runtime;
use tabularaft_engine::error::WriteError;
use tabularaft_engine::replica::Replica;
use tabularaft_engine::write::{Committed, Op, Request, not_applicable};
use tabularaft_schema::TableDef;
use tabularaft_store::{TableView, View};

use super::response::{no_table, replica, same_table, written};
use crate::admin::AdminError;
use crate::admin::protocol::{AdminReply, AdminResult, BATCH_RECORDS_MAX, ReadMode, TableRef};
use crate::data::ddl::sharded::{is_part, why_part_is_closed};
use crate::node::shared::NodeShared;

pub(super) fn check_count(count: usize) -> Result<(), AdminError> {
    match count <= BATCH_RECORDS_MAX {
        true => Ok(()),
        false => Err(AdminError::invalid(format!(
            "at least {count} records in one request, at most {BATCH_RECORDS_MAX} are allowed"
        ))),
    }
}

/// `version` is that of the shape for which the records are encoded, if the client says it.
pub(crate) async fn put_many(
    node: &Arc<NodeShared>,
    table: &TableRef,
    version: Option<u32>,
    records: Vec<Bytes>,
    is_copy: bool,
) -> AdminResult {
    check_count(records.len())?;
    let replica = replica(node)?;
    let found = same_table(&replica, table)?;
    if version.is_some_and(|version| version != found.def.shape.version) {
        return Ok(AdminReply::Reshaped(table.name.clone()));
    }
    let ops =
        records.into_iter().map(|record| put(&found.def, table, record)).collect::<Result<Vec<_>, _>>()?;
    let written = ops.len() as u64;
    // A transaction, because single results would keep each record's version in the log and in the exactly-once
    // window, and no caller needs them.
    let request = Request { is_copy, ..Request::transaction(Vec::new(), ops, None) };
    let request = request.with_record_version(found.id, found.def.shape.version);
    let committed = write_from_outside(node, request, runtime::after(node.config.write_timeout())).await?;
    Ok(AdminReply::Written { records: written, log_index: committed.index.0 })
}

/// Each request that writes records for a caller outside the cluster comes here. Such a caller can own no record, and its
/// write to a part would pass the shard's fence. Only a restore, which checks the slots itself, copies records into a part.
pub(crate) async fn write_from_outside(
    node: &NodeShared,
    request: Request,
    deadline: Instant,
) -> Result<Committed, WriteError> {
    if let Some(replica) = node.replica() {
        let view = replica.store.read();
        let mut stored = request
            .ops
            .iter()
            .filter(|op| op.stores_record())
            .filter_map(|op| view.schema().table_by_id(op.table()?));
        if let Some(table) = stored.find(|table| table.def.options.owned) {
            let why = "its records are owned by nodes and end with them, so only the program of a member can store them; call that \
                       program, or use a table that is not owned";
            return Err(not_applicable(&table.def, why).into());
        }
        let mut changed = request.ops.iter().filter_map(|op| view.schema().table_by_id(op.table()?));
        if let Some(part) = changed.find(|table| !request.is_copy && is_part(view.schema(), &table.def.name))
        {
            return Err(not_applicable(&part.def, why_part_is_closed(&part.def.name)).into());
        }
    }
    node.write(request, deadline).await
}

fn put(def: &TableDef, table: &TableRef, record: Bytes) -> Result<Op, AdminError> {
    Ok(Op::Put { table: table.id, key: checked_key(def, &record)?, value: record })
}

/// The key of a record that fits the table.
pub(super) fn checked_key(def: &TableDef, record: &[u8]) -> Result<Bytes, AdminError> {
    def.check_record(record).map_err(|error| AdminError::invalid(format!("table {}: {error}", def.name)))?;
    Ok(def.key_of_record(record).map_err(AdminError::invalid)?.into_bytes().into())
}

pub(crate) async fn delete(node: &Arc<NodeShared>, table: &TableRef, keys: Vec<Bytes>) -> AdminResult {
    check_count(keys.len())?;
    same_table(&*replica(node)?, table)?;
    let ops = keys.into_iter().map(|key| Op::Delete { table: table.id, key }).collect();
    let request = Request { silent: false, ..Request::transaction(Vec::new(), ops, None) };
    Ok(written(&write_from_outside(node, request, runtime::after(node.config.write_timeout())).await?))
}

/// `version` is that of the shape for which the records are encoded.
pub(crate) async fn delete_exactly(
    node: &Arc<NodeShared>,
    table: &TableRef,
    version: u32,
    records: Vec<Bytes>,
) -> AdminResult {
    check_count(records.len())?;
    let found = same_table(&*replica(node)?, table)?;
    if version != found.def.shape.version {
        return Ok(AdminReply::Reshaped(table.name.clone()));
    }

    let mut ops = Vec::with_capacity(records.len());
    for value in records {
        let key = found.def.key_of_record(&value).map_err(AdminError::invalid)?.into_bytes().into();
        ops.push(Op::DeleteObject { table: table.id, key, value });
    }
    let request = Request { silent: false, ..Request::transaction(Vec::new(), ops, None) };
    let request = request.with_record_version(found.id, version);
    Ok(written(&write_from_outside(node, request, runtime::after(node.config.write_timeout())).await?))
}

/// For a linearizable read: waits until this node has applied everything that was acknowledged before.
pub(crate) async fn wait(node: &NodeShared, replica: &Replica, read: ReadMode) -> Result<(), AdminError> {
    if read == ReadMode::Local {
        return Ok(());
    }
    if replica.read_index().is_none() {
        return Err(AdminError::not_ready("this node is excluded from Raft; a local read is still possible"));
    }
    replica.linearize(runtime::after(node.config.write_timeout())).await?;
    Ok(())
}

pub(crate) fn copy<'a>(view: &'a View, table: &TableRef) -> Result<&'a Arc<TableView>, AdminError> {
    loaded_copy(view, table, "ask another node, or make one with `store-admin copy-table`")
}

/// This node's copy of the table, if it is loaded. `way_out` is the advice if the node holds none.
pub(super) fn loaded_copy<'a>(
    view: &'a View,
    table: &TableRef,
    way_out: &str,
) -> Result<&'a Arc<TableView>, AdminError> {
    match view.table(table.id) {
        Some(copy) if copy.is_ready() => Ok(copy),
        Some(_) => {
            Err(AdminError::not_ready(format!("the copy of table {} is still being loaded", table.name)))
        }
        None if view.schema().table_by_id(table.id).is_some() => {
            Err(AdminError::refused(format!("this node holds no copy of table {}; {way_out}", table.name)))
        }
        None => Err(no_table(&table.name)),
    }
}
