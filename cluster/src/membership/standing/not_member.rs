//! What a node does when the members do not accept its identity: it was removed, its data is an older copy, or it
//! is the second node on the same data.

use std::sync::{Arc, Weak};
use std::time::Duration;

use futures::future::BoxFuture;
use tabularaft_engine::base::{runtime, simulation};
use tabularaft_engine::replica::Replica;
use tabularaft_engine::rpc::message::IncarnationStatus;
use tabularaft_store::LogIndex;
use tokio::sync::MutexGuard;

use super::ending::Ending;
use crate::node::lifecycle::Lifecycle;
use crate::node::reason::Reason;
use crate::node::shared::NodeShared;

/// How long such a node waits for another change of its membership to end. Then it gives up until notified again.
const GIVE_UP_AFTER: Duration = Duration::from_secs(5);
/// Pause between two checks whether that change has ended.
const PAUSE: Duration = Duration::from_millis(20);

/// The cluster has removed the node of this replica. The node keeps its data, and does not vote. This runs in a
/// task of its own: the change ends the replica that learned of the removal, and the tasks of that replica.
pub(crate) fn become_removed_later(node: &Arc<NodeShared>, notified: Weak<Replica>, at: LogIndex) {
    let (executor, node) = (node.executor(), Arc::clone(node));
    let change: BoxFuture<'static, ()> = Box::pin(async move {
        let Some(_cycle) = lock_membership(&node, &notified).await else { return };
        end_membership(&node, Ending::removed(at), Lifecycle::Removed { at }).await;
        node.membership.formation.note_membership_change();
        (node.wiring.run_again)(&node).await;
    });
    executor.spawn(change);
}

/// As [`become_removed_later`], for what a member reports about this incarnation.
pub(crate) fn accept_later(node: &Arc<NodeShared>, notified: Weak<Replica>, status: IncarnationStatus) {
    let (executor, node) = (node.executor(), Arc::clone(node));
    let change: BoxFuture<'static, ()> = Box::pin(async move { accept(&node, notified, status).await });
    executor.spawn(change);
}

async fn accept(node: &Arc<NodeShared>, notified: Weak<Replica>, status: IncarnationStatus) {
    let Some(_cycle) = lock_membership(node, &notified).await else { return };
    match status {
        // The reason against this incarnation no longer exists.
        IncarnationStatus::Current => {}
        IncarnationStatus::Outdated { newest, term } => {
            tracing::error!(
                name = %node.name,
                "the data directory of this node was restored from an older copy: the cluster has more of its \
                 acknowledgements than the directory, so the node does not vote, and copies its tables again"
            );
            simulation::mark!("data directory that was found to be put back");
            mark_outdated(node, newest, term).await;
        }
        IncarnationStatus::Duplicate { at } => {
            simulation::mark!("second node on the same data that was refused");
            let ending = Ending::refused_copy(&format!(
                "{} already runs at {at}, on the data that this data directory is a copy of, and stays refused \
                 after a restart: give this node another name and an empty data directory, or make it a cluster of its own with \
                 `store-admin recover --keep`. To replace the other node, stop that one first",
                node.name
            ));
            tracing::error!(reason = ending.reason, "this node does not vote");
            end_membership(node, ending, Lifecycle::Duplicate { at }).await;
        }
    }
    (node.wiring.run_again)(node).await;
}

/// Makes the next incarnation begin as after a crash of the machine. The caller has locked the membership.
pub(super) async fn mark_outdated(node: &NodeShared, newest_start: u64, term: u64) {
    // First: without the entries that are dropped below, the node must not vote as usual.
    node.storage.note_outdated(newest_start, term);
    let Some(replica) = node.replica() else { return };

    replica.pause().await;
    if let Err(error) = replica.drop_own_uncommitted_entries().await {
        tracing::error!(%error, "the uncommitted entries of this node were not dropped");
    }
}

/// Stops the application's services with the hooks of a leave, or they would answer from copies that never change again.
pub(super) async fn end_membership(node: &NodeShared, ending: Ending, event: Lifecycle) {
    // First, so that the node is not ready while the hooks run, and stays removed if the process ends in one of them.
    node.storage.mark_removed(ending.reason);
    node.lifecycle.emit(event);

    node.lifecycle.prepare_regardless(Reason::Leave).await;
    node.lifecycle.stop_services(Reason::Leave).await;
}

/// Blocks other changes of this node's membership. `None`: the node does not run the notified replica any more,
/// it knows already that it is no member, or another change takes too long.
pub(crate) async fn lock_membership<'n>(
    node: &'n NodeShared,
    notified: &Weak<Replica>,
) -> Option<MutexGuard<'n, ()>> {
    // An application that keeps trying to join must not prevent the node from learning why it cannot, so this
    // waits. It polls instead of queueing, so as not to delay changes once the node runs another replica.
    let give_up = runtime::now() + GIVE_UP_AFTER;
    let cycle = loop {
        if !node.is_run_by(notified) || runtime::now() >= give_up {
            return None;
        }
        match node.cycle.try_lock() {
            Ok(cycle) => break cycle,
            Err(_) => runtime::sleep(PAUSE).await,
        }
    };
    // A node that has left has another replica by now, perhaps under the same id in a cluster of its own.
    let is_member = node.storage.identity().is_some_and(|identity| identity.removed.is_none());
    (is_member && node.is_run_by(notified)).then_some(cycle)
}
