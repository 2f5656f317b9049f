//! The way of an administrative request: what it demands of the admission, its answer, and what its caller may see of that.

use std::net::SocketAddr;
use std::sync::Arc;

use bytes::Bytes;
use tabularaft_engine::base::budget::{Part, Share};

use super::admission::{Demand, RequestKind, Target, admit};
use super::audit::{Action, action};
use super::caller::Caller;
use super::{sharded_names, tokens};
use crate::admin::handlers::scans;
use crate::admin::handlers::server::answer;
use crate::admin::protocol::error::{AdminError, AdminErrorKind};
use crate::admin::protocol::token_role::TokenRole;
use crate::admin::protocol::{
    AdminReply, AdminRequest, CoordinationRequest, LISTING_ITEMS_MAX, LayoutRequest, Page, PartialCount,
    TableRef,
};
use crate::node::journal::JOURNAL_EVENTS_MAX;
use crate::node::shared::NodeShared;

/// What one copy of a table takes in the status, or one item in a list, until it is sent.
const ITEM_BYTES: usize = 1 << 10;

/// Serves one encoded request that has come through the node's own port. The share is for the answer.
pub(crate) async fn serve(node: &Arc<NodeShared>, from: SocketAddr, bytes: Bytes) -> (Bytes, Share) {
    let caller = Caller::on_own_port(node, from.to_string());
    let request = AdminRequest::decode(&bytes);
    drop(bytes);
    match async { answer_caller(node, &caller, request?).await }.await {
        Ok((reply, share)) => (AdminReply::encode(&Ok(reply)), share),
        Err(error) => (AdminReply::encode(&Err(error)), node.transport.budget.share(Part::Documents)),
    }
}

/// Answers a request if the caller may send it. A change has an audit event, also if it fails; an operation has a second
/// one if it fails later.
pub(crate) async fn answer_caller(
    node: &Arc<NodeShared>,
    caller: &Caller,
    request: AdminRequest,
) -> Result<(AdminReply, Share), AdminError> {
    // The admission tells any other caller that its role is too low.
    if caller.role == TokenRole::Admin {
        check_token_limits(caller, &request)?;
    }
    let mut admitted = admit(node, caller, demand(node, &request)).await?;

    let holds_new_view = !resumes_scan(&request);
    let answer = match sharded_names::check(node, caller, &request) {
        Ok(()) => answer(node, request, admitted.share()).await,
        Err(sharded) => Err(sharded),
    };
    let audit = admitted.conclude(|| answer.as_ref().err().map(|error| error.kind));

    let mut reply = answer?;
    match (&mut reply, audit) {
        (AdminReply::Page(Page { next, .. }) | AdminReply::Counted(PartialCount { next, .. }), _)
            if caller.role < TokenRole::Admin && holds_new_view =>
        {
            scans::leave_room_for_administrators(node, next.as_ref())?;
        }
        (AdminReply::Tables(tables), _) => tables.retain(|table| caller.covers(Some(&table.name))),
        (AdminReply::Watched(page), _) => tokens::check_watched(node, caller, page)?,
        (AdminReply::Started(operation), Some(audit)) => {
            node.admin
                .operations
                .on_failure(*operation, Box::new(move |error| audit.record(Some(error.kind))));
        }
        _ => {}
    }
    Ok((reply, admitted.into_share()))
}

fn demand(node: &NodeShared, request: &AdminRequest) -> Demand {
    let (kind, right, audit) = match action(request) {
        Action::Reads(table) => (RequestKind::Read, (TokenRole::Read, target(table)), None),
        Action::Describes(table) => {
            (RequestKind::Read, (TokenRole::Read, Target::Table(table.clone())), None)
        }
        Action::ListsTables => (RequestKind::Read, (TokenRole::Read, Target::SomeTable), None),
        Action::Writes(table) => (RequestKind::Write, (TokenRole::Write, target(table)), None),
        Action::Inspects => (RequestKind::Administer, (TokenRole::Admin, Target::Cluster), None),
        Action::Changes(what) => (RequestKind::Administer, (TokenRole::Admin, Target::Cluster), Some(what)),
    };
    let answer_bytes = document_items(node, request) * ITEM_BYTES;
    Demand { audit, answer_bytes, ..Demand::new(request.name(), kind, vec![right], Part::Documents) }
}

fn target(table: Option<&TableRef>) -> Target {
    table.cloned().map_or(Target::Cluster, Target::TableById)
}

fn resumes_scan(request: &AdminRequest) -> bool {
    match request {
        AdminRequest::Layouts(LayoutRequest::Scan(scan, _) | LayoutRequest::Count(scan, _)) => {
            scan.after.is_some()
        }
        _ => false,
    }
}

/// Refuses what only the secret may do, and what would outlast the caller's token.
fn check_token_limits(caller: &Caller, request: &AdminRequest) -> Result<(), AdminError> {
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

/// About how many items the answer is made of, if it is a list whose size is not known before it is there.
fn document_items(node: &NodeShared, request: &AdminRequest) -> usize {
    use CoordinationRequest::{Locks, Needs, Services, Singletons};
    let Ok(view) = node.newest_view() else { return 0 };
    let members = view.system().members.len();
    match request {
        AdminRequest::Status | AdminRequest::TableList | AdminRequest::TableInfo { .. } => {
            members * view.schema().tables().count()
        }
        AdminRequest::Events | AdminRequest::Reports => members * JOURNAL_EVENTS_MAX,
        AdminRequest::Coordination(Services(names) | Needs(names) | Locks(names) | Singletons(names)) => {
            names.limit.min(LISTING_ITEMS_MAX) as usize
        }
        _ => 0,
    }
}
