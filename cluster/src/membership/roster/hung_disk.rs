//! A disk that neither fails nor returns. Its node answers every call, but acknowledges no entry, so the quorum
//! cannot count on it.

use std::sync::Arc;

use crate::engine::replica::Replica;
use crate::engine::replica::reconcile::{Next, Reconcile};
use crate::membership::roster::leadership;

/// Logs a hung disk, and hands the leadership over.
#[derive(Default)]
pub(crate) struct HungDisk {
    is_reported: bool,
}

impl Reconcile for HungDisk {
    const PAUSE_MS: u64 = 1_000;

    async fn reconcile(&mut self, replica: &Arc<Replica>) -> Next {
        let is_hung = replica.disk_hung_for().is_some();
        match (std::mem::replace(&mut self.is_reported, is_hung), is_hung) {
            (false, true) => {
                tracing::error!("an fsync of the log does not return; this node acknowledges no write")
            }
            (true, false) => tracing::info!("the fsync of the log has returned"),
            _ => {}
        }
        if is_hung && replica.is_leading() {
            leadership::hand_over(replica, |_, _| true).await;
        }
        if replica.log.first_pending().is_some() { Next::Soon } else { Next::OnChange }
    }
}
