//! Secondary indexes by administrative request.

use std::sync::Arc;

use tabularaft_engine::base::runtime;
use tabularaft_engine::base::text::size_text;
use tabularaft_engine::replica::copy_report::CopyReport;
use tabularaft_schema::{CopyMode, IndexDef, TableName};
use tabularaft_store::{IndexState, IndexView};

use super::response::{no_table, replica, start_operation};
use crate::admin::AdminError;
use crate::admin::protocol::document::IndexSummary;
use crate::admin::protocol::{AdminReply, AdminResult, Outcome};
use crate::data::ddl::copy_room::holders_of;
use crate::data::ddl::resolved_table::ResolvedTable;
use crate::data::indexes::{self, IndexInfo};
use crate::node::health::indexes::{awaiting_space_text, no_room_text};
use crate::node::shared::NodeShared;

const ROOM_POLL_MS: u64 = 2_000;

pub(crate) fn add(node: &Arc<NodeShared>, table: TableName, index: IndexDef) -> AdminResult {
    start_operation(node, "building the index", |node, reporter| async move {
        let on_progress = |progress| reporter.working("copying", &table, progress);
        let resolved = ResolvedTable::named(&*replica(&node)?, &table)?;
        // A restore that fails drops its hidden table.
        let sequel = if table.check_not_reserved().is_ok() {
            "the index stays ordered"
        } else {
            "then repeat the restore"
        };
        tokio::select! {
        // Both arms may be dropped: the index is still built, and the leader activates it.
        biased;
        added = indexes::add(&node, &table, index, &on_progress) => Ok(added.map(|()| Outcome::Done)?),
        Some(why) = lack_of_room(&node, &resolved) => Err(AdminError::refused(format!("{why}; {sequel}"))),
        }
    })
}

/// Returns when a holder has given up the build of one of the table's indexes.
async fn lack_of_room(node: &NodeShared, table: &ResolvedTable) -> Option<String> {
    loop {
        runtime::sleep(runtime::ms(ROOM_POLL_MS)).await;
        let replica = node.replica()?;
        let known = table.current(&replica).ok()?;

        for holder in holders_of(&replica, &known)
            .iter()
            .filter(|it| known.mode_on(&it.name) == Some(CopyMode::DiscOnly))
        {
            let report = CopyReport::ask(&replica, holder, table.id).await;
            if let Some(free_bytes) = report.ok().and_then(|report| report.copy?.index_awaits_bytes) {
                return Some(no_room_text(&known.def.name, &holder.name, free_bytes));
            }
        }
    }
}

pub(crate) fn list(node: &NodeShared, table: &TableName) -> AdminResult {
    let view = replica(node)?.store.view();
    let known = view.schema().table(table.as_str()).ok_or_else(|| no_table(table))?;
    let no_copy =
        || AdminError::refused(format!("this node holds no copy of table {table}; ask another node"));
    let copy = view.table(known.id).ok_or_else(no_copy)?;
    let indexes = IndexInfo::all(copy).into_iter().zip(copy.indexes());
    Ok(AdminReply::Indexes(indexes.map(|(info, index)| summary(info, index)).collect()))
}

/// Where a ready index is, unless it is in memory and stays there.
fn place(index: &IndexView) -> Option<String> {
    let place = if index.is_stored() { "on disk" } else { "in memory" };
    match index.rebuild_progress() {
        Some((records, records_total)) => {
            Some(format!("{place}, being rebuilt: {}", progress_text(index, records, records_total)))
        }
        None => index.is_stored().then(|| format!("{place}, {}", size_text(index.stored_bytes()))),
    }
}

fn progress_text(index: &IndexView, records: u64, records_total: u64) -> String {
    match index.awaited_free_bytes() {
        Some(free_bytes) => awaiting_space_text(free_bytes),
        None => format!("{records} of {records_total} records"),
    }
}

fn summary(info: IndexInfo, index: &IndexView) -> IndexSummary {
    let (state, detail) = match info.state {
        IndexState::Ready => ("ready", place(index)),
        IndexState::Unavailable { why } => ("unavailable", Some(why.to_string())),
        IndexState::Building { records, records_total } => {
            ("building", Some(progress_text(index, records, records_total)))
        }
        _ => ("building", None),
    };
    let IndexInfo { def, active, entries, bytes, .. } = info;
    IndexSummary { def, active, state: state.to_owned(), detail, entries, bytes }
}
