//! Has each member compare its stored indexes with its own records. A view has both, so the members need no common log index.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tabularaft_engine::base::concurrent::join_all;
use tabularaft_engine::base::runtime;
use tabularaft_engine::replica::Replica;
use tabularaft_engine::rpc::client::KnownMember;
use tabularaft_engine::rpc::message::{Answer, Call};
use tabularaft_schema::{NodeName, TableName};
use tabularaft_store::{Store, StoreError};

use super::compare::reading_ms;

/// A stored index whose entries are not those of its table's records.
// Sent between members as JSON: add fields, never change one.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct WrongIndex {
    pub(crate) table: TableName,
    pub(crate) index: String,
    pub(crate) entries: u64,
    pub(crate) entries_expected: u64,
}

/// What one member has found; `None` if it has not compared its indexes.
pub(crate) struct MemberIndexes {
    pub(crate) name: NodeName,
    pub(crate) wrong: Option<Vec<WrongIndex>>,
}

/// Asks the members that are not `skipped`; none if no table stores its indexes.
pub(crate) async fn collect(replica: &Arc<Replica>, skipped: &[NodeName]) -> Vec<MemberIndexes> {
    let view = replica.store.view();
    let schema = view.schema();
    if !schema.tables().any(|table| schema.layout(table).stores_indexes()) {
        return Vec::new();
    }
    // The indexes may be as large as their tables.
    let patience_ms = 2 * reading_ms(&view);
    drop(view);

    let mut members = replica.peers.members();
    // A disposable member has no disk, and so no stored index.
    members.retain(|member| !skipped.contains(&member.name) && !replica.is_disposable(member.id));
    join_all(members.into_iter().map(|member| ask(replica, member, patience_ms))).await
}

async fn ask(replica: &Arc<Replica>, member: KnownMember, patience_ms: u64) -> MemberIndexes {
    let answered = match member.id == replica.node() {
        true => Ok(answer(replica).await),
        false => replica.peers.call_within(&member, &Call::CompareIndexes, patience_ms).await,
    };
    let name = member.name;
    let wrong = match answered {
        Ok(Answer::Json(json)) => serde_json::from_str(&json).ok(),
        other => {
            tracing::warn!(node = %name, ?other, "a member has not compared its stored indexes");
            None
        }
    };
    MemberIndexes { name, wrong }
}

/// This node's wrong indexes. The node begins to rebuild each of them from the records.
pub(crate) async fn answer(replica: &Arc<Replica>) -> Answer {
    let replica = Arc::clone(replica);
    match runtime::blocking(move || wrong_indexes(&replica.store)).await {
        Ok(Ok(wrong)) => Answer::Json(serde_json::json!(wrong).to_string()),
        Ok(Err(error)) => Answer::Failed(error.to_string()),
        Err(error) => Answer::Failed(error.to_string()),
    }
}

fn wrong_indexes(store: &Store) -> Result<Vec<WrongIndex>, StoreError> {
    let tables: Vec<_> =
        store.view().tables().filter(|copy| copy.layout().stores_indexes()).map(|copy| copy.id()).collect();

    let mut wrong = Vec::new();
    for id in tables {
        let lease = store.lease_with_indexes(id);
        let Some(copy) = lease.table(id).filter(|copy| copy.is_ready()) else { continue };

        let table = &copy.def().name;
        for found in copy.check_stored_indexes()? {
            tracing::error!(%table, index = %found.index, "a stored index differs from the records of its table");
            store.rebuild_stored_index(copy.id(), &found.index)?;
            wrong.push(WrongIndex {
                table: table.clone(),
                index: found.index,
                entries: found.entries,
                entries_expected: found.entries_expected,
            });
        }
    }
    Ok(wrong)
}
