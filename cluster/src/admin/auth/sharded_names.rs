//! A request that names a sharded table is told so, and not that there is no such table.

use std::slice;

use tabularaft_schema::TableName;

use super::caller::Caller;
use crate::admin::protocol::error::AdminError;
use crate::admin::protocol::token_role::TokenRole;
use crate::admin::protocol::{AdminRequest, LayoutRequest};
use crate::data::ddl::sharded::{is_sharded, not_over_http, part_name};
use crate::node::shared::NodeShared;

/// Fails if the request names a sharded table. The caller MUST have been admitted, so that it learns nothing of other tables.
///
/// The kind is `NotFound`, at which `store-admin` looks for a sharded table.
pub(super) fn check(node: &NodeShared, caller: &Caller, request: &AdminRequest) -> Result<(), AdminError> {
    let names = names_in(request);
    let Some(replica) = node.replica().filter(|_| !names.is_empty()) else { return Ok(()) };
    let view = replica.store.view();
    let Some(name) = names.iter().find(|name| is_sharded(&view, name)) else { return Ok(()) };

    // Only the node's own port has administrators without a token.
    if caller.token.is_some() || caller.role < TokenRole::Admin {
        return Err(AdminError::not_found(not_over_http(name)));
    }
    Err(AdminError::not_found(format!(
        "table {name} is sharded, and this command does not serve it here; at the home cluster use `table`, `index`, \
         `get`, `put`, `delete`, `scan`, `load`, `dump` or `shards backup`, or run this command at each shard for the \
         table {}",
        part_name(name)
    )))
}

/// The tables that a request finds by their names.
fn names_in(request: &AdminRequest) -> &[TableName] {
    use {AdminRequest as Ask, LayoutRequest as Layouts};
    match request {
        Ask::TableInfo { table }
        | Ask::FormerShapes { table }
        | Ask::TableDrop { table }
        | Ask::TableClear { table }
        | Ask::TableRename { table, .. }
        | Ask::TableCopyMode { table, .. }
        | Ask::DeleteCopy { table, .. }
        | Ask::IndexList { table }
        | Ask::IndexAdd { table, .. }
        | Ask::IndexDrop { table, .. }
        | Ask::Layouts(
            Layouts::Layout(table)
            | Layouts::Versions(table)
            | Layouts::Check(table, _)
            | Layouts::Change { table, .. },
        ) => slice::from_ref(table),
        Ask::PlanCopy(order) | Ask::MakeCopy(order) => slice::from_ref(order.table()),
        Ask::BackupBegin { tables, .. } => tables,
        _ => &[],
    }
}
