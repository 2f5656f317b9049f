//! Layouts by administrative request.

use std::sync::Arc;

use tabularaft_engine::base::budget::Share;
use tabularaft_engine::error::TableError;
use tabularaft_engine::write::Op;
use tabularaft_schema::__private::LayoutChange;
use tabularaft_schema::{Layout, TableDef, TableName};
use tabularaft_store::feature_level::LAYOUTS;

use super::response::{no_table, replica, start_operation};
use super::{records, scans, slices, table_changes};
use crate::admin::protocol::error::AdminError;
use crate::admin::protocol::{AdminReply, AdminResult, LayoutRequest, Outcome, TableChange, TableLayout};
use crate::data::ddl::checked::CheckedChange;
use crate::data::ddl::contract::{Target, contract};
use crate::data::ddl::current_schema::catch_up;
use crate::data::ddl::plan::Planner;
use crate::data::ddl::settings::Settings;
use crate::data::ddl::transform::Transformation;
use crate::data::ddl::wanted::{check_level, has_details};
use crate::data::ddl::{copy_room, transform, versions};
use crate::node::shared::NodeShared;

pub(crate) async fn answer(node: &Arc<NodeShared>, request: LayoutRequest, share: &mut Share) -> AdminResult {
    match request {
        LayoutRequest::Layout(table) => layout(node, &table, Layout::without_details),
        LayoutRequest::DetailedLayout(table) => layout(node, &table, Layout::clone),
        LayoutRequest::Versions(table) => {
            let mut members = versions::of_members(node, &table).await?;
            // The client may be of release 0.1.1.
            for layout in members.iter_mut().flat_map(|member| member.layouts.iter_mut().flatten()) {
                *layout = Arc::new(layout.without_details());
            }
            Ok(AdminReply::Versions(members))
        }
        LayoutRequest::Create { def, layout, restores } => create(node, def, layout, restores).await,
        LayoutRequest::Transform { table, layout, now } => {
            table_changes::reshape(node, table, now, |node, table, on_progress| async move {
                transform::transform(&node, &table, layout, None, on_progress).await
            })
        }
        LayoutRequest::Contract(table) => start_contraction(node, table, None),
        LayoutRequest::ContractTo(table, version) => start_contraction(node, table, Some(version)),
        LayoutRequest::Losses(table, version) => {
            let losses = CheckedChange::new(node, &table, &Target::Version(Some(version))).losses().await?;
            let texts: Vec<String> = losses.into_iter().map(|loss| loss.what).collect();
            Ok(AdminReply::Json(serde_json::json!(texts).to_string()))
        }
        LayoutRequest::Check(table, change) => check(node, &table, change).await,
        LayoutRequest::Change { table, change, accepted } => {
            check_room(node, &table, &change).await?;
            start_change(node, table, change, accepted)
        }
        LayoutRequest::Put { table, stored_version, records } => {
            records::put_many(node, &table, Some(stored_version), records).await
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

fn layout(node: &NodeShared, table: &TableName, form: fn(&Layout) -> Layout) -> AdminResult {
    let view = replica(node)?.store.view();
    let found = view.schema().table(table.as_str()).ok_or_else(|| no_table(table))?;
    let layout = Arc::new(form(&view.schema().layout(found)).for_json(&found.def));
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
    accepted: Vec<String>,
) -> AdminResult {
    let now =
        matches!(change, TableChange::Transform { now: true, .. } | TableChange::Reshape { now: true, .. });
    let planner = planner_for(change);
    table_changes::reshape(node, table, now, |node, table, on_progress| async move {
        // On a stale view the change could look as if it had been made already.
        catch_up(&node).await?;
        let change = CheckedChange::new(&node, &table, &*planner).accepting(&accepted);
        change.commit(on_progress).await.map(drop).map_err(TableError::from)
    })
}

fn planner_for(change: TableChange) -> Box<dyn Planner> {
    match change {
        TableChange::Contract(version) => Box::new(Target::Version(version)),
        TableChange::Transform { layout, .. } => Box::new(Transformation { layout, own: None }),
        TableChange::Reshape { shape, .. } => Box::new(shape),
        TableChange::Set { options, copy } => Box::new(Settings { options, copy }),
    }
}

fn start_contraction(node: &Arc<NodeShared>, table: TableName, version: Option<u32>) -> AdminResult {
    start_operation(node, "checking the records", move |node, reporter| async move {
        let checked = table.clone();
        let on_progress = Arc::new(move |progress| reporter.working("checking", &checked, progress));
        contract(&node, &table, Target::Version(version), on_progress).await?;
        Ok(Outcome::Done)
    })
}

pub(crate) async fn create(
    node: &NodeShared,
    def: Box<TableDef>,
    layout: Arc<Layout>,
    restores: bool,
) -> AdminResult {
    let (name, view) = (def.name.clone(), replica(node)?.store.view());
    if !restores {
        name.check_not_reserved().map_err(AdminError::refused)?;
    }
    let present = view.schema().table(name.as_str()).map(|table| view.schema().layout(table));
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
    check_level(&view, &name, &layout).map_err(AdminError::refused)?;
    let layout = if has_details(&view) { layout } else { Arc::new(layout.without_details()) };
    let allowed =
        view.system().require_level(LAYOUTS, &format!("table {name}, which has logical types or ranges,"));
    drop(view);
    let new = match allowed {
        Ok(()) => node
            .write_op(Op::Reshape { change: LayoutChange::Create(def, layout), checked: 0 })
            .await?
            .had_effect(),
        Err(_) if restores && layout.fits_its_shape() && layout.version() == def.shape.version => {
            node.create_reserved(*def).await?
        }
        Err(too_low) => return Err(AdminError::refused(too_low)),
    };
    table_changes::created(node, &name, new).await
}
