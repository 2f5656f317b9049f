//! The time of day for jobs. A run is recorded for all nodes, so a run that a wrong clock begins early would postpone the job
//! everywhere. The node therefore compares its clock with those of the voters first.

use tabularaft_engine::base::runtime;

use crate::node::shared::NodeShared;

/// Milliseconds since 1970.
pub(crate) async fn now(node: &NodeShared) -> u64 {
    match node.replica() {
        Some(replica) => replica.checked_time().await.as_millis() as u64,
        None => runtime::unix_ms(),
    }
}
