//! What the answers to several requests share: finding the replica and the table, and converting errors.

use std::sync::Arc;

use futures::future::BoxFuture;
use tabularaft_engine::base::budget::Share;
use tabularaft_engine::base::runtime;
use tabularaft_engine::error::{JoinError, MembershipError, ReadError, TableError, WriteError};
use tabularaft_engine::replica::Replica;
use tabularaft_engine::write::Committed;
use tabularaft_schema::TableName;
use tabularaft_store::OpResult;

use super::operations::Reporter;
use crate::admin::AdminError;
use crate::admin::protocol::{AdminReply, Outcome, TableRef};
use crate::node::shared::NodeShared;

/// How many records a committed request touched.
pub(crate) fn written(committed: &Committed) -> AdminReply {
    let count = |result: &OpResult| match result {
        OpResult::Count(count) => *count,
        OpResult::Version(_) => 1,
        _ => 0,
    };
    AdminReply::Written { records: committed.results.iter().map(count).sum(), log_index: committed.index.0 }
}

pub(crate) fn replica(node: &NodeShared) -> Result<Arc<Replica>, AdminError> {
    node.readable_replica().ok_or_else(|| AdminError::not_ready(node.why_no_replica()))
}

/// Waits until the share has this size.
pub(crate) async fn room(node: &NodeShared, share: &mut Share, bytes: usize) -> Result<(), AdminError> {
    let busy = || {
        AdminError::not_ready(
            "the memory of this node for requests is in use; try again, or use another node",
        )
    };
    runtime::within(node.config.write_timeout(), share.wait_for(bytes)).await.ok_or_else(busy)
}

pub(crate) fn no_table(table: &TableName) -> AdminError {
    AdminError::not_found(format!("there is no table {table}; `store-admin table list` lists them"))
}

/// The table with the id of the reference, if it still exists.
pub(super) fn same_table(
    replica: &Replica,
    table: &TableRef,
) -> Result<Arc<tabularaft_schema::Table>, AdminError> {
    let view = replica.store.view();
    view.schema().table_by_id(table.id).cloned().ok_or_else(|| no_table(&table.name))
}

impl From<WriteError> for AdminError {
    fn from(error: WriteError) -> Self {
        let message = error.to_string();
        match error {
            WriteError::Unknown { .. } => AdminError::unknown(message),
            _ if error.is_retryable() => AdminError::not_ready(message),
            WriteError::NoSuchTable(_) => AdminError::not_found(message),
            WriteError::Record(_) => AdminError::invalid(message),
            _ => AdminError::refused(message),
        }
    }
}

impl From<ReadError> for AdminError {
    fn from(error: ReadError) -> Self {
        let message = error.to_string();
        match error {
            ReadError::NoSuchTable(_) => AdminError::not_found(message),
            ReadError::NoCopy(_) | ReadError::NotMember { .. } => AdminError::refused(message),
            ReadError::Unknown { .. } => AdminError::unknown(message),
            _ if error.is_retryable() => AdminError::not_ready(message),
            _ => AdminError::internal(message),
        }
    }
}

impl From<TableError> for AdminError {
    fn from(error: TableError) -> Self {
        match error {
            TableError::Write(error) => error.into(),
            other => AdminError::refused(other.to_string()),
        }
    }
}

impl From<JoinError> for AdminError {
    fn from(error: JoinError) -> Self {
        match &error {
            JoinError::NotReady(_) | JoinError::NodeDown { .. } => {
                AdminError::not_ready(with_sources(&error))
            }
            _ => AdminError::refused(with_sources(&error)),
        }
    }
}

impl From<MembershipError> for AdminError {
    fn from(error: MembershipError) -> Self {
        match &error {
            MembershipError::NoSuchMember(_) => AdminError::not_found(error.to_string()),
            MembershipError::NotDone(_) => AdminError::unknown(error.to_string()),
            _ => AdminError::refused(error.to_string()),
        }
    }
}

/// The whole chain of causes in one line, each named once.
pub(crate) fn with_sources(error: &dyn std::error::Error) -> String {
    let mut line = error.to_string();
    let mut source = error.source();
    while let Some(cause) = source {
        let cause_text = cause.to_string();
        if !line.contains(&cause_text) {
            line = format!("{line}: {cause_text}");
        }
        source = cause.source();
    }
    line
}

/// Starts an operation of the node in a task of its own, and answers with its id.
pub(super) fn start_operation<F>(
    node: &Arc<NodeShared>,
    phase: &str,
    work: impl FnOnce(Arc<NodeShared>, Reporter) -> F,
) -> Result<AdminReply, AdminError>
where
    F: Future<Output = Result<Outcome, AdminError>> + Send + 'static,
{
    let reporter = node.admin.operations.begin(phase);
    let id = reporter.id();
    let work = work(Arc::clone(node), reporter.clone());
    spawn_operation(node, reporter, Box::pin(work));
    Ok(AdminReply::Started(id))
}

fn spawn_operation(
    node: &NodeShared,
    reporter: Reporter,
    work: BoxFuture<'static, Result<Outcome, AdminError>>,
) {
    node.executor().spawn(async move { reporter.finish(work.await) });
}
