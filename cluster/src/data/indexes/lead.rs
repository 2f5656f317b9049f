//! The leader activates indexes that the node which added them has not activated.

use std::sync::Arc;
use std::time::Instant;

use litemap::LiteMap;
use tabularaft_engine::base::runtime;
use tabularaft_engine::error::WriteError;
use tabularaft_engine::replica::Replica;
use tabularaft_engine::replica::reconcile::{Next, Reconcile};
use tabularaft_engine::rpc::message::ReportedState;
use tabularaft_engine::write::{Op, Rejection, Request};
use tabularaft_schema::{SchemaChange, TableId, TableName};

use super::report;

/// How long the node that added an index has to activate it, before the leader does so.
const ADDER_MS: u64 = 10_000;
/// The adder gets a millisecond more for so many records, since it is the adder that has to learn of duplicates.
const RECORDS_PER_MS: u64 = 100;

type IndexName = (TableId, String);

/// While this node leads: activates indexes that are built, if the node that added them has not done so.
#[derive(Default)]
pub(crate) struct IndexCompletion {
    built_since: LiteMap<IndexName, Instant>,
}

impl Reconcile for IndexCompletion {
    const PAUSE_MS: u64 = 1_000;

    async fn reconcile(&mut self, replica: &Arc<Replica>) -> Next {
        let building = building(replica);
        self.built_since.retain(|index, _| building.iter().any(|(known, _)| known == index));
        let next = if building.is_empty() { Next::OnChange } else { Next::Soon };
        for (index, table) in building {
            let states = report::of_members(replica, index.0, &index.1).await;
            if !states.iter().all(|(_, state)| *state == ReportedState::Ready) {
                continue;
            }
            let since = *self.built_since.entry(index.clone()).or_insert_with(runtime::now);
            let records = replica.store.view().table(index.0).map_or(0, |copy| copy.len());
            if runtime::now().saturating_duration_since(since)
                >= runtime::ms(ADDER_MS + records / RECORDS_PER_MS)
            {
                finish(replica, &table, &index.1).await;
            }
        }
        next
    }
}

fn building(replica: &Replica) -> Vec<(IndexName, TableName)> {
    let view = replica.store.view();
    let indexes = view.schema().tables().flat_map(|table| {
        table.building.iter().map(|index| ((table.id, index.clone()), table.def.name.clone()))
    });
    indexes.collect()
}

async fn finish(replica: &Arc<Replica>, table: &TableName, index: &str) {
    let activation = SchemaChange::ActivateIndex { table: table.clone(), index: index.to_owned() };
    match replica.write_when_checked(Request::one(Op::Schema(activation))).await {
        Ok(_) => tracing::info!(%table, index, "an index was activated in place of its adder"),
        Err(WriteError::Rejected(Rejection::Duplicates { values, .. })) => {
            tracing::warn!(%table, index, values, "an index cannot be unique and is dropped again");
            let dropped = SchemaChange::DropIndex { table: table.clone(), index: index.to_owned() };
            if let Err(error) = replica.write_for_task(Request::one(Op::Schema(dropped))).await {
                tracing::debug!(%error, %table, index, "the index is not dropped yet");
            }
        }
        Err(error) => tracing::debug!(%error, %table, index, "an index is not activated yet"),
    }
}
