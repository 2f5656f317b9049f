//! Puts that name no version of a shape.
//!
//! Such a caller has not looked at the table, and may be writing saved records back. So the node itself keeps sequences from
//! falling, and refuses the tables that a merge would break: those of shards, and those of a restore group.

use std::sync::Arc;

use bytes::Bytes;
use tabularaft_engine::base::text::joined;
use tabularaft_schema::__private::shard_tables;
use tabularaft_schema::{Record, TableName};

use super::records;
use super::response::{replica, same_table};
use crate::admin::AdminError;
use crate::admin::protocol::{AdminReply, AdminResult, BATCH_RECORDS_MAX, TableRef};
use crate::data::ddl::sequence::{Counter, raise_counters};
use crate::node::shared::NodeShared;

pub(super) async fn put(node: &Arc<NodeShared>, table: &TableRef, records: Vec<Bytes>) -> AdminResult {
    let replica = replica(node)?;
    let found = same_table(&replica, table)?;
    if let Some(why) = why_guarded(node, &found.def.name) {
        return Err(AdminError::refused(format!(
            "a merge into table {} is not possible: {why}; `put_records` and `store-admin put` write to any table",
            found.def.name
        )));
    }

    let has_counters = found.def.name == Counter::TABLE && Counter::fits(&found.def);
    // The ordinary path also refuses a batch that is too large.
    if !has_counters || records.len() > BATCH_RECORDS_MAX {
        return records::put_many(node, table, None, records, false).await;
    }

    let counters: Result<Vec<_>, _> = records.iter().map(|record| Counter::decode(record)).collect();
    let mut counters = counters.map_err(AdminError::invalid)?;
    while !counters.is_empty() {
        let batch = counters.split_off(counters.len().saturating_sub(Counter::PER_REQUEST));
        raise_counters(node, batch, 0).await?;
    }
    Ok(AdminReply::Written {
        records: records.len() as u64,
        log_index: replica.store.view().applied_index().0,
    })
}

/// Only this node's groups count: asking the other members for each batch would hold up writes while a member is silent.
fn why_guarded(node: &NodeShared, table: &TableName) -> Option<String> {
    if shard_tables::ALL.contains(&table.as_str()) {
        return Some("the table says who owns each slot".to_owned());
    }

    let groups = node.admin.restore_groups.lock();
    let group = groups.iter().find(|group| group.contains(table))?;
    Some(format!("a running program lets the tables {} be restored only together", joined(group, ", ")))
}
