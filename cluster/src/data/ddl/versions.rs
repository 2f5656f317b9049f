//! Which record versions the programs of the members use.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tabularaft_engine::base::concurrent::join_all;
use tabularaft_engine::base::runtime::Boxed;
use tabularaft_engine::error::WriteError;
use tabularaft_engine::rpc::client::{Callee, KnownMember};
use tabularaft_engine::rpc::error::PeerError;
use tabularaft_engine::rpc::message::{Answer, Call};
use tabularaft_schema::__private::LeanSort;
use tabularaft_schema::{Layout, NodeName, TableName};
use tabularaft_store::MemberStatus;

use crate::node::shared::NodeShared;

/// How long a member may take to answer.
const ANSWER_MS: u64 = 1_000;

/// The record types with which one running member uses a table.
// Persistent: the order of the fields is their encoding.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct MemberVersions {
    /// The member.
    pub node: NodeName,
    /// The layouts of the types that its program has declared, or holds a handle or a subscription of. `None` if it does
    /// not answer.
    pub layouts: Option<Vec<Arc<Layout>>>,
}

impl MemberVersions {
    /// The record versions, in ascending order; `None` if they are not known.
    #[must_use]
    pub fn versions(&self) -> Option<Vec<u32>> {
        let mut versions: Vec<u32> = self.layouts.as_ref()?.iter().map(|layout| layout.version()).collect();
        versions.lean_sort();
        versions.dedup();
        Some(versions)
    }

    /// Whether one of its types could not use a table with this layout.
    pub(crate) fn is_broken_by(&self, next: &Layout) -> bool {
        self.layouts.iter().flatten().any(|layout| !next.serves(layout))
    }
}

/// Asks every member. Those that are known not to run are left out, and so are types that cannot use the table.
pub(crate) fn of_members<'a>(
    node: &'a NodeShared,
    table: &'a TableName,
) -> Boxed<'a, Result<Vec<MemberVersions>, WriteError>> {
    Box::pin(async move {
        let replica = &node.replica_to_write()?;
        let schema = Arc::clone(replica.store.view().schema());
        let present = &schema
            .layout(schema.table(table.as_str()).ok_or_else(|| WriteError::NoSuchTable(table.clone()))?);
        let ask = |KnownMember { id, name, address }| async move {
            let answer = match id == replica.node() {
                true => Ok(answer(node, table)),
                false => {
                    replica
                        .peers
                        .call_within(
                            Callee::member(&name, &address),
                            &Call::RecordTypes { table: table.clone() },
                            replica.config.patience_ms(ANSWER_MS),
                        )
                        .await
                }
            };
            let is_down = || {
                replica
                    .store
                    .view()
                    .system()
                    .members
                    .get(&id)
                    .is_none_or(|member| member.status == MemberStatus::Down)
            };
            let layouts = match answer {
                Ok(Answer::RecordTypes(all)) => {
                    Some(all.into_iter().filter(|layout| present.fit(layout).is_ok()).collect())
                }
                Err(PeerError::Connect(error)) if error.says_process_is_gone() || error.is_other_node() => {
                    return None;
                }
                Err(_) if is_down() || replica.is_disposable_and_away(id) => return None,
                _ => None,
            };
            Some(MemberVersions { node: name, layouts })
        };
        let mut members: Vec<_> =
            join_all(replica.awaited_members().into_iter().map(ask)).await.into_iter().flatten().collect();
        members.lean_sort_by(|a, b| a.node.cmp(&b.node));
        Ok(members)
    })
}

pub(crate) fn answer(node: &NodeShared, table: &TableName) -> Answer {
    Answer::RecordTypes(
        node.record_types.in_use(table).into_iter().map(|own| Arc::clone(&own.declared)).collect(),
    )
}
