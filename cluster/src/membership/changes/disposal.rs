//! The leader's task that removes disposable members.

use std::sync::Arc;

use tabularaft_engine::base::concurrent::join_all;
use tabularaft_engine::replica::Replica;
use tabularaft_engine::replica::reconcile::{Next, Reconcile};
use tabularaft_schema::NodeId;
use tabularaft_store::{MemberStatus, SystemState};

use crate::membership::roster::autopilot::autoclean;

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
