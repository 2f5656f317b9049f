//! Secondary indexes by administrative request.

use std::sync::Arc;

use tabularaft_engine::base::text::size_text;
use tabularaft_schema::{IndexDef, TableName};
use tabularaft_store::{IndexState, IndexView};

use super::response::{no_table, replica, start_operation};
use crate::admin::AdminError;
use crate::admin::protocol::document::IndexSummary;
use crate::admin::protocol::{AdminReply, AdminResult, Outcome};
use crate::data::indexes::{self, IndexInfo};
use crate::node::health::indexes::awaiting_space_text;
use crate::node::shared::NodeShared;

pub(crate) fn add(node: &Arc<NodeShared>, table: TableName, index: IndexDef) -> AdminResult {
    start_operation(node, "building the index", |node, reporter| async move {
        let on_progress = |progress| reporter.working("copying", &table, progress);
        indexes::add(&node, &table, index, &on_progress).await?;
        Ok(Outcome::Done)
    })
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
