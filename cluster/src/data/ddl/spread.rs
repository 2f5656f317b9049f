//! Waits until the other members have applied a change that they look up without asking the leader.

use std::time::Duration;

use futures::future::BoxFuture;
use tabularaft_engine::base::concurrent::join_all;
use tabularaft_engine::base::runtime;
use tabularaft_engine::replica::Replica;
use tabularaft_engine::rpc::message::{Answer, Call};
use tabularaft_store::LogIndex;

use crate::node::shared::NodeShared;

/// A member that hangs, or is far behind, delays the caller by this much.
pub(crate) const SPREAD_TIMEOUT: Duration = Duration::from_secs(2);
const POLL_MS: u64 = 10;

/// Returns when each member that answers has applied the log up to `index`, or after [`SPREAD_TIMEOUT`].
pub(crate) fn await_members(node: &NodeShared, index: LogIndex) -> BoxFuture<'_, ()> {
    Box::pin(async move {
        let Some(replica) = node.replica() else { return };
        let mut others = replica.peers.members();
        others.retain(|member| member.id != replica.node());

        let applied = others.iter().map(|member| await_member(&replica, &member.address, index));
        runtime::within(node.config.patience(SPREAD_TIMEOUT), join_all(applied)).await;
    })
}

pub(crate) async fn await_member(replica: &Replica, address: &str, index: LogIndex) {
    while let Ok(Answer::Describe(member)) = replica.peers.call(address, &Call::Describe).await
        && member.applied < index
    {
        runtime::sleep(runtime::ms(POLL_MS)).await;
    }
}
