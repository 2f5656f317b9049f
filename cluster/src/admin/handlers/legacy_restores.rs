//! The requests with which clients up to release 0.1.2 restore.
//!
//! These clients take everything from the backup. So the node itself keeps sequences from falling, keeps the shard tables
//! that are in use, keeps the tables of a group together, and keeps the expiry rules away that a replaced table has lost.

use std::sync::Arc;

use bytes::Bytes;
use tabularaft_engine::base::runtime;
use tabularaft_engine::replica::Replica;
use tabularaft_engine::write::Op;
use tabularaft_schema::__private::shard_tables;
use tabularaft_schema::{Record, Schema, SchemaChange, Table, TableId, TableName, TableOption};
use tabularaft_store::View;

use super::backups::swap_request;
use super::records;
use super::response::{replica, same_table};
use super::restores::{set_expiry, survey};
use crate::admin::AdminError;
use crate::admin::backup::guarded_tables::group_refusal;
use crate::admin::protocol::{AdminReply, AdminResult, BATCH_RECORDS_MAX, TableRef, TableSwap};
use crate::data::ddl::current_schema::catch_up;
use crate::data::ddl::sequence::{Counter, raise_counters};
use crate::node::shared::NodeShared;

/// Writes records without a shape's version, as a merge does. The counters of sequences are only raised.
pub(super) async fn put_many(node: &Arc<NodeShared>, table: &TableRef, records: Vec<Bytes>) -> AdminResult {
    let replica = replica(node)?;
    let found = same_table(&replica, table)?;
    check_merge(node, &found.def.name)?;

    let has_counters = found.def.name == Counter::TABLE && Counter::fits(&found.def);
    // The ordinary path also refuses a batch that is too large.
    if !has_counters || records.len() > BATCH_RECORDS_MAX {
        return records::put_many(node, table, None, records).await;
    }

    let counters: Result<Vec<_>, _> = records.iter().map(|record| Counter::decode(record)).collect();
    raise_in_batches(node, counters.map_err(AdminError::invalid)?).await?;
    Ok(AdminReply::Written {
        records: records.len() as u64,
        log_index: replica.store.view().applied_index().0,
    })
}

/// Only this node's groups count: asking the other members for each batch would hold up writes while a member is silent.
fn check_merge(node: &NodeShared, table: &TableName) -> Result<(), AdminError> {
    let problem = || format!("a merge into table {table} is not possible");
    if shard_tables::ALL.contains(&table.as_str()) {
        return Err(AdminError::refused(format!(
            "{}: the table says who owns each slot; choose other tables with --table, or use the newest store-admin",
            problem()
        )));
    }

    match node.admin.restore_groups.lock().iter().find(|group| group.contains(table)) {
        Some(group) => Err(group_refusal(&problem(), group)),
        None => Ok(()),
    }
}

/// Gives the hidden tables their names, provided that the tables in `empty` hold no record. A hidden table of counters is
/// dropped instead, after the cluster's counters have risen to it. So is a hidden shard table, if the cluster's are in use.
pub(super) async fn swap(
    node: &Arc<NodeShared>,
    swaps: Vec<TableSwap>,
    mut empty: Vec<TableId>,
) -> AdminResult {
    // A rule may just have been removed through another node.
    catch_up(node).await?;
    let replica = replica(node)?;
    let schema = Arc::clone(replica.store.view().schema());
    let records = swaps.len() as u64;

    check_groups(node, &schema, &swaps).await?;

    let keeps_shards = has_shard_records(&replica.store.view());
    let (kept, mut others): (Vec<TableSwap>, Vec<TableSwap>) = swaps.into_iter().partition(|swap| {
        replaces_counters(&schema, swap) || (keeps_shards && replaces_shard_table(&schema, swap))
    });
    empty.retain(|table| kept.iter().all(|swap| swap.replaces != Some(*table)));
    for swap in &mut others {
        withhold_lost_rules(node, &schema, swap).await?;
    }

    let mut request = swap_request(&replica, &others, empty)?;
    for live in others.iter().filter_map(|swap| replaced(&schema, swap)) {
        request = request.if_defined_as(live.id, schema.digest(live));
    }
    for swap in kept {
        if replaces_counters(&schema, &swap) {
            raise_in_batches(node, counters_in(&replica, &swap.table).await?).await?;
        } else {
            tracing::warn!(table = %swap.takes, "a restore does not replace a shard table that is in use");
        }
        request.ops.push(Op::Schema(SchemaChange::DropTable(swap.table.name)));
    }

    let committed = node.write(request, runtime::after(node.config.write_timeout())).await?;
    Ok(AdminReply::Written { records, log_index: committed.index.0 })
}

/// Refuses to replace only some tables of a group that any member has marked.
async fn check_groups(node: &NodeShared, schema: &Schema, swaps: &[TableSwap]) -> Result<(), AdminError> {
    let is_swapped = |name: &TableName| swaps.iter().any(|swap| swap.takes == *name);
    // No restore loads records that belong to nodes.
    let is_never_loaded = |name: &TableName| {
        schema
            .table(name.as_str())
            .is_some_and(|live| live.def.options.owned || live.def.options.local_content)
    };

    let programs = Box::pin(survey(node, Vec::new())).await?.programs;
    for group in programs.iter().flat_map(|(program, _)| &program.groups) {
        if group.iter().any(is_swapped)
            && let Some(lacking) = group.iter().find(|name| !is_swapped(name) && !is_never_loaded(name))
        {
            return Err(group_refusal(&format!("this restore leaves out table {lacking}"), group));
        }
    }
    Ok(())
}

/// Also true if this node cannot tell, for lack of a loaded copy.
fn has_shard_records(view: &View) -> bool {
    let mut tables = shard_tables::ALL.iter().filter_map(|name| view.schema().table(name));
    tables.any(|table| view.table(table.id).is_none_or(|copy| !copy.is_ready() || !copy.is_empty()))
}

fn replaces_shard_table(schema: &Schema, swap: &TableSwap) -> bool {
    shard_tables::ALL.contains(&swap.takes.as_str()) && replaced(schema, swap).is_some()
}

fn replaced<'s>(schema: &'s Schema, swap: &TableSwap) -> Option<&'s Arc<Table>> {
    schema.table(swap.takes.as_str()).filter(|live| swap.replaces == Some(live.id))
}

fn replaces_counters(schema: &Schema, swap: &TableSwap) -> bool {
    swap.takes == Counter::TABLE && replaced(schema, swap).is_some_and(|live| Counter::fits(&live.def))
}

/// Leaves a restored table no `ttl` and no `#[expires]` that deletes records which the replaced table would keep.
async fn withhold_lost_rules(
    node: &NodeShared,
    schema: &Schema,
    swap: &mut TableSwap,
) -> Result<(), AdminError> {
    let hidden = schema.table_by_id(swap.table.id).filter(|table| table.def.name.is_being_restored());
    let Some((hidden, live)) = hidden.zip(replaced(schema, swap)) else { return Ok(()) };
    let table = &live.def.name;

    let live_ms = live.def.options.ttl_ms;
    for option in &mut swap.options {
        if let TableOption::TtlMs(Some(saved_ms)) = *option
            && live_ms.is_none_or(|live_ms| live_ms > saved_ms)
        {
            tracing::warn!(%table, saved_ms, "a restore does not bring back a removed or relaxed ttl");
            *option = TableOption::TtlMs(live_ms);
        }
    }

    let saved = schema.layout(hidden);
    if let Some(field) = schema.layout(live).new_expiry_in(&saved) {
        tracing::warn!(%table, field, "a restore does not bring back a removed expiry by a field");
        set_expiry(node, &swap.table, None).await?;
    }
    Ok(())
}

/// The records of a hidden table that is to replace the counters.
async fn counters_in(replica: &Replica, hidden: &TableRef) -> Result<Vec<Counter>, AdminError> {
    if !Counter::fits(&same_table(replica, hidden)?.def) {
        return Err(AdminError::refused(format!(
            "table {} holds the counters of sequences, which a restore only raises; give the backup's table another name \
             with --into",
            Counter::TABLE
        )));
    }

    let copy = Arc::clone(records::copy(&replica.store.view(), hidden)?);
    let reading = runtime::blocking(move || {
        let mut counters = Vec::new();
        for stored in copy.rows() {
            let stored = stored.map_err(AdminError::internal)?;
            counters.push(Counter::decode(stored.value()).map_err(AdminError::internal)?);
        }
        Ok::<_, AdminError>(counters)
    });
    reading.await.map_err(AdminError::internal)?
}

async fn raise_in_batches(node: &Arc<NodeShared>, mut counters: Vec<Counter>) -> Result<(), AdminError> {
    while !counters.is_empty() {
        let batch = counters.split_off(counters.len().saturating_sub(Counter::PER_REQUEST));
        raise_counters(node, batch, 0).await?;
    }
    Ok(())
}
