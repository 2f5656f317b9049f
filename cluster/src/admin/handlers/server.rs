//! Dispatches administrative requests to the functions that answer them.

use std::sync::Arc;

use futures::future::BoxFuture;
use tabularaft_engine::base::budget::Share;
use tabularaft_engine::base::runtime;
use tabularaft_engine::rpc::member_outcome::RemoveOptions;
use tabularaft_schema::SchemaChange;

use super::table_changes::{self, changed};
use super::watch::Form;
use super::{backups, coordination, indexes, layouts, members, scans, status, verify, watch_elsewhere};
use crate::admin::auth::tokens;
use crate::admin::monitoring::reports;
use crate::admin::protocol::error::AdminError;
use crate::admin::protocol::{AdminReply, AdminRequest, AdminResult};
use crate::node::shared::NodeShared;

/// How long a request waits for a node that is restarting.
const RESTART_WAIT_MS: u64 = 3_000;

/// Answers one request. `share` becomes what the answer holds of the budget.
pub(crate) fn answer<'a>(
    node: &'a Arc<NodeShared>,
    request: AdminRequest,
    share: &'a mut Share,
) -> BoxFuture<'a, AdminResult> {
    Box::pin(async move {
        use AdminRequest as Ask;
        if !matches!(request, Ask::Progress { .. } | Ask::DiscoveryStatus) {
            await_restart(node).await;
        }
        match request {
            Ask::Status => status::cluster(node).await.map(|status| AdminReply::Status(Box::new(status))),
            Ask::Join { peer, on_local_data } => members::join(node, peer, on_local_data),
            Ask::Leave => members::leave(node),
            Ask::Remove { name, live, force } => members::remove(node, name, RemoveOptions { live, force }),
            Ask::MayVote { name, may_vote } => members::let_vote(node, name, may_vote),
            Ask::Membership => members::list(node),
            Ask::Reachability => members::reachability(node),
            Ask::DiscoveryStatus => {
                Ok(AdminReply::DiscoveryStatus(node.membership.formation.status.borrow().clone()))
            }
            Ask::Control(request) => members::control(node, request),
            Ask::Coordination(request) => coordination::answer(node, request).await,
            Ask::Layouts(request) => layouts::answer(node, request, share).await,
            Ask::Restore(request) => super::restores::answer(node, request).await,
            Ask::Tokens(request) => tokens::answer(node, request).await,
            Ask::Events => as_json(&reports::events(node).await),
            Ask::Reports => as_json(&reports::of_all(node).await),
            Ask::TableList => status::tables(node).map(AdminReply::Tables),
            Ask::TableInfo { table } => status::table(node, &table).await.map(AdminReply::Table),
            Ask::TableCreate { def } => table_changes::create(node, def).await,
            Ask::TableDrop { table } => table_changes::drop_table(node, &table).await,
            Ask::TableClear { table } => table_changes::clear(node, &table).await,
            Ask::TableRename { table, to } => {
                table_changes::check_renaming(node, [&table, &to])?;
                changed(node, SchemaChange::RenameTable { from: table, to }).await
            }
            Ask::TableCopyMode { table, mode } => table_changes::set_copy_mode(node, table, mode),
            Ask::FormerShapes { table } => table_changes::former_shapes(node, &table),
            Ask::PlanCopy(order) => table_changes::plan_copy(node, &order).await,
            Ask::MakeCopy(order) => table_changes::make_copy(node, order),
            Ask::DeleteCopy { table, on } => table_changes::delete_copy(node, table, on),
            Ask::IndexAdd { table, index } => indexes::add(node, table, index),
            Ask::IndexDrop { table, index } => changed(node, SchemaChange::DropIndex { table, index }).await,
            Ask::IndexList { table } => indexes::list(node, &table),
            Ask::Get { table, key, read } => scans::get(node, &table, &key, read, share).await,
            Ask::Watch(request) => {
                watch_elsewhere::page(node, &request, Form::LARGE, share).await.map(AdminReply::Watched)
            }
            Ask::Verify { content } => verify::start(node, content),
            Ask::Progress { operation } => node.admin.operations.status(operation).map(AdminReply::Progress),
            Ask::BackupBegin { tables, read } => backups::begin(node, tables, read).await,
            Ask::BackupRead { backup, part } => backups::read(node, backup, part).await,
            Ask::BackupEnd { backup } => backups::end(node, backup),
            Ask::ContentDigest { table } => backups::content_digest(node, &table).await,
        }
    })
}

pub(crate) async fn await_restart(node: &NodeShared) {
    let deadline = runtime::now() + runtime::ms(RESTART_WAIT_MS);
    while node.replica().is_none() && !node.is_unformed() && !node.is_stopping() && runtime::now() < deadline
    {
        runtime::sleep(runtime::ms(10)).await;
    }
}

fn as_json(document: &impl serde::Serialize) -> AdminResult {
    serde_json::to_string(document).map(AdminReply::Json).map_err(AdminError::internal)
}
