//! Ends an incarnation that has gone back in time. `engine/rollback/mod.rs` lists the proofs.
//!
//! The node then goes the way of old files. A sole voter may have acknowledged writes that no peer has, so a sole voter stops
//! and waits for an operator. Every other node continues as after a crash of its machine.

use std::sync::{Arc, Weak};

use futures::future::BoxFuture;
use tabularaft_engine::base::{runtime, simulation};
use tabularaft_engine::replica::Replica;
use tabularaft_engine::replica::reconcile::{Next, Reconcile};
use tabularaft_engine::rollback::Rollback;

use super::history::yielding::{PeerHistory, stop_for_old_files};
use super::not_member::{lock_membership, mark_outdated};
use crate::node::shared::NodeShared;

/// Looks at the applied requests, also while this node makes no request itself.
pub(crate) struct RequestNumberCheck;

impl Reconcile for RequestNumberCheck {
    const PAUSE_MS: u64 = 500;

    async fn reconcile(&mut self, replica: &Arc<Replica>) -> Next {
        replica.check_request_numbers();
        Next::OnChange
    }
}

/// A task of the replica.
pub(crate) fn watch(node: Weak<NodeShared>, replica: Weak<Replica>) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let Some(mut proved) = replica.upgrade().map(|replica| replica.findings.rollback()) else { return };
        let Some(rollback) = proved.wait_for(Option::is_some).await.ok().and_then(|it| it.clone()) else {
            return;
        };
        let Some(node) = node.upgrade() else { return };

        simulation::mark!("node that had gone back in time");
        tracing::error!(
            proof = ?rollback.proof,
            "a peer knows more of this node than the node does: its machine has returned to a snapshot, or its data \
             directory was restored from an older copy"
        );

        // In a task of its own, because the change ends the replica and this task.
        let change: BoxFuture<'static, ()> = Box::pin(end_incarnation(Arc::clone(&node), replica, rollback));
        node.executor().spawn(change);
    })
}

async fn end_incarnation(node: Arc<NodeShared>, replica: Weak<Replica>, rollback: Rollback) {
    // The replica takes no part in anything, so it must end however long another change of the membership takes.
    let _cycle = loop {
        match lock_membership(&node, &replica).await {
            Some(cycle) => break cycle,
            None if node.is_run_by(&replica) && !node.is_stopping() => runtime::sleep(runtime::ms(100)).await,
            None => return,
        }
    };
    let Some(replica) = replica.upgrade() else { return };

    if let Some(witness) = rollback.witness.as_ref().filter(|_| replica.is_sole_voter()) {
        replica.pause().await;
        let peer = PeerHistory {
            name: &witness.name,
            address: &witness.address,
            applied_index: witness.applied_index,
        };
        stop_for_old_files(&node, replica, peer, false).await;
        return;
    }

    let (newest_start, term) = (replica.incarnation.start, rollback.term.max(replica.term()));
    drop(replica);
    mark_outdated(&node, newest_start, term).await;
    (node.wiring.run_again)(&node).await;
}
