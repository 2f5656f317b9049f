//! The task that keeps track of the age of views.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

use super::Replica;
use super::reconcile::{Next, Reconcile};
use crate::base::runtime;
use crate::transfer::view_leases::IDLE;

/// Dates the views, and releases those at barriers whose digests no node has asked for: the asking node has died, or
/// the barrier was applied again after a restart.
#[derive(Default)]
pub(crate) struct ViewAges {
    barriers: BTreeMap<u64, Instant>,
}

impl Reconcile for ViewAges {
    const PAUSE_MS: u64 = 1_000;

    async fn reconcile(&mut self, replica: &Arc<Replica>) -> Next {
        replica.held_views.end_period(&replica.store);
        let (now, before) = (runtime::now(), std::mem::take(&mut self.barriers));
        for token in replica.store.barriers() {
            match before.get(&token).copied().unwrap_or(now + IDLE) {
                due if due <= now => replica.store.release_barrier(token),
                due => _ = self.barriers.insert(token, due),
            }
        }
        self.barriers.values().min().map_or(Next::OnChange, |due| Next::At(*due))
    }
}
