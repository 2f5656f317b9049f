//! What the stored data of a starting node says about its place in its cluster.

use tabularaft_engine::config::node::NodeConfig;
use tabularaft_engine::error::StartError;
use tabularaft_engine::replica::Replica;

use crate::membership::changes::join_peer::JoinPeer;
use crate::membership::rules::starting::StoredRole;
use crate::node::shared::NodeShared;

/// Refuses `voter = false` for a voter: the setting applies when a node joins, and does not take a vote that it
/// has. The only voter of a cluster is accepted: it is a node that has left another cluster, and serves alone.
pub(super) fn refuse_voter_that_must_not_vote(
    config: &NodeConfig,
    replica: &Replica,
) -> Result<(), StartError> {
    // What is committed may not be applied yet, so the newest voters in the log count.
    let newest = replica.stored_voters.get().map(|known| known.newest.as_slice()).unwrap_or_default();
    let is_one_of_several = newest.iter().any(|set| set.len() > 1 && set.contains_key(&replica.node()));
    if config.voter || !is_one_of_several {
        return Ok(());
    }
    Err(StartError::Configuration(format!(
        "voter = false, but {0} is a voter of its cluster; start it with voter = true and without hold-only, \
         and make it a learner with `store-admin cluster demote {0}`",
        replica.name
    )))
}

pub(super) fn of(replica: &Replica) -> StoredRole {
    let view = replica.store.view();
    let system = view.system();
    // What is committed may not be applied yet, so the log counts as well.
    let has_learners = replica.raft().is_some_and(|raft| !raft.membership().learners.is_empty());
    let has_other_voters =
        replica.electorate().sets.iter().flatten().any(|(voter, _)| *voter != replica.node());

    if replica.removal().is_some() {
        StoredRole::Removed
    } else if system.members.len() > 1 || has_learners || has_other_voters {
        StoredRole::WithOtherMembers
    } else if !system.recoveries.is_empty() {
        StoredRole::Recovered
    } else if system.removed.is_empty() {
        StoredRole::AlwaysAlone
    } else {
        StoredRole::LastMember
    }
}

/// Whether the peer answers under a name that this node's cluster has certainly never had.
pub(super) async fn is_stranger(node: &NodeShared, peer: &str) -> bool {
    let Ok(Some(name)) = JoinPeer::of(peer).answering_name(node).await else { return false };
    let Ok(view) = node.newest_view() else { return false };
    let system = view.system();

    // Ids begin at 1, and only the members that were removed last are kept by name.
    let knows_all_names = (system.members.len() + system.removed.len()) as u64 + 1 == system.next_node_id;
    knows_all_names && name != node.name && system.removed.values().all(|removed| removed.name != name)
}
