//! Drops a table, and remembers its expiry rules for a restore.

use futures::future::BoxFuture;
use tabularaft_engine::base::runtime;
use tabularaft_engine::error::TableError;
use tabularaft_engine::system::op::SystemOp;
use tabularaft_engine::system::read;
use tabularaft_engine::system::table_facts::{DroppedExpiry, DroppedTable};
use tabularaft_engine::write::{Op, Request};
use tabularaft_schema::__private::LeanSort;
use tabularaft_schema::{Record, SchemaChange, TableName};
use tabularaft_store::LogIndex;

use super::current_schema::{catch_up, view_of};
use super::resolved_table::ResolvedTable;
use crate::node::shared::NodeShared;

/// How many dropped tables the cluster remembers.
const REMEMBERED_MAX: usize = 1_000;

/// A rule that returns by mistake deletes records. So the fact about an earlier table of this name goes before the drop,
/// and the new fact comes after the drop: an interruption leaves no fact, and never a wrong fact.
pub(crate) fn drop_table<'a>(
    node: &'a NodeShared,
    name: &'a TableName,
) -> BoxFuture<'a, Result<LogIndex, TableError>> {
    Box::pin(async move {
        // A rule may just have been changed through another node.
        catch_up(node).await?;
        let view = view_of(node)?;
        let table = view.schema().table(name.as_str()).filter(|_| name.check_not_reserved().is_ok());
        let ttl_ms = table.and_then(|table| table.def.options.ttl_ms);
        let expires = table.and_then(|table| view.schema().layout(table).expires().map(str::to_owned));
        let resolved = table.map(|table| ResolvedTable::new(table.id, name));
        drop(view);

        let Some(resolved) = resolved else {
            return node.change_schema(SchemaChange::DropTable(name.clone())).await;
        };
        forget_dropped(node, name).await?;
        let dropped_at = resolved.begin_change(node, &SchemaChange::DropTable).await?;

        if let Err(error) = remember_rules(node, name, ttl_ms, expires).await {
            tracing::warn!(table = %name, %error, "the expiry rules of a dropped table are not remembered");
        }
        Ok(dropped_at)
    })
}

/// Deletes the facts about an earlier table of this name.
pub(crate) async fn forget_dropped(node: &NodeShared, name: &TableName) -> Result<(), TableError> {
    let is_known = DroppedTable::ttl_ms_of(&*view_of(node)?, name).is_some();
    if is_known {
        node.write_op(Op::System(SystemOp::delete::<DroppedTable>(name.as_str()))).await?;
    }

    let is_known = DroppedExpiry::field_of(&*view_of(node)?, name).is_some();
    if is_known {
        node.write_op(Op::System(SystemOp::delete::<DroppedExpiry>(name.as_str()))).await?;
    }
    Ok(())
}

async fn remember_rules(
    node: &NodeShared,
    name: &TableName,
    ttl_ms: Option<u64>,
    expires: Option<String>,
) -> Result<(), TableError> {
    if let Some(ttl_ms) = ttl_ms {
        remember(node, &DroppedTable { name: name.to_string(), ttl_ms }, |fact| &fact.name).await?;
    }
    if let Some(field) = expires {
        remember(node, &DroppedExpiry { name: name.to_string(), field }, |fact| &fact.name).await?;
    }
    Ok(())
}

async fn remember<R: Record<Key = String>>(
    node: &NodeShared,
    dropped: &R,
    name_of: fn(&R) -> &str,
) -> Result<(), TableError> {
    node.create_reserved(R::table_def()).await?;

    let mut known = read::all::<R>(&*view_of(node)?).unwrap_or_default();
    known.lean_sort_by_key(|row| row.version);
    let oldest = known.iter().rev().skip(REMEMBERED_MAX - 1);
    let forgotten = oldest.map(|row| SystemOp::delete::<R>(name_of(&row.record)));
    let ops = forgotten.chain([SystemOp::put(dropped)]).map(Op::System).collect();

    let deadline = runtime::after(node.config.write_timeout());
    node.write(Request::transaction(Vec::new(), ops, None), deadline).await?;
    Ok(())
}
