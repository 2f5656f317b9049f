//! Which role each request needs, and the audit event of each administrative change.

use std::net::SocketAddr;
use std::sync::Arc;

use bytes::Bytes;
use tabularaft_schema::Record as _;

use super::caller::{Caller, TokenRole};
use super::tokens::{TokenRecord, authorize};
use crate::admin::handlers::records;
use crate::admin::handlers::server::answer;
use crate::admin::protocol::error::AdminError;
use crate::admin::protocol::{
    AdminReply, AdminRequest, AdminResult, ControlRequest, CoordinationRequest, LayoutRequest, TableRef,
    TokenRequest, WatchScope,
};
use crate::base::text::joined;
use crate::node::shared::NodeShared;

/// What a request does.
enum Action<'a> {
    Reads(Option<&'a TableRef>),
    /// Writes of records are the application's traffic, and have no audit event.
    Writes,
    /// Only for administrators, but it changes nothing.
    Inspects,
    /// With the text of its audit event.
    Changes(String),
}

/// Serves one encoded request that has come through the node's own port.
pub(crate) async fn serve(node: &Arc<NodeShared>, from: SocketAddr, request: &[u8]) -> Bytes {
    let who = if node.transport.secret.is_none() { "anonymous" } else { "cluster secret" };
    let caller = Caller { who: who.to_owned(), from: from.to_string(), role: TokenRole::Admin, token: None };
    AdminReply::encode(&async { answer_caller(node, &caller, AdminRequest::decode(request)?).await }.await)
}

/// Answers a request if the caller may send it. A change has an audit event, also if it fails; an operation has a second
/// one if it fails later.
pub(crate) async fn answer_caller(
    node: &Arc<NodeShared>,
    caller: &Caller,
    request: AdminRequest,
) -> AdminResult {
    let (needed, change) = match action(&request) {
        Action::Reads(table) => (role_to_read(node, table), None),
        Action::Writes => (TokenRole::Write, None),
        Action::Inspects => (TokenRole::Admin, None),
        Action::Changes(what) => (TokenRole::Admin, Some(what)),
    };
    // Callers without the right must not displace the events of those with it.
    authorize(node, caller, needed).await?;
    if caller.token.is_some() && matches!(request, AdminRequest::Join { .. } | AdminRequest::Leave) {
        return Err(AdminError::refused(
            "a node that joins or leaves loses its tokens; send this to its own port, with the cluster's secret",
        ));
    }
    let is_resumed = matches!(&request, AdminRequest::Scan(scan) | AdminRequest::Layouts(LayoutRequest::Scan(scan, _)) if scan.after.is_some());
    let answer = answer(node, request).await;
    if let Ok(AdminReply::Page(page)) = &answer
        && caller.role < TokenRole::Admin
        && !is_resumed
    {
        records::leave_room_for_administrators(node, page)?;
    }
    if let Some(what) = change {
        let (journal, caller) = (Arc::clone(&node.lifecycle.journal), caller.clone());
        let audit = move |error: Option<&AdminError>| {
            journal.audit(&caller.who, &caller.from, &what, error.map(|error| error.message.as_str()));
        };
        audit(answer.as_ref().err());
        if let Ok(AdminReply::Started(operation)) = &answer {
            node.admin.operations.on_failure(*operation, Box::new(move |error| audit(Some(error))));
        }
    }
    answer
}

/// The table of the tokens is found by its id, which is what a request reads by.
pub(crate) fn role_to_read(node: &NodeShared, table: Option<&TableRef>) -> TokenRole {
    let tokens = || node.replica()?.store.view().schema().table(TokenRecord::TABLE).map(|tokens| tokens.id);
    if table.is_some_and(|table| Some(table.id) == tokens()) { TokenRole::Admin } else { TokenRole::Read }
}

/// No arm is a wildcard, so that a new request cannot be added without a role.
fn action(request: &AdminRequest) -> Action<'_> {
    use AdminRequest as Ask;
    Action::Changes(match request {
        Ask::Status
        | Ask::DetailedStatus
        | Ask::Membership
        | Ask::Reachability
        | Ask::DiscoveryStatus
        | Ask::Events
        | Ask::TableList
        | Ask::TableInfo { .. }
        | Ask::FormerShapes { .. }
        | Ask::IndexList { .. }
        | Ask::Progress { .. } => return Action::Reads(None),
        Ask::Get { table, .. } | Ask::ContentDigest { table } => return Action::Reads(Some(table)),
        Ask::Scan(scan) | Ask::Explain(scan) => return Action::Reads(Some(&scan.table)),
        Ask::Watch(watch) => match &watch.scope {
            WatchScope::Table { table, .. } => return Action::Reads(Some(table)),
            WatchScope::Members => return Action::Reads(None),
        },
        Ask::PutMany { .. } | Ask::Delete { .. } => return Action::Writes,
        Ask::Verify { .. }
        | Ask::Reports
        | Ask::BackupRead { .. }
        | Ask::BackupEnd { .. }
        | Ask::Tokens(TokenRequest::List) => {
            return Action::Inspects;
        }
        Ask::Layouts(request) => return of_layouts(request),
        Ask::Coordination(request) => return of_coordination(request),
        Ask::Control(request) => return of_control(request),
        Ask::BackupBegin { tables, .. } => format!("backup {}", joined(tables, " ")).trim_end().to_owned(),
        Ask::Tokens(TokenRequest::Create { name, role }) => format!("token create {name} --role {role}"),
        Ask::Tokens(TokenRequest::Revoke(name)) => format!("token revoke {name}"),
        Ask::Join { peer, .. } => format!("cluster join {peer}"),
        Ask::Leave => "cluster leave".to_owned(),
        Ask::Remove { name, force, .. } => {
            format!("cluster remove {name}{}", if *force { " --force" } else { "" })
        }
        Ask::MayVote { name, may_vote: true } => format!("cluster promote {name}"),
        Ask::MayVote { name, may_vote: false } => format!("cluster demote {name}"),
        Ask::TableCreate { def } | Ask::TableCreateReserved { def } => format!("table create {}", def.name),
        Ask::TableDrop { table } => format!("table drop {table}"),
        Ask::TableClear { table } => format!("table clear {table}"),
        Ask::TableRename { table, to } => format!("table rename {table} {to}"),
        Ask::TableSet { table, options } => format!("table set {table} {}", serde_json::json!(options)),
        Ask::TableCopyMode { table, mode } => format!("table set {table} --copy {mode}"),
        Ask::TableTransform { table, .. } => format!("table transform {table}"),
        Ask::CopyTable { table, to, mode, .. } => format!("copy-table {table} --to {to} --copy {mode}"),
        Ask::MoveCopy { table, from, to } => format!("move-copy {table} --from {from} --to {to}"),
        Ask::DeleteCopy { table, on } => format!("del-copy {table} --on {on}"),
        Ask::IndexAdd { table, index } => format!("index add {table} {}", index.name),
        Ask::IndexDrop { table, index } => format!("index drop {table} {index}"),
        Ask::SwapTables { swaps, .. } => {
            format!("restore {}", joined(swaps.iter().map(|swap| &swap.takes), " "))
        }
    })
}

fn of_layouts(request: &LayoutRequest) -> Action<'_> {
    Action::Changes(match request {
        LayoutRequest::Layout(_)
        | LayoutRequest::DetailedLayout(_)
        | LayoutRequest::Losses(..)
        | LayoutRequest::Versions(_) => return Action::Reads(None),
        LayoutRequest::Scan(scan, _) | LayoutRequest::Explain(scan, _) => {
            return Action::Reads(Some(&scan.table));
        }
        LayoutRequest::Put { .. } | LayoutRequest::Delete { .. } => return Action::Writes,
        LayoutRequest::Create { def, .. } => format!("table create {}", def.name),
        LayoutRequest::Transform { table, .. } => format!("table transform {table}"),
        LayoutRequest::Contract(table) => format!("table contract {table}"),
        LayoutRequest::ContractTo(table, version) => format!("table contract {table} --to-version {version}"),
    })
}

fn of_coordination(request: &CoordinationRequest) -> Action<'_> {
    use CoordinationRequest as Ask;
    Action::Changes(match request {
        Ask::Services(_)
        | Ask::Service(..)
        | Ask::Needs(_)
        | Ask::Locks(_)
        | Ask::Lock(_)
        | Ask::Singletons(_)
        | Ask::Singleton(_) => {
            return Action::Reads(None);
        }
        // It may create a table.
        Ask::PrepareWatch(_) => return Action::Writes,
        Ask::Call(call, _) => format!("services call {} {}", call.service, call.method),
        Ask::BreakLock(name, token) => format!("locks break {name} --token {token}"),
        Ask::MoveSingleton(name, Some(to)) => format!("singletons move {name} --to {to}"),
        Ask::MoveSingleton(name, None) => format!("singletons move {name} --unpin"),
        Ask::ResetJob(name) => format!("singletons reset {name}"),
    })
}

fn of_control(request: &ControlRequest) -> Action<'_> {
    Action::Changes(match request {
        ControlRequest::AwaitSafeToStop(_) => return Action::Inspects,
        ControlRequest::FormCluster => "cluster form".to_owned(),
        ControlRequest::TransferLeader(to) => {
            format!("cluster transfer-leader {}", joined(to, "")).trim_end().to_owned()
        }
        ControlRequest::PrepareShutdown => "cluster prepare-shutdown".to_owned(),
        ControlRequest::UpgradeCluster => "cluster upgrade".to_owned(),
        ControlRequest::PauseDiscovery => "discovery pause".to_owned(),
        ControlRequest::ResumeDiscovery => "discovery resume".to_owned(),
        ControlRequest::SetLabel(label) => format!("node set {}", serde_json::json!(label)),
        ControlRequest::SetAddress(address) => format!("node set-address {address}"),
        ControlRequest::Drain => "node drain".to_owned(),
        ControlRequest::Undrain => "node undrain".to_owned(),
        ControlRequest::Compact => "node compact".to_owned(),
    })
}
