//! The progress of nodes that build an index.

use std::sync::Arc;

use tabularaft_engine::base::concurrent::join_all;
use tabularaft_engine::base::progress::Progress;
use tabularaft_engine::replica::Replica;
use tabularaft_engine::rpc::client::KnownMember;
use tabularaft_engine::rpc::message::{Answer, Call, IndexReport, ReportedState};
use tabularaft_engine::write::{DUPLICATES_LISTED_MAX, refuse_duplicates};
use tabularaft_schema::{NodeName, TableId};
use tabularaft_store::{IndexState, IndexView, TableView};

const ANSWER_MS: u64 = 1_000;

/// The indexes of this node's copy of a table; none while it is being loaded, or not held.
pub(crate) fn reports(replica: &Replica, table: TableId) -> Vec<IndexReport> {
    let view = replica.store.view();
    let Some(copy) = view.table(table).filter(|copy| copy.is_ready()) else { return Vec::new() };
    let report = |index: &IndexView| IndexReport {
        name: index.def().name.clone(),
        state: match index.state() {
            IndexState::Ready => match local_duplicates(copy, index) {
                Some(why) => ReportedState::Unavailable { why },
                None => ReportedState::Ready,
            },
            IndexState::Unavailable { why } => ReportedState::Unavailable { why: why.to_string() },
            IndexState::Building { records, records_total } => {
                ReportedState::Building(Progress::of_records(records, records_total))
            }
            _ => ReportedState::Building(Progress::default()),
        },
    };
    copy.indexes().iter().map(report).collect()
}

/// Why a new unique index cannot hold this node's local content, which the leader does not see.
fn local_duplicates(copy: &TableView, index: &IndexView) -> Option<String> {
    if !copy.def().options.local_content || !index.def().unique || index.is_active() {
        return None;
    }
    match index.try_duplicates(DUPLICATES_LISTED_MAX) {
        Ok(found) => {
            refuse_duplicates(copy, index.def(), index.keys(), &found).err().map(|why| why.to_string())
        }
        Err(error) => Some(error.to_string()),
    }
}

/// The state of an index on the live members that hold its table. A node that does not answer, or is still loading
/// the table, is left out: it builds the index before it reads through it.
pub(super) async fn of_members(
    replica: &Arc<Replica>,
    table: TableId,
    index: &str,
) -> Vec<(NodeName, ReportedState)> {
    let view = replica.store.view();
    let Some(known) = view.schema().table_by_id(table) else { return Vec::new() };
    let mut holders = replica.awaited_members();
    holders.retain(|member| known.mode_on(&member.name).is_some());
    drop(view);
    let asked = holders.into_iter().map(|member| async move {
        let reports = match member.id == replica.node() {
            true => reports(replica, table),
            false => ask(replica, &member, table).await,
        };
        let report = reports.into_iter().find(|report| report.name == index)?;
        Some((member.name, report.state))
    });
    join_all(asked).await.into_iter().flatten().collect()
}

/// The [`reports`] of another member; none if it does not answer.
pub(crate) async fn ask(replica: &Replica, member: &KnownMember, table: TableId) -> Vec<IndexReport> {
    match replica
        .peers
        .call_within(member, &Call::Indexes { table }, replica.config.patience_ms(ANSWER_MS))
        .await
    {
        Ok(Answer::Indexes(reports)) => reports,
        _ => Vec::new(),
    }
}
