//! What the stored data of a starting node says about its place in its cluster.

use crate::engine::config::node::NodeConfig;
use crate::engine::error::StartError;
use crate::engine::replica::Replica;
use crate::node::shared::NodeShared;

/// Refuses `voter = false` for a voter: the setting applies when a node joins, and does not take a vote that it
/// has. The only voter of a cluster is accepted: it is a node that has left another cluster, and serves alone.
pub(super) fn refuse_voter_that_must_not_vote(
    config: &NodeConfig,
    replica: &Replica,
) -> Result<(), StartError> {
    // What is committed may not be applied yet, so the newest voters in the log count.
    let newest =
        replica.crash_state.remembered.get().map(|known| known.newest.as_slice()).unwrap_or_default();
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

pub(super) fn is_alone(inner: &NodeShared) -> bool {
    let Some(replica) = inner.replica() else { return false };
    // What is committed may not be applied yet, so the log counts as well.
    let group = replica.raft().map_or(0, |raft| {
        let group = raft.membership();
        group.voters.len() + group.learners.len()
    });
    group.max(replica.store.view().system().members.len()) <= 1
}
