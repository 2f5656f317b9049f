//! A sole voter that finds another leader runs on old files, and may have acknowledged writes on those files.
//!
//! After a crash of its machine, such a node finds the leader before Raft starts, and so before any comparison. The usual
//! rejoin after a crash would discard those writes.

use std::sync::Arc;

use tabularaft_engine::base::simulation::{self, Mutation};
use tabularaft_engine::replica::Replica;

use super::summary::HistorySummary;
use super::verdict::{Deciding, HistoryVerdict};
use super::yielding::{HistoryAnswer, OtherSide};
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

    let answer = OtherSide::ask(&replica.peers, leader, None).await?;
    let HistoryAnswer::Told(other) = answer else { return Some(false) };

    let own = HistorySummary::of(replica);
    let verdict = Deciding::of(replica).verdict(&own, &other.history);
    if own.cluster_id != other.history.cluster_id || verdict == HistoryVerdict::Continue {
        return Some(false);
    }

    other.yield_later(Arc::clone(node), Arc::downgrade(replica), verdict == HistoryVerdict::StopAndRejoin);
    Some(true)
}
