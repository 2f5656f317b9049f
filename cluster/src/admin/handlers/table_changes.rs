//! Changes of tables by administrative request.

use std::sync::Arc;

use tabularaft_engine::write::Op;
use tabularaft_schema::{CopyMode, NodeName, SchemaChange, TableDef, TableName};

use super::response::{no_table, replica, start_operation, written};
use crate::admin::AdminError;
use crate::admin::auth::caller::is_written_by_store;
use crate::admin::protocol::{AdminReply, AdminResult, Outcome};
use crate::data::ddl::copies::{self, CopyOrder};
use crate::data::ddl::dropping;
use crate::data::ddl::spread::await_members;
use crate::node::shared::NodeShared;

pub(crate) async fn create(node: &NodeShared, def: TableDef) -> AdminResult {
    let name = def.name.clone();
    created(node, &name, node.create(def).await?).await
}

pub(crate) async fn created(node: &NodeShared, name: &TableName, new: bool) -> AdminResult {
    let view = replica(node)?.store.view();
    let id = view.schema().table(name.as_str()).map(|table| table.id);
    let id = id.ok_or_else(|| {
        AdminError::not_found(format!("table {name} was dropped immediately after it was created"))
    })?;
    let applied = view.applied_index();
    drop(view);

    // So that a script can use the new table at once, through any node.
    if new {
        await_members(node, applied).await;
    }
    Ok(AdminReply::TableCreated { id, new })
}

pub(crate) async fn clear(node: &NodeShared, table: &TableName) -> AdminResult {
    let id = replica(node)?.table_id(table)?;
    Ok(written(&node.write_op(Op::Clear { table: id }).await?))
}

pub(crate) async fn changed(node: &NodeShared, change: SchemaChange) -> AdminResult {
    let index = node.change_schema(change).await?;
    Ok(AdminReply::Written { records: 0, log_index: index.0 })
}

pub(super) async fn drop_table(node: &NodeShared, table: &TableName) -> AdminResult {
    let index = dropping::drop_table(node, table).await?;
    Ok(AdminReply::Written { records: 0, log_index: index.0 })
}

pub(super) async fn plan_copy(node: &NodeShared, order: &CopyOrder) -> AdminResult {
    let plan = copies::plan(&*replica(node)?, order).await?;
    Ok(AdminReply::Json(serde_json::json!(plan).to_string()))
}

pub(super) fn make_copy(node: &Arc<NodeShared>, order: CopyOrder) -> AdminResult {
    start_operation(node, "checking the room", |node, reporter| async move {
        let result = copies::carry_out(&node, &order, &|phase, progress| {
            reporter.working(phase, order.table(), progress)
        })
        .await?;
        Ok(Outcome::CopyMade(serde_json::json!(result).to_string()))
    })
}

pub(crate) fn delete_copy(node: &Arc<NodeShared>, table: TableName, on: NodeName) -> AdminResult {
    start_operation(node, "deleting the copy", |node, _| async move {
        copies::delete_copy(&node, &table, &on).await?;
        Ok(Outcome::Done)
    })
}

pub(crate) fn set_copy_mode(node: &Arc<NodeShared>, table: TableName, mode: CopyMode) -> AdminResult {
    start_operation(node, "changing the mode", |node, reporter| async move {
        copies::set_default_copy(&node, &table, mode, &|phase, progress| {
            reporter.working(phase, &table, progress)
        })
        .await?;
        Ok(Outcome::Done)
    })
}

pub(crate) fn former_shapes(node: &NodeShared, table: &TableName) -> AdminResult {
    let view = replica(node)?.store.view();
    let found = view.schema().table(table.as_str()).ok_or_else(|| no_table(table))?;
    Ok(AdminReply::FormerShapes(found.former.clone()))
}

/// The store finds the counters of sequences and the tables of shards by their names.
pub(super) fn check_renaming(node: &NodeShared, names: [&TableName; 2]) -> Result<(), AdminError> {
    match names.into_iter().find(|name| is_written_by_store(node, name)) {
        Some(name) => Err(AdminError::refused(format!(
            "sequences or shards find the table {name} by its name, so no table loses or takes that name; for a copy, restore \
             a backup with --into"
        ))),
        None => Ok(()),
    }
}
