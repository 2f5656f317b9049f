//! Layouts by administrative request.

use std::sync::Arc;

use tabularaft_engine::base::budget::Share;
use tabularaft_engine::base::progress::OnProgress;
use tabularaft_engine::error::TableError;
use tabularaft_engine::write::Op;
use tabularaft_schema::__private::LayoutChange;
use tabularaft_schema::{Layout, TableDef, TableName};
use tabularaft_store::LogIndex;

use super::response::{no_table, replica, start_operation};
use super::{records, scans, slices, table_changes, unversioned_puts};
use crate::admin::protocol::error::AdminError;
use crate::admin::protocol::{AdminReply, AdminResult, LayoutRequest, Outcome, TableChange, TableLayout};
use crate::data::ddl::checked::CheckedChange;
use crate::data::ddl::contract::Target;
use crate::data::ddl::current_schema::catch_up;
use crate::data::ddl::plan::Planner;
use crate::data::ddl::settings::{Settings, set_options};
use crate::data::ddl::transform::Transformation;
use crate::data::ddl::{copy_room, transform, versions};
use crate::node::shared::NodeShared;

pub(crate) async fn answer(node: &Arc<NodeShared>, request: LayoutRequest, share: &mut Share) -> AdminResult {
    match request {
        LayoutRequest::Layout(table) => layout(node, &table),
        LayoutRequest::Versions(table) => Ok(AdminReply::Versions(versions::of_members(node, &table).await?)),
        LayoutRequest::Create { def, layout, restores } => create(node, def, layout, restores).await,
        LayoutRequest::Check(table, change) => check(node, &table, change).await,
        LayoutRequest::Change { table, change, accepted } => {
            check_room(node, &table, &change).await?;
            start_change(node, table, change, accepted)
        }
        LayoutRequest::Put { table, stored_version: None, records, .. } => {
            unversioned_puts::put(node, &table, records).await
        }
        LayoutRequest::Put { table, stored_version, records, is_copy } => {
            records::put_many(node, &table, stored_version, records, is_copy).await
        }
        LayoutRequest::Delete { table, keys } => records::delete(node, &table, keys).await,
        LayoutRequest::DeleteRecords { table, stored_version, records } => {
            records::delete_exactly(node, &table, stored_version, records).await
        }
        LayoutRequest::Scan(scan, comparisons) => scans::scan(node, scan, comparisons, share).await,
        LayoutRequest::Count(scan, comparisons) => scans::count(node, scan, comparisons).await,
        LayoutRequest::Slice(scan, comparisons) => slices::slice(node, scan, comparisons, share).await,
        LayoutRequest::Explain(scan, comparisons) => scans::explain(node, scan, comparisons).await,
    }
}

fn layout(node: &NodeShared, table: &TableName) -> AdminResult {
    let view = replica(node)?.store.view();
    let found = view.schema().table(table.as_str()).ok_or_else(|| no_table(table))?;
    let layout = view.schema().layout(found);
    Ok(AdminReply::Layout(TableLayout { id: found.id, stored_version: found.def.shape.version, layout }))
}

async fn check(node: &Arc<NodeShared>, table: &TableName, change: TableChange) -> AdminResult {
    if matches!(change, TableChange::Set { .. }) {
        // The table may just have been created or changed through another node.
        catch_up(node).await?;
    }
    check_room(node, table, &change).await?;
    let planner = planner_for(change);
    let losses = CheckedChange::new(node, table, &*planner).losses().await?;
    Ok(AdminReply::Json(serde_json::json!(losses).to_string()))
}

/// Refuses a copy mode for which a member's volume has no room.
async fn check_room(node: &NodeShared, table: &TableName, change: &TableChange) -> Result<(), AdminError> {
    let TableChange::Set { copy: Some(mode), options } = change else { return Ok(()) };
    let replica = replica(node)?;
    let Some(table) = replica.store.view().schema().table(table.as_str()).cloned() else { return Ok(()) };
    Ok(copy_room::check_holders(&replica, table, *mode, options).await?)
}

fn start_change(
    node: &Arc<NodeShared>,
    table: TableName,
    change: TableChange,
    accepted: Option<Vec<String>>,
) -> AdminResult {
    let now =
        matches!(change, TableChange::Transform { now: true, .. } | TableChange::Reshape { now: true, .. });
    start_operation(node, "checking the records", move |node, reporter| async move {
        let (checking, checked) = (reporter.clone(), table.clone());
        let on_progress = Arc::new(move |progress| checking.working("checking", &checked, progress));
        let index = commit(&node, &table, change, accepted.as_deref(), on_progress).await?;
        if now {
            let on_progress = |progress| reporter.working("rewriting", &table, progress);
            transform::transformed(&node, &table, &on_progress).await?;
        }
        Ok(Outcome::Changed { log_index: index.0 })
    })
}

/// A caller that has seen no dry run gets what a program gets from the method of its node.
async fn commit(
    node: &Arc<NodeShared>,
    table: &TableName,
    change: TableChange,
    accepted: Option<&[String]>,
    on_progress: Arc<OnProgress<'static>>,
) -> Result<LogIndex, AdminError> {
    match (change, accepted) {
        (TableChange::Set { options, copy: None }, None) => Ok(set_options(node, table, options).await?),
        (TableChange::Transform { layout, .. }, None) => {
            transform::transform(node, table, layout, None, on_progress).await?;
            Ok(replica(node)?.store.view().applied_index())
        }
        (change, accepted) => {
            // On a stale view the change could look as if it had been made already.
            catch_up(node).await?;
            let planner = planner_for(change);
            let mut change = CheckedChange::new(node, table, &*planner);
            if let Some(accepted) = accepted {
                change = change.accepting(accepted);
            }
            Ok(change.commit(on_progress).await.map_err(TableError::from)?)
        }
    }
}

fn planner_for(change: TableChange) -> Box<dyn Planner> {
    match change {
        TableChange::Contract(version) => Box::new(Target::Version(version)),
        TableChange::Transform { layout, .. } => Box::new(Transformation { layout, own: None }),
        TableChange::Reshape { shape, .. } => Box::new(shape),
        TableChange::Set { options, copy } => Box::new(Settings { options, copy }),
    }
}

pub(crate) async fn create(
    node: &NodeShared,
    def: Box<TableDef>,
    layout: Arc<Layout>,
    restores: bool,
) -> AdminResult {
    let name = def.name.clone();
    if !restores {
        name.check_not_reserved().map_err(AdminError::refused)?;
    } else if !layout.is_declared() && !layout.stores_indexes() {
        // The saved table had no layout of its own, so the restored table gets none either.
        return table_changes::created(node, &name, node.create_reserved(*def).await?).await;
    }

    let schema = Arc::clone(replica(node)?.store.view().schema());
    let present = schema.table(name.as_str()).map(|table| schema.layout(table));
    if present.as_ref().is_some_and(|present| present.expires() != layout.expires()) {
        return Err(AdminError::refused(format!(
            "table `{name}` exists, and its records expire by another field or by none"
        )));
    }
    if layout.stores_indexes() && present.as_ref().is_some_and(|present| !present.stores_indexes()) {
        return Err(AdminError::refused(format!(
            "table `{name}` exists, and does not store its indexes; run `store-admin table set {name} --stored-indexes on`"
        )));
    }
    if let Some(present) = present.filter(|present| !present.encodes_as(&layout)) {
        let differences =
            tabularaft_engine::base::text::joined(present.differences(&def, &layout, &def), "; ");
        return Err(AdminError::refused(format!(
            "table `{name}` exists with another definition: {differences}"
        )));
    }
    let new = node
        .write_op(Op::Reshape { change: LayoutChange::Create(def, layout), checked: 0 })
        .await?
        .had_effect();
    table_changes::created(node, &name, new).await
}
