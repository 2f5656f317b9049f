//! The task that makes the system tables hold this node's owned records: after a change, a purge, a restart or a join.
//!
//! It waits for the outcomes of one batch before it sends the next, so two writes of a record keep their order.

use std::sync::Arc;
use std::time::{Duration, Instant};

use litemap::LiteMap;
use tabularaft_engine::base::concurrent::join_all;
use tabularaft_engine::base::simulation::Mutation;
use tabularaft_engine::base::{runtime, simulation};
use tabularaft_engine::error::WriteError;
use tabularaft_engine::system::op::SystemOp;
use tabularaft_engine::system::read;
use tabularaft_engine::write::Rejection;
use tabularaft_schema::__private::LeanCollect;
use tabularaft_store::RowRef;

use super::owned::{DirtyRecord, RecordId};
use super::watchers::Topic;
use crate::coordination::registry::access::{announced, create_system_table, store_view, write_system};
use crate::node::shared::NodeShared;

const BATCH_RECORDS: usize = 1_000;
/// The pause after a failed write, and the least time between two comparisons of all records with the tables.
const PAUSE: Duration = Duration::from_millis(250);
/// Each batch that was compared adds this to that time.
const PAUSE_PER_BATCH: Duration = Duration::from_millis(20);

pub(super) async fn run(node: Arc<NodeShared>) {
    let (owned, losses) = (&node.coordination.owned, node.coordination.watchers.watch([Topic::Lost]));
    let mut audit_at = runtime::now();
    loop {
        let batch = owned.take_dirty(BATCH_RECORDS);
        if !batch.is_empty() {
            write_batch(&node, batch).await;
            owned.dirtied.notify_one();
        }
        let is_due = async {
            runtime::sleep_until(Some(audit_at)).await;
            losses.changed().await;
        };
        tokio::select! {
            // Both arms only wait. The audit comes first, so that steady changes do not starve it.
            biased;
            () = is_due => audit_at = audit(&node).await,
            () = owned.dirtied.notified() => {}
        }
    }
}

async fn write_batch(node: &NodeShared, mut batch: Vec<DirtyRecord>) {
    let tables: LiteMap<_, _> =
        batch.iter().filter_map(|record| Some((record.id.0, record.value.as_ref()?.1))).lean_collect();
    announced(node).await;
    for (_, table_def) in tables {
        // The writes fail too then.
        let _ = create_system_table(node, table_def()).await;
    }
    // All earlier writes are applied here, so a record that the view lacks needs no deletion.
    let is_absent = |(table, key): &RecordId| {
        store_view(node).is_ok_and(|view| {
            read::copy(&view, table)
                .is_ok_and(|copy| copy.is_none_or(|copy| matches!(copy.get(key), Ok(None))))
        })
    };
    for record in batch.extract_if(.., |record| record.value.is_none() && is_absent(&record.id)) {
        node.coordination.owned.complete(record, Ok(()));
    }
    let writes: Vec<_> = batch
        .iter()
        .map(|DirtyRecord { id: (table, key), value, .. }| {
            write_system(
                node,
                match value {
                    Some((value, _)) => SystemOp::Put { table: (*table).to_owned(), value: value.clone() },
                    None => SystemOp::Delete { table: (*table).to_owned(), key: key.clone() },
                },
            )
        })
        .collect();
    let outcomes = join_all(writes).await;
    let has_failed = outcomes
        .iter()
        .any(|outcome| !matches!(outcome, Ok(_) | Err(WriteError::Rejected(Rejection::NameTaken { .. }))));
    for (record, outcome) in batch.into_iter().zip(outcomes) {
        node.coordination.owned.complete(record, outcome.map(drop));
    }
    if has_failed {
        runtime::sleep(PAUSE).await;
    }
}

/// Marks the records that are missing. Returns when the next audit may begin.
async fn audit(node: &NodeShared) -> Instant {
    let (mut after, mut pause) = (None, PAUSE);
    while let Some(replica) = node.replica().filter(|_| !simulation::has(Mutation::NamesNotRestored)) {
        let view = replica.store.view();
        after = node.coordination.owned.audit(after, BATCH_RECORDS, |(table, key), value| {
            let is_own = |row: RowRef<'_>| row.owner() == Some(replica.incarnation) && row.value() == value;
            // A copy that is being loaded is compared once it is there.
            read::copy(&view, table).map_or(true, |copy| {
                copy.is_some_and(|copy| matches!(copy.get_with(key, is_own), Ok(Some(true))))
            })
        });
        if after.is_none() {
            break;
        }
        pause += PAUSE_PER_BATCH;
        tokio::task::yield_now().await;
    }
    runtime::now() + pause
}
