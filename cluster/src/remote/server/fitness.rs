//! Whether clients should stay at this node. They leave an unfit node only for a fit one.

use std::time::Duration;

use tabularaft_engine::base::runtime;
use tabularaft_engine::replica::Replica;

use crate::node::health;
use crate::node::shared::NodeShared;

/// A node that was found current counts as current for this long, because its health costs more than a read.
const CURRENT_FOR: Duration = Duration::from_millis(250);

/// Whether the node follows the log of a leader, and is not about to stop.
pub(super) fn is_fit(node: &NodeShared, replica: &Replica) -> bool {
    replica.hearing().leader(replica.node()).is_some()
        && !node.lifecycle.is_draining()
        && !node.is_stopping()
        && is_current(node)
}

fn is_current(node: &NodeShared) -> bool {
    let now = runtime::now();
    if node.remote.current_until.lock().is_some_and(|until| now < until) {
        return true;
    }

    let is_current = health::of(node).why_not_current().is_none();
    *node.remote.current_until.lock() = is_current.then(|| now + CURRENT_FOR);
    is_current
}
