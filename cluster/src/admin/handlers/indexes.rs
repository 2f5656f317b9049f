//! Secondary indexes by administrative request.

use std::sync::Arc;

use tabularaft_schema::{IndexDef, TableName};
use tabularaft_store::{IndexState, IndexView};

use super::response::{no_table, replica, start_operation};
use crate::admin::AdminError;
use crate::admin::protocol::document::IndexSummary;
use crate::admin::protocol::{AdminReply, AdminResult, Outcome};
use crate::data::indexes::{self, IndexInfo};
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
            Some(format!("{place}, being rebuilt: {records} of {records_total} records"))
        }
        None => index.is_stored().then(|| format!("{place}, {}", size_text(index.stored_bytes()))),
    }
}

/// A size in the largest binary unit that it reaches: `45 B`, `1.5 MiB`.
fn size_text(bytes: u64) -> String {
    let units = [(1_u64 << 30, "GiB"), (1 << 20, "MiB"), (1 << 10, "KiB")];
    match units.into_iter().find(|(unit_bytes, _)| bytes >= *unit_bytes) {
        Some((unit_bytes, unit)) => format!("{:.1} {unit}", bytes as f64 / unit_bytes as f64),
        None => format!("{bytes} B"),
    }
}

fn summary(info: IndexInfo, index: &IndexView) -> IndexSummary {
    let (state, detail) = match info.state {
        IndexState::Ready => ("ready", place(index)),
        IndexState::Unavailable { why } => ("unavailable", Some(why.to_string())),
        IndexState::Building { records, records_total } => {
            ("building", Some(format!("{records} of {records_total} records")))
        }
        _ => ("building", None),
    };
    let IndexInfo { def, active, entries, bytes, .. } = info;
    IndexSummary { def, active, state: state.to_owned(), detail, entries, bytes }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_size_has_the_largest_unit_that_it_reaches() {
        let texts = [0, 1023, 1024, 443_744, 3 << 19, 5 << 30].map(size_text);
        assert_eq!(texts, ["0 B", "1023 B", "1.0 KiB", "433.3 KiB", "1.5 MiB", "5.0 GiB"]);
    }
}
