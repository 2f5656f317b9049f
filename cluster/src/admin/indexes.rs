//! Secondary indexes by administrative request.

use std::sync::Arc;

use tabularaft_schema::{IndexDef, TableName};
use tabularaft_store::IndexState;

use super::AdminError;
use super::client::{AdminClient, Written};
use super::document::IndexSummary;
use super::protocol::{
    AdminReply, AdminRequest, AdminResult, OperationStatus, Outcome, ScanPlan, ScanRequest,
};
use super::response::{no_table, replica, start_operation};
use crate::data::indexes::{self, IndexInfo};
use crate::node::shared::NodeShared;

pub(super) fn add(node: &Arc<NodeShared>, table: TableName, index: IndexDef) -> AdminResult {
    start_operation(node, "building the index", |node, reporter| async move {
        let on_progress = |progress| reporter.working("copying", &table, progress);
        indexes::add(&node, &table, index, &on_progress).await?;
        Ok(Outcome::Done)
    })
}

pub(super) fn list(node: &NodeShared, table: &TableName) -> AdminResult {
    let view = replica(node)?.store.view();
    let known = view.schema().table(table.as_str()).ok_or_else(|| no_table(table))?;
    let no_copy =
        || AdminError::refused(format!("this node holds no copy of table {table}; ask another node"));
    let copy = view.table(known.id).ok_or_else(no_copy)?;
    Ok(AdminReply::Indexes(IndexInfo::all(copy).into_iter().map(summary).collect()))
}

fn summary(info: IndexInfo) -> IndexSummary {
    let (state, detail) = match info.state {
        IndexState::Ready => ("ready", None),
        IndexState::Unavailable { why } => ("unavailable", Some(why.to_string())),
        IndexState::Building { records, records_total } => {
            ("building", Some(format!("{records} of {records_total} records")))
        }
        _ => ("building", None),
    };
    let IndexInfo { def, active, entries, bytes, .. } = info;
    IndexSummary { def, active, state: state.to_owned(), detail, entries, bytes }
}

/// Secondary indexes. Errors are the same as for all requests.
impl AdminClient {
    /// Adds an index to a table in use; ends when every live node has built it.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped after the request has reached the node, the node completes the operation.
    pub async fn add_index(
        &self,
        table: &TableName,
        index: IndexDef,
        progress: impl FnMut(&OperationStatus),
    ) -> Result<(), AdminError> {
        self.operate(&AdminRequest::IndexAdd { table: table.clone(), index }, progress).await.map(drop)
    }

    /// Drops an index.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped the node may carry the request out all the same.
    pub async fn drop_index(&self, table: &TableName, index: &str) -> Result<Written, AdminError> {
        self.write(&AdminRequest::IndexDrop { table: table.clone(), index: index.to_owned() }).await
    }

    /// The indexes of a table on the node.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn indexes(&self, table: &TableName) -> Result<Vec<IndexSummary>, AdminError> {
        match self.ask(&AdminRequest::IndexList { table: table.clone() }).await? {
            AdminReply::Indexes(indexes) => Ok(indexes),
            other => Err(self.unexpected(&other)),
        }
    }

    /// How a scan finds its records.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn explain(&self, scan: &ScanRequest) -> Result<ScanPlan, AdminError> {
        match self.ask(&AdminRequest::Explain(scan.clone())).await? {
            AdminReply::Plan(plan) => Ok(plan),
            other => Err(self.unexpected(&other)),
        }
    }
}
