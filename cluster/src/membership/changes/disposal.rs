//! Disposable members: what their join needs, and the leader's task that removes them.

use std::sync::Arc;

use tabularaft_engine::base::concurrent::join_all;
use tabularaft_engine::error::JoinError;
use tabularaft_engine::replica::Replica;
use tabularaft_engine::replica::reconcile::{Next, Reconcile};
use tabularaft_engine::rpc::message::{Answer, Call};
use tabularaft_schema::NodeId;
use tabularaft_store::feature_level::DISPOSABLE_MEMBERS;
use tabularaft_store::{MemberStatus, SystemState};

use super::join_request::unreachable;
use super::last_copy::ask;
use crate::membership::roster::autopilot::autoclean;
use crate::membership::roster::details::Reported;
use crate::node::shared::NodeShared;

/// Refuses the join of a disposable node to a cluster that cannot store the mark. The node tries again, so that an upgrade
/// of the cluster is enough.
pub(super) async fn check_level(node: &NodeShared, peer: &str) -> Result<(), JoinError> {
    if !node.config.disposable {
        return Ok(());
    }

    let level = match ask(node, peer, &Call::Details).await.map_err(|error| unreachable(peer, error))? {
        Answer::Details { of: None, .. } => {
            return Err(JoinError::NotReady(format!("{peer} is stopping or starting")));
        }
        Answer::Details { json, .. } => {
            serde_json::from_str::<Reported>(&json).ok().and_then(|its| its.cluster_level)
        }
        _ => None,
    };
    if level >= Some(DISPOSABLE_MEMBERS) {
        return Ok(());
    }

    Err(JoinError::NotReady(format!(
        "the setting `disposable` needs feature level {DISPOSABLE_MEMBERS}, and the cluster is at a lower level: upgrade all \
         members, then run `store-admin cluster upgrade`"
    )))
}

/// While this node leads: removes each disposable member that is down. `rules::removal` decides, as for autoclean.
///
/// A removal takes seconds, so this is no part of the autopilot, whose grace periods begin again after a long round.
pub(crate) struct Disposal;

impl Reconcile for Disposal {
    const PAUSE_MS: u64 = 1_000;

    async fn reconcile(&mut self, replica: &Arc<Replica>) -> Next {
        let down = down_and_disposable(replica.store.view().system());
        if down.is_empty() {
            return Next::OnChange;
        }

        if replica.leads_a_majority() && !replica.is_shutting_down() {
            join_all(down.into_iter().map(|node| autoclean(replica, node))).await;
        }
        Next::Soon
    }
}

fn down_and_disposable(system: &SystemState) -> Vec<NodeId> {
    let down = system.members.iter().filter(|(_, member)| member.status == MemberStatus::Down);
    down.map(|(node, _)| *node).filter(|node| system.is_disposable(*node)).collect()
}
