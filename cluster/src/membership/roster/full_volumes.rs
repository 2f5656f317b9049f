//! Refuses records for the disk before the volumes are full, so that deletions still find space.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};

use super::details;
use crate::engine::replica::Replica;
use crate::engine::replica::log_purge::is_nearly_full;
use crate::engine::replica::reconcile::{Next, Reconcile};
use crate::node::shared::NodeShared;

const ASK_MS: u64 = 500;

/// A task of the leader. While a majority of the voters has space nothing is refused: one of them takes over.
pub(crate) struct FullVolumes(pub(crate) Weak<NodeShared>);

impl Reconcile for FullVolumes {
    const PAUSE_MS: u64 = 250;

    async fn reconcile(&mut self, replica: &Arc<Replica>) -> Next {
        let Some(node) = self.0.upgrade() else { return Next::OnChange };
        let refuses = is_nearly_full(replica) && !majority_has_space(&node, replica).await;
        match (replica.is_out_of_space.swap(refuses, Ordering::Relaxed), refuses) {
            (false, true) => {
                tracing::warn!("the volumes are nearly full: tables on disk take only deletions")
            }
            (true, false) => tracing::info!("tables on disk take records again"),
            _ => {}
        }
        if refuses { Next::Soon } else { Next::OnChange }
    }
}

async fn majority_has_space(node: &NodeShared, replica: &Replica) -> bool {
    let reports = details::of_all(node, replica, replica.config.patience_ms(ASK_MS)).await;
    let full: Vec<_> = reports.iter().filter(|it| it.is_nearly_full).filter_map(|it| it.of).collect();
    replica
        .electorate()
        .sets
        .iter()
        .all(|voters| 2 * full.iter().filter(|of| voters.contains_key(&of.node)).count() < voters.len())
}
