//! Waits until the other members have applied a change that they look up without asking the leader.

use std::time::Duration;

use futures::future::BoxFuture;
use tabularaft_engine::base::concurrent::join_all;
use tabularaft_engine::base::runtime;
use tabularaft_engine::replica::Replica;
use tabularaft_engine::rpc::client::KnownMember;
use tabularaft_engine::rpc::message::{Answer, Call};
use tabularaft_store::LogIndex;

use crate::node::shared::NodeShared;

/// A member that hangs, or is far behind, delays the caller by this much.
pub(crate) const SPREAD_TIMEOUT: Duration = Duration::from_secs(2);
/// A disposable member may have been killed a moment ago, before the failure detector notices that.
const DISPOSABLE_SPREAD_TIMEOUT: Duration = Duration::from_millis(200);
const POLL_MS: u64 = 10;

/// Returns when each member that answers has applied the log up to `index`, or after [`SPREAD_TIMEOUT`].
pub(crate) fn await_members(node: &NodeShared, index: LogIndex) -> BoxFuture<'_, ()> {
    Box::pin(async move {
        let Some(replica) = node.replica() else { return };
        let mut others = replica.awaited_members();
        others.retain(|member| member.id != replica.node());

        let applied = others.iter().map(|member| {
            let timeout =
                if replica.is_disposable(member.id) { DISPOSABLE_SPREAD_TIMEOUT } else { SPREAD_TIMEOUT };
            runtime::within(node.config.patience(timeout), await_member(&replica, member, index))
        });
        join_all(applied).await;
    })
}

pub(crate) async fn await_member(replica: &Replica, member: &KnownMember, index: LogIndex) {
    while let Ok(Answer::Describe(described)) = replica.peers.call(member, &Call::Describe).await
        && described.applied < index
    {
        runtime::sleep(runtime::ms(POLL_MS)).await;
    }
}
