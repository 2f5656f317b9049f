//! Stops a node for good. ARCHITECTURE.md has the order of the steps.

use std::time::Duration;

use tabularaft_engine::base::runtime;
use tabularaft_engine::replica::Replica;
use tabularaft_store::MemberStatus;

use crate::membership::changes;
use crate::node::reason::Reason;
use crate::node::shared::NodeShared;
use crate::node::shutdown_hooks::ShutdownPhase;

/// How long a stopping node waits until its status is in the log. The quorum may have stopped before it.
const STATUS_TIMEOUT: Duration = Duration::from_millis(300);
const LEAVE_TIMEOUT: Duration = Duration::from_secs(10);
const HAND_OVER_TIMEOUT: Duration = Duration::from_secs(1);

pub(crate) async fn stop(node: &NodeShared, leaves: bool) {
    let (reason, hooks) = (Reason::Shutdown, &node.lifecycle);
    node.tasks.end().await;
    hooks.stop_services(reason).await;
    hooks.run_shutdown_hooks(ShutdownPhase::Leave..=ShutdownPhase::Leave, reason).await;
    if node.replica().is_some() {
        hooks.prepare_regardless(reason).await;
    }
    // After the hooks, which may still write through HTTP, and while the cluster counts this node as up.
    node.admin.finish_writes().await;
    // While the node is a member, and holds the locks whose tokens the writes may need.
    complete_queued_writes(node).await;
    node.coordination.close().await;
    crate::coordination::locks::keeper::end_session(node).await;
    if let Some(replica) = node.replica() {
        leave_or_stay(node, &replica, leaves).await;
    }
    node.membership.formation.withdraw(&node.local_node()).await;
    if hooks.has_shutdown_hooks(ShutdownPhase::Flush) {
        node.queued_writes.reopen();
        hooks.run_shutdown_hooks(ShutdownPhase::Flush..=ShutdownPhase::Flush, reason).await;
        complete_queued_writes(node).await;
    }
    if node.replica().is_some() {
        node.stop_replica().await;
    }
    node.former_replica.store(None);
    node.coordination.connections.pool.close_all().await;
    let listeners = std::mem::take(&mut *node.listeners.lock());
    for listener in listeners {
        listener.shutdown().await;
    }
    node.storage.close();
    hooks.run_shutdown_hooks(ShutdownPhase::Close.., reason).await;
}

async fn complete_queued_writes(node: &NodeShared) {
    node.queued_writes.complete(runtime::after(node.config.write_timeout())).await;
}

async fn leave_or_stay(node: &NodeShared, replica: &Replica, leaves: bool) {
    let has_peers = replica.store.view().system().members.len() > 1;
    let reports =
        has_peers && !replica.is_shutting_down() && changes::address_exchange::is_connected(replica);
    if reports && leaves {
        match runtime::within(replica.config.patience(LEAVE_TIMEOUT), changes::be_removed(node, replica))
            .await
        {
            Some(Ok(())) => {
                return node.storage.mark_removed("removed from the cluster, which it has left".to_owned());
            }
            Some(Err(error)) => tracing::warn!(%error, "this node stops, and may still be a member"),
            None => tracing::warn!("no leader has answered; this node stops, and may still be a member"),
        }
    }
    let is_dispensable = node.storage.is_diskless() && changes::give_vote_back(replica).await;
    if reports {
        runtime::within(replica.config.patience(STATUS_TIMEOUT), replica.set_own_status(MemberStatus::Down))
            .await;
    }
    if reports && is_dispensable {
        changes::withdraw_diskless(replica).await;
    }
    // Later the node receives no messages, so it would neither vote for its successor nor learn of it.
    if replica.is_leading() {
        runtime::within(
            replica.config.patience(HAND_OVER_TIMEOUT),
            crate::membership::roster::leadership::hand_over(replica, |_, _| true),
        )
        .await;
    }
}
