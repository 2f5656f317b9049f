//! The way of each request of a client: its rights, its share of the budget, its answer and its audit event.

use std::net::SocketAddr;
use std::sync::Arc;

use bytes::Bytes;
use tokio::sync::watch;

use super::audit::{Action, action};
use super::caller::Caller;
use super::tokens::{self, role_to_read};
use crate::admin::handlers::response::{no_table, replica, room};
use crate::admin::handlers::scans;
use crate::admin::handlers::server::answer;
use crate::admin::protocol::error::{AdminError, AdminErrorKind};
use crate::admin::protocol::token_role::TokenRole;
use crate::admin::protocol::{
    AdminReply, AdminRequest, AdminResult, CoordinationRequest, LISTING_ITEMS_MAX, LayoutRequest, TableRef,
};
use crate::base::budget::{Part, Share};
use crate::node::health;
use crate::node::journal::JOURNAL_EVENTS_MAX;
use crate::node::shared::NodeShared;

/// What one copy of a table takes in the status, or one item in a list, until it is sent.
const ITEM_BYTES: usize = 1 << 10;

/// Serves one encoded request that has come through the node's own port. The share is for the answer.
pub(crate) async fn serve(node: &Arc<NodeShared>, from: SocketAddr, bytes: Bytes) -> (Bytes, Share) {
    let who = if node.transport.secret.is_none() { "anonymous" } else { "cluster secret" };
    let caller = Caller::without_token(who, from.to_string(), TokenRole::Admin);
    let request = AdminRequest::decode(&bytes);
    drop(bytes);
    let mut share = node.transport.budget.share(Part::Documents);
    let answer = async { answer_caller(node, &caller, request?, &mut share).await }.await;
    (AdminReply::encode(&answer), share)
}

/// Answers a request if the caller may send it. A change has an audit event, also if it fails; an operation has a second
/// one if it fails later.
pub(crate) async fn answer_caller(
    node: &Arc<NodeShared>,
    caller: &Caller,
    request: AdminRequest,
    share: &mut Share,
) -> AdminResult {
    let action = action(&request);
    // Callers without the right must not displace the events of those with it.
    check_rights(node, caller, &action, &request)?;
    let _accepted = match action {
        Action::Writes(_) => Some(accept_write(node, caller).await?),
        Action::Inspects | Action::Changes(_) => tokens::confirm(node, caller).await.map(|()| None)?,
        Action::Reads(_) | Action::Describes(_) | Action::ListsTables => None,
    };
    room(node, share, document_items(node, &request) * ITEM_BYTES).await?;
    let mut answer = answer(node, request.clone(), share).await;
    match &mut answer {
        Ok(AdminReply::Page(page)) if caller.role < TokenRole::Admin && !resumes_scan(&request) => {
            scans::leave_room_for_administrators(node, page)?;
        }
        Ok(AdminReply::Tables(tables)) => tables.retain(|table| caller.covers(Some(&table.name))),
        Ok(AdminReply::Watched(page)) => tokens::check_watched(node, caller, page)?,
        _ => {}
    }
    if let Action::Changes(what) = action {
        let journal = Arc::clone(&node.lifecycle.journal);
        let caller = caller.clone();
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

fn resumes_scan(request: &AdminRequest) -> bool {
    match request {
        AdminRequest::Scan(scan) | AdminRequest::Layouts(LayoutRequest::Scan(scan, _)) => {
            scan.after.is_some()
        }
        _ => false,
    }
}

fn check_rights(
    node: &NodeShared,
    caller: &Caller,
    action: &Action<'_>,
    request: &AdminRequest,
) -> Result<(), AdminError> {
    // A request reads and writes by the id, so the name that it carries proves nothing.
    let name_of = |table: &TableRef| {
        let view = node.replica().map(|replica| replica.store.view());
        match view.as_ref().and_then(|view| view.schema().table_by_id(table.id)) {
            Some(found) => Ok(Some(found.def.name.clone())),
            None if caller.covers(None) => Ok(None),
            None => replica(node).and(Err(no_table(&table.name))),
        }
    };
    let (needed, table) = match action {
        Action::Reads(table) => {
            let name = table.map_or(Ok(None), name_of)?;
            (name.as_ref().map_or(TokenRole::Read, role_to_read), name)
        }
        Action::Describes(table) => (TokenRole::Read, Some((*table).clone())),
        Action::ListsTables => (TokenRole::Read, caller.scope.tables.first().cloned()),
        Action::Writes(table) => (TokenRole::Write, table.map_or(Ok(None), name_of)?),
        Action::Inspects | Action::Changes(_) => (TokenRole::Admin, None),
    };
    let what = if let Action::Changes(what) = action { what } else { request.name() };
    caller.require(node, needed, table.as_ref(), what)?;
    match request {
        AdminRequest::Join { .. } | AdminRequest::Leave if caller.token.is_some() => {
            Err(AdminError::refused(
                "a node that joins or leaves loses its tokens; send this to its own port, with the cluster's secret",
            ))
        }
        AdminRequest::Tokens(request) if tokens::would_outlast(request, caller) => Err(AdminError::new(
            AdminErrorKind::Forbidden,
            "a token with an end cannot make one that lasts longer; give an earlier --expires",
        )),
        _ => Ok(()),
    }
}

/// Confirms the token of a write. A stopping node waits until the result is dropped.
pub(crate) async fn accept_write(
    node: &NodeShared,
    caller: &Caller,
) -> Result<watch::Receiver<bool>, AdminError> {
    let stopping =
        || AdminError::not_ready("this node is stopping, and nothing was written; use another one");
    let accepted = node.admin.accept_write().ok_or_else(stopping)?;
    let unconfirmed = Unconfirmed(node);
    tokens::confirm(node, caller).await?;
    std::mem::forget(unconfirmed);
    Ok(accepted)
}

/// Counts a write that never reaches the engine for want of a quorum, also if its client gives up first.
struct Unconfirmed<'n>(&'n NodeShared);

impl Drop for Unconfirmed<'_> {
    fn drop(&mut self) {
        self.0.transport.counters.writes_without_quorum.add(health::of(self.0).quorum.is_some().into());
    }
}

/// About how many items the answer is made of, if it is a list whose size is not known before it is there.
fn document_items(node: &NodeShared, request: &AdminRequest) -> usize {
    use CoordinationRequest::{Locks, Needs, Services, Singletons};
    let Ok(view) = node.newest_view() else { return 0 };
    let members = view.system().members.len();
    match request {
        AdminRequest::Status
        | AdminRequest::DetailedStatus
        | AdminRequest::TableList
        | AdminRequest::TableInfo { .. } => members * view.schema().tables().count(),
        AdminRequest::Events | AdminRequest::Reports => members * JOURNAL_EVENTS_MAX,
        AdminRequest::Coordination(Services(names) | Needs(names) | Locks(names) | Singletons(names)) => {
            names.limit.min(LISTING_ITEMS_MAX) as usize
        }
        _ => 0,
    }
}
