//! Stops a node for good. ARCHITECTURE.md has the order of the steps.

use std::sync::Arc;
use std::time::Duration;

use tabularaft_store::MemberStatus;
use tokio::task::JoinHandle;

use super::hooks::ShutdownPhase;
use crate::membership;
use crate::node::reason::{Reason, StopCause};
use crate::node::shared::NodeShared;
use crate::replica::Replica;
use crate::runtime;

/// How long a stopping node waits until its status is in the log. The quorum may have stopped before it.
const STATUS_TIMEOUT: Duration = Duration::from_millis(300);
const LEAVE_TIMEOUT: Duration = Duration::from_secs(10);
const HAND_OVER_TIMEOUT: Duration = Duration::from_secs(1);

impl NodeShared {
    pub(crate) async fn shutdown(self: &Arc<Self>) {
        if let Err(error) = self.begin_shutdown(StopCause::Shutdown).await {
            tracing::error!(%error, "the node did not stop in order");
        }
    }

    /// Stops the node in a task of its own: dropping the caller's future does not leave it half stopped.
    pub(crate) fn begin_shutdown(self: &Arc<Self>, cause: StopCause) -> JoinHandle<()> {
        self.stopping.send_replace(true);
        let node = Arc::clone(self);
        tokio::spawn(async move {
            let _cycle = node.cycle.lock().await;
            if node.stopped.borrow().is_none() {
                node.stop(cause == StopCause::Shutdown && node.config.membership.leave_on_shutdown).await;
                node.stopped.send_replace(Some(cause));
            }
        })
    }

    async fn stop(&self, leaves: bool) {
        let (reason, hooks) = (Reason::Shutdown, &self.lifecycle.shutdown);
        let mut tasks = std::mem::take(&mut *self.tasks.lock());
        tasks.shutdown().await;
        self.lifecycle.stop_services(reason).await;
        hooks.run(ShutdownPhase::Leave..=ShutdownPhase::Leave, reason).await;
        if self.replica().is_some() {
            self.lifecycle.prepare_regardless(reason).await;
        }
        self.coordination.close().await;
        crate::locks::keeper::end_session(self).await;
        if let Some(replica) = self.replica() {
            self.leave_or_stay(&replica, leaves).await;
        }
        self.formation.withdraw(&self.local_node()).await;
        hooks.run(ShutdownPhase::Flush..=ShutdownPhase::Flush, reason).await;
        if self.replica().is_some() {
            self.stop_replica().await;
        }
        self.coordination.connections.pool.close_all().await;
        let listeners = std::mem::take(&mut *self.listeners.lock());
        for listener in listeners {
            listener.shutdown().await;
        }
        self.storage.close();
        hooks.run(ShutdownPhase::Close.., reason).await;
    }

    async fn leave_or_stay(&self, replica: &Replica, leaves: bool) {
        let has_peers = replica.store.view().system().members.len() > 1;
        let reports =
            has_peers && !replica.is_shutting_down() && membership::address_exchange::is_connected(replica);
        if reports && leaves {
            match runtime::within(LEAVE_TIMEOUT, membership::be_removed(self, replica)).await {
                Some(Ok(())) => {
                    return self
                        .storage
                        .mark_removed("removed from the cluster, which it has left".to_owned());
                }
                Some(Err(error)) => tracing::warn!(%error, "this node stops, and may still be a member"),
                None => tracing::warn!("no leader has answered; this node stops, and may still be a member"),
            }
        }
        let is_dispensable = self.storage.is_diskless() && membership::give_vote_back(replica).await;
        if reports {
            runtime::within(STATUS_TIMEOUT, replica.set_own_status(MemberStatus::Down)).await;
        }
        if reports && is_dispensable {
            membership::withdraw_diskless(replica).await;
        }
        // Later the node receives no messages, so it would neither vote for its successor nor learn of it.
        if replica.is_leading() {
            runtime::within(HAND_OVER_TIMEOUT, crate::members::leadership::hand_over(replica, |_, _| true))
                .await;
        }
    }
}
