//! Begins the rejoin of a node whose machine has crashed, whose copy has diverged, or whose id the cluster has removed.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use tabularaft_engine::base::runtime;
use tabularaft_engine::error::JoinError;

use super::history::other_leader;
use crate::node::shared::NodeShared;

/// Pause between two attempts to rejoin. It doubles with each attempt that stopped the node and failed.
const REJOIN_PAUSE: Duration = Duration::from_secs(1);
const REJOIN_DOUBLINGS_MAX: u32 = 5;

/// Rejoins the cluster under a new id, in a task of its own, because the rejoin ends the replica and its tasks.
/// An attempt takes the node out of service for a moment, so there is a pause between two.
pub(crate) fn rejoin_later(node: &Arc<NodeShared>, peer: String) {
    let now = runtime::now();
    let mut rejoins = node.membership.rejoins.lock();
    let pause = REJOIN_PAUSE * 2_u32.pow(rejoins.failures.min(REJOIN_DOUBLINGS_MAX));
    if rejoins.last.is_some_and(|last| now.saturating_duration_since(last) < pause) {
        return;
    }
    rejoins.last = Some(now);
    drop(rejoins);
    let (executor, node) = (node.executor(), Arc::clone(node));
    let change: BoxFuture<'static, ()> = Box::pin(async move {
        if !other_leader::allows_rejoin(&node, &peer).await {
            return;
        }

        let joined = (node.wiring.rejoin)(&node, &peer).await;
        let mut rejoins = node.membership.rejoins.lock();
        match joined {
            Ok(_) => {
                rejoins.failures = 0;
                tabularaft_engine::base::simulation::mark!("member that came back after a crash");
            }
            // The caller repeats the attempt, also while one is under way.
            Err(JoinError::Busy) => {}
            Err(error) => {
                if matches!(error, JoinError::RolledBack { .. }) {
                    rejoins.failures = rejoins.failures.saturating_add(1);
                    rejoins.last_error = Some(format!("its rejoin has failed, and is tried again: {error}"));
                } else if matches!(error, JoinError::NotReady(_)) {
                    // The cluster is the obstacle now. The earlier error would hide the status's advice about the cluster.
                    rejoins.last_error = None;
                }
                tracing::error!(%error, "rejoining after the machine's crash failed, it is tried again");
            }
        }
    });
    executor.spawn(change);
}
