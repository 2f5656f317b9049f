//! Layouts by administrative request.

use std::sync::Arc;

use tabularaft_schema::__private::LayoutChange;
use tabularaft_schema::{Layout, TableDef};
use tabularaft_store::feature_level::LAYOUTS;

use super::response::{no_table, replica, start_operation};
use super::{records, table_changes};
use crate::admin::protocol::error::AdminError;
use crate::admin::protocol::{AdminReply, AdminResult, LayoutRequest, Outcome, TableLayout};
use crate::data::ddl::versions;
use crate::data::ddl::{contract, transform};
use crate::engine::write::Op;
use crate::node::shared::NodeShared;

pub(crate) async fn answer(node: &Arc<NodeShared>, request: LayoutRequest) -> AdminResult {
    match request {
        LayoutRequest::Layout(table) => {
            let view = replica(node)?.store.view();
            let found = view.schema().table(table.as_str()).ok_or_else(|| no_table(&table))?;
            let (id, stored_version) = (found.id, found.def.shape.version);
            Ok(AdminReply::Layout(TableLayout { id, stored_version, layout: view.schema().layout(found) }))
        }
        LayoutRequest::Versions(table) => Ok(AdminReply::Versions(versions::of_members(node, &table).await?)),
        LayoutRequest::Create { def, layout, restores } => create(node, def, layout, restores).await,
        LayoutRequest::Transform { table, layout, now } => {
            table_changes::reshape(node, table, now, |node, table, on_progress| async move {
                transform::transform(&node, &table, layout, on_progress).await
            })
        }
        LayoutRequest::Contract(table) => {
            start_operation(node, "checking the records", |node, reporter| async move {
                let checked = table.clone();
                contract(
                    &node,
                    &table,
                    None,
                    Arc::new(move |progress| reporter.working("checking", &checked, progress)),
                )
                .await?;
                Ok(Outcome::Done)
            })
        }
        LayoutRequest::Put { table, stored_version, records } => {
            records::put_many(node, &table, Some(stored_version), records).await
        }
        LayoutRequest::Delete { table, keys } => records::delete(node, &table, keys).await,
        LayoutRequest::Scan(scan, comparisons) => records::scan(node, scan, comparisons).await,
        LayoutRequest::Explain(scan, comparisons) => records::explain(node, scan, comparisons).await,
    }
}

async fn create(node: &NodeShared, def: Box<TableDef>, layout: Arc<Layout>, restores: bool) -> AdminResult {
    let (name, view) = (def.name.clone(), replica(node)?.store.view());
    if !restores {
        name.check_not_reserved().map_err(AdminError::refused)?;
    }
    let present = view.schema().table(name.as_str()).map(|table| view.schema().layout(table));
    if let Some(present) = present.filter(|present| !present.encodes_as(&layout)) {
        let differences = crate::base::text::joined(present.differences(&def, &layout, &def), "; ");
        return Err(AdminError::refused(format!(
            "table `{name}` exists with another definition: {differences}"
        )));
    }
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
