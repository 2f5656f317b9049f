//! A node outside the quorum that has applied entries which the quorum lost: see `raft/divergence.rs`. Its tables
//! are invalid: it copies them again under a new id, and until then it takes no entries and gives no copies.

use std::sync::Weak;

use tabularaft_engine::base::runtime;
use tabularaft_engine::replica::Replica;

use super::rejoin_attempt::rejoin_later;
use crate::node::shared::NodeShared;

/// Pause between two attempts to rejoin.
const AGAIN_MS: u64 = 300;

pub(crate) async fn watch(node: Weak<NodeShared>, replica: Weak<Replica>) {
    let Some(mut contradicted) =
        replica.upgrade().map(|replica| replica.findings.contradicted_by.subscribe())
    else {
        return;
    };
    let Some(leader) = contradicted.wait_for(Option::is_some).await.ok().and_then(|leader| *leader) else {
        return;
    };
    if let Some(replica) = replica.upgrade() {
        tracing::error!(
            applied = replica.store.view().applied_index().0,
            "this node has applied entries that all voters lost in a power failure: it copies its tables again"
        );
    }
    loop {
        let (Some(node), Some(replica)) = (node.upgrade(), replica.upgrade()) else { return };
        let address = replica.peers.address_of(leader);
        let address = address.or_else(|| replica.raft().and_then(|raft| raft.address_of(leader)));
        drop(replica);
        if let Some(address) = address {
            // The rejoin stops this replica, and this task with it. It may be rejected, so it is tried again.
            rejoin_later(&node, address);
        }
        drop(node);
        runtime::sleep(runtime::ms(AGAIN_MS)).await;
    }
}
