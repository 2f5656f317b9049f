//! A sole voter that finds another leader runs on old files, and may have acknowledged writes on those files.
//!
//! After a crash of its machine, such a node finds the leader before Raft starts, and so before any comparison. The usual
//! rejoin after a crash would discard those writes.

use std::sync::Arc;

use tabularaft_engine::base::simulation::{self, Mutation};
use tabularaft_engine::replica::Replica;
use tabularaft_engine::rpc::message::{Answer, Call};
use tabularaft_engine::transport::Lane;
use tabularaft_store::feature_level::FORMER_STARTS;

use super::summary::HistorySummary;
use super::verdict::{Deciding, HistoryVerdict};
use super::yielding::OtherSide;
use crate::node::shared::NodeShared;

/// Stops a sole voter for its old files. Returns whether this node stops, or `None` if the leader does not answer.
pub(crate) async fn stops_for_leader(
    node: &Arc<NodeShared>,
    replica: &Arc<Replica>,
    leader: &str,
) -> Option<bool> {
    if !replica.began_as_sole_voter() || simulation::has(Mutation::HistoriesUncompared) {
        return Some(false);
    }

    let connection = replica.peers.connect(leader, Lane::Calls, None).await.ok()?;
    if connection.peer_level() < FORMER_STARTS.into() {
        return Some(false);
    }
    let Answer::Json(json) = replica.peers.call(leader, &Call::History).await.ok()? else { return None };
    let theirs: HistorySummary = serde_json::from_str(&json).ok()?;

    let own = HistorySummary::of(replica);
    let verdict = Deciding::of(replica).verdict(&own, &theirs);
    if own.cluster_id != theirs.cluster_id || verdict == HistoryVerdict::Continue {
        return Some(false);
    }

    let name = connection.peer().name.clone()?;
    let other = OtherSide { name, address: leader.to_owned(), history: theirs };
    other.yield_later(Arc::clone(node), Arc::downgrade(replica), verdict == HistoryVerdict::StopAndRejoin);
    Some(true)
}
