//! Changes of tables by administrative request.

use std::sync::Arc;

use tabularaft_engine::base::progress::OnProgress;
use tabularaft_engine::error::TableError;
use tabularaft_engine::write::Op;
use tabularaft_schema::{CopyMode, NodeName, RecordShape, SchemaChange, TableDef, TableName, TableOption};

use super::response::{no_table, replica, start_operation, written};
use crate::admin::AdminError;
use crate::admin::protocol::{AdminReply, AdminResult, Outcome};
use crate::data::ddl::copies::{self, CopyOrder, CopyResult};
use crate::data::ddl::spread::await_members;
use crate::data::ddl::{dropping, settings, transform};
use crate::node::shared::NodeShared;

pub(super) async fn set_options(
    node: &Arc<NodeShared>,
    table: TableName,
    options: Vec<TableOption>,
) -> AdminResult {
    let index = settings::set_options(node, &table, options).await?;
    Ok(AdminReply::Written { records: 0, log_index: index.0 })
}

pub(crate) async fn create(node: &NodeShared, def: TableDef) -> AdminResult {
    let name = def.name.clone();
    created(node, &name, node.create(def).await?).await
}

pub(super) async fn create_reserved(node: &NodeShared, def: TableDef) -> AdminResult {
    let name = def.name.clone();
    if name.check_not_reserved().is_ok() {
        return Err(AdminError::invalid(format!("{name} is not a name reserved for system tables")));
    }
    created(node, &name, node.create_reserved(def).await?).await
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
    start_copy(node, order, |result| Outcome::CopyMade(serde_json::json!(result).to_string()))
}

/// With the outcome that the clients of all releases read.
pub(super) fn copy(node: &Arc<NodeShared>, order: CopyOrder) -> AdminResult {
    start_copy(node, order, |CopyResult { records, bytes, digest, source, .. }| Outcome::Copied {
        records,
        bytes,
        digest,
        from: source,
    })
}

fn start_copy(
    node: &Arc<NodeShared>,
    order: CopyOrder,
    outcome_of: fn(CopyResult) -> Outcome,
) -> AdminResult {
    start_operation(node, "checking the room", |node, reporter| async move {
        let result = copies::carry_out(&node, &order, &|phase, progress| {
            reporter.working(phase, order.table(), progress)
        })
        .await?;
        Ok(outcome_of(result))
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

pub(crate) fn transform(
    node: &Arc<NodeShared>,
    table: TableName,
    shape: RecordShape,
    now: bool,
) -> AdminResult {
    reshape(node, table, now, |node, table, on_progress| async move {
        transform::transform_shape(&node, &table, &shape, on_progress).await
    })
}

/// Runs a transform as an operation; with `now` until all records are rewritten.
pub(super) fn reshape<F: Future<Output = Result<(), TableError>> + Send>(
    node: &Arc<NodeShared>,
    table: TableName,
    now: bool,
    change: impl FnOnce(Arc<NodeShared>, TableName, Arc<OnProgress<'static>>) -> F + Send + 'static,
) -> AdminResult {
    start_operation(node, "checking the records", |node, reporter| async move {
        let (checking, checked) = (reporter.clone(), table.clone());
        let on_progress = Arc::new(move |progress| checking.working("checking", &checked, progress));
        change(Arc::clone(&node), table.clone(), on_progress).await?;
        if now {
            let on_progress = |progress| reporter.working("rewriting", &table, progress);
            transform::transformed(&node, &table, &on_progress).await?;
        }
        Ok(Outcome::Done)
    })
}

pub(crate) fn former_shapes(node: &NodeShared, table: &TableName) -> AdminResult {
    let view = replica(node)?.store.view();
    let found = view.schema().table(table.as_str()).ok_or_else(|| no_table(table))?;
    Ok(AdminReply::FormerShapes(found.former.clone()))
}
