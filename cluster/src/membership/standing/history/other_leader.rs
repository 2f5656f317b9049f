//! A sole voter that finds another leader runs on old files, and may have acknowledged writes on those files.
//!
//! Such a node may begin a rejoin before any comparison: after a crash of its machine, or because the peers know the node
//! under a later id. So the node compares first. If the peer proves no other history, the rejoin keeps the node's files.
//! After a crash, the node also compares before it elects itself, with each peer that has shown a longer log.

use std::sync::Arc;

use tabularaft_engine::base::simulation::{self, Mutation};
use tabularaft_engine::replica::Replica;

use super::other_side::OtherSide;
use super::summary::HistorySummary;
use super::verdict::{Deciding, HistoryVerdict};
use crate::node::shared::NodeShared;

/// The node's replica, if the replica began as the only voter and still is the only voter.
pub(crate) fn sole_voter(node: &NodeShared) -> Option<Arc<Replica>> {
    let replica = node.replica().filter(|_| !simulation::has(Mutation::HistoriesUncompared))?;

    (replica.is_sole_voter() && replica.began_as_sole_voter()).then_some(replica)
}

/// Stops a sole voter for its old files. False if this node stops, or if the peer does not answer.
pub(crate) async fn allows_rejoin(node: &Arc<NodeShared>, peer: &str) -> bool {
    compare(node, peer, |_, _| true).await
}

/// The same before a sole voter elects itself beside a peer with a longer log.
///
/// The longer log alone proves nothing. A leader sends its entries before its own disk has them, so a power loss may take
/// even the peer's promotion from a sole voter's log.
pub(crate) async fn allows_election(node: &Arc<NodeShared>, peer: &str) -> bool {
    compare(node, peer, HistorySummary::has_synced_entry_beyond).await
}

async fn compare(node: &Arc<NodeShared>, peer: &str, differs: fn(&HistorySummary, &Replica) -> bool) -> bool {
    // The replica may end while the peer is asked.
    let Some(asking) = sole_voter(node).map(|replica| Arc::downgrade(&replica)) else { return true };
    let answer = OtherSide::ask_without_id(node, peer).await;
    let Some((other, replica)) = answer.zip(asking.upgrade()) else { return false };

    let own = HistorySummary::of(&replica);
    let verdict = Deciding::of(&replica).verdict(&own, &other.history);
    let is_same_cluster = own.cluster_id == other.history.cluster_id;
    if !is_same_cluster || !differs(&other.history, &replica) || verdict == HistoryVerdict::Continue {
        return true;
    }

    other.yield_later(Arc::clone(node), asking, verdict);
    false
}
