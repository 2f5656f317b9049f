//! A disk that neither fails nor returns. Its node answers every call, but acknowledges no entry, so the quorum
//! cannot count on it.

use std::sync::Arc;
use std::time::Duration;

use super::Replica;
use super::reconcile::{Next, Reconcile};
use crate::members::leadership;
use crate::runtime;

/// A disk that takes less time is only busy.
const HUNG_AFTER_MS_MIN: u64 = 5_000;

impl Replica {
    /// For how long the log has waited for the disk, if that counts as hung.
    pub(crate) fn disk_hung_for(&self) -> Option<Duration> {
        let (now, mut pending) = (runtime::now(), self.pending_sync.lock());
        let since = |index| pending.filter(|(before, _)| *before == index).map_or(now, |(_, since)| since);
        *pending = self.log.first_pending().map(|index| (index, since(index)));
        let limit = runtime::ms(self.config.election_ms.saturating_mul(2).max(HUNG_AFTER_MS_MIN));
        pending.map(|(_, since)| now - since).filter(|waited| *waited >= limit)
    }
}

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
