//! What an incarnation writes to the log about itself.

use std::sync::{Arc, Weak};

use tabularaft_engine::base::runtime;
use tabularaft_engine::error::MembershipError;
use tabularaft_engine::replica::Replica;
use tabularaft_engine::replica::reconcile::{Next, Reconcile};
use tabularaft_store::{MemberChange, MemberStatus};

use crate::node::shared::NodeShared;

const RETRY_MS: u64 = 200;

/// Keeps the status of this incarnation in the log up to date.
pub(crate) struct OwnStatus(pub(crate) Weak<NodeShared>);

impl Reconcile for OwnStatus {
    const PAUSE_MS: u64 = RETRY_MS;

    async fn reconcile(&mut self, replica: &Arc<Replica>) -> Next {
        let own = replica.own_member(&replica.store.view()).map(|own| (own.status, own.draining));
        let (Some(node), Some((status, was_draining))) = (self.0.upgrade(), own) else {
            return Next::OnChange;
        };
        if replica.store.view().system().members.len() > 1
            && node.storage.identity().is_some_and(|own| own.left)
        {
            accept_own_cluster(&node).await;
        }
        let draining = node.lifecycle.is_draining();
        let has_minimum = || replica.config.membership.has_minimum(replica.store.view().system());
        let written = match status {
            _ if !status.is_active() => {
                node.membership.downing_wake.notify_one();
                Ok(())
            }
            _ if draining != was_draining => {
                replica
                    .change_members(vec![MemberChange::Draining { of: replica.incarnation, draining }])
                    .await
            }
            MemberStatus::WeaklyUp if has_minimum() => replica.set_own_status(MemberStatus::Up).await,
            MemberStatus::PreparingForShutdown => get_ready_for_shutdown(node, replica).await,
            _ => Ok(()),
        };
        let Err(error) = written else { return Next::OnChange };
        tracing::debug!(%error, "the status of this node is not written yet");
        Next::Soon
    }
}

/// The log is synced before the identity says so. In the other order a power loss could go unnoticed.
async fn get_ready_for_shutdown(node: Arc<NodeShared>, replica: &Replica) -> Result<(), MembershipError> {
    let failed = |error: &dyn std::fmt::Display| MembershipError::NotDone(error.to_string());
    tabularaft_engine::raft::sync_every_entry(&replica.log).await.map_err(|error| failed(&error))?;
    let incarnation = replica.incarnation;
    let noted = runtime::blocking(move || node.storage.note_all_synced(incarnation)).await;
    noted.map_err(|error| failed(&error))?.map_err(|error| failed(&error))?;
    replica.set_own_status(MemberStatus::ReadyForShutdown).await
}

/// The cluster that the node has founded when it left is meant to serve: another node has joined, or an operator says so.
pub(crate) async fn accept_own_cluster(node: &Arc<NodeShared>) {
    let own = Arc::clone(node);
    let _ = runtime::blocking(move || own.storage.clear_left()).await;
    (node.wiring.wake_coordination)(node);
    node.membership.formation.note_membership_change();
}
