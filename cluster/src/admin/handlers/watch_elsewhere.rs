//! The history of a node begins again after a crash, and that of a table with its copy. For a watch that resumes from before
//! that, the node asks other members until the watch has reached its own history.

use tabularaft_engine::base::budget::{Part, Share};
use tabularaft_engine::raft::voters_of;
use tabularaft_engine::rpc::message::{Answer, Call};
use tabularaft_schema::__private::Integers;

use super::response::{replica, room};
use super::watch::{Form, NoPage, bytes_of, empty, own_page};
use crate::admin::protocol::error::AdminError;
use crate::admin::protocol::{AdminReply, AdminRequest, WatchPage, WatchRequest, WatchedKind};
use crate::node::shared::NodeShared;

/// The changes have happened already, so the member only has to reach them.
const WAIT_MS: u32 = 100;
const ANSWER_MS: u64 = 2_000;

/// The next page of a watch.
pub(crate) async fn page(
    node: &NodeShared,
    request: &WatchRequest,
    form: Form,
    share: &mut Share,
) -> Result<WatchPage, AdminError> {
    let (refusal, cursor) = match (own_page(node, request, form, share).await, request.after) {
        (Err(NoPage::Compacted(refusal)), Some(cursor)) => (refusal, cursor),
        (own, _) => return Ok(own?),
    };
    let replica = replica(node)?;
    // Voters hold every table.
    let voters = voters_of(&replica.store.view());
    let is_asked = |id| {
        id != replica.node() && voters.contains_key(&id) && !node.membership.reachability.is_unreachable(id)
    };
    let request = AdminRequest::Watch(WatchRequest { wait_ms: WAIT_MS, ..request.clone() }).encode();
    let call = Call::Watch { request, integers: form.integers };
    for member in replica.peers.members().into_iter().filter(|member| is_asked(member.id)) {
        room(node, share, 2 * Form::LARGE.bytes).await?;
        if let Ok(Answer::Admin(reply)) = replica.peers.call_within(&member, &call, ANSWER_MS).await
            && let Ok(AdminReply::Watched(page)) = AdminReply::decode(&reply)
            && !page
                .changes
                .iter()
                .any(|change| matches!(change.kind, WatchedKind::CopyLoaded | WatchedKind::CopyGivenUp))
        {
            return Ok(if share.try_resize(bytes_of(&page)) { page } else { empty(cursor) });
        }
    }
    Err(refusal)
}

/// The side of the member that is asked. It asks no further.
pub(crate) async fn answer(node: &NodeShared, request: &[u8], integers: Integers) -> Answer {
    let Ok(AdminRequest::Watch(request)) = AdminRequest::decode(request) else {
        return Answer::Failed("the request is not a watch".to_owned());
    };
    let mut share = node.transport.budget.share(Part::Changes);
    let page = own_page(node, &request, Form { integers, ..Form::LARGE }, &mut share).await;
    Answer::Admin(AdminReply::encode(&page.map(AdminReply::Watched).map_err(AdminError::from)))
}
