//! Layouts by administrative request.

use std::sync::Arc;

use tabularaft_schema::__private::LayoutChange;
use tabularaft_schema::{Layout, TableDef, TableName};
use tabularaft_store::feature_level::LAYOUTS;

use super::response::{no_table, replica, start_operation};
use super::{records, scans, table_changes};
use crate::admin::protocol::error::AdminError;
use crate::admin::protocol::{AdminReply, AdminResult, LayoutRequest, Outcome, TableLayout};
use crate::base::budget::Share;
use crate::data::ddl::contract::{Target, contract, losses};
use crate::data::ddl::wanted::{check_level, has_details};
use crate::data::ddl::{transform, versions};
use crate::engine::write::Op;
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
            let losses = losses(node, &table, Target::Version(Some(version))).await?;
            Ok(AdminReply::Json(serde_json::json!(losses).to_string()))
        }
        LayoutRequest::Put { table, stored_version, records } => {
            records::put_many(node, &table, Some(stored_version), records).await
        }
        LayoutRequest::Delete { table, keys } => records::delete(node, &table, keys).await,
        LayoutRequest::Scan(scan, comparisons) => scans::scan(node, scan, comparisons, share).await,
        LayoutRequest::Explain(scan, comparisons) => scans::explain(node, scan, comparisons).await,
    }
}

fn layout(node: &NodeShared, table: &TableName, form: fn(&Layout) -> Layout) -> AdminResult {
    let view = replica(node)?.store.view();
    let found = view.schema().table(table.as_str()).ok_or_else(|| no_table(table))?;
    let layout = Arc::new(form(&view.schema().layout(found)).for_json(&found.def));
    Ok(AdminReply::Layout(TableLayout { id: found.id, stored_version: found.def.shape.version, layout }))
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
    if let Some(present) = present.filter(|present| !present.encodes_as(&layout)) {
        let differences = crate::base::text::joined(present.differences(&def, &layout, &def), "; ");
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
    table_changes::created(node, &name, new)
}
