//! Views that are held for long. While one is, the records that were overwritten since keep their memory and their
//! disk space.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tabularaft_store::{LogIndex, Store, ViewPeriod};

use super::Replica;
use super::reconcile::{Next, Reconcile};
use crate::admin::HeldView;
use crate::copy::view_leases::IDLE;
use crate::mutex::Mutex;
use crate::runtime;

/// Younger views are at work, and are not reported.
const REPORTED_AFTER: Duration = Duration::from_secs(5);

/// The periods of which a view may still be held, oldest first, each with its last log index and its end.
#[derive(Default)]
pub(crate) struct OldViews(Mutex<Vec<(ViewPeriod, LogIndex, Instant)>>);

impl OldViews {
    /// The oldest view that the store or the application holds.
    pub(crate) fn oldest(&self, store: &Store) -> Option<HeldView> {
        let (newest, periods) = (store.view(), self.0.lock());
        let (_, log_index, ended) = periods.iter().find(|(period, ..)| period.is_held(&newest))?;
        let held = runtime::now().saturating_duration_since(*ended);
        (held >= REPORTED_AFTER)
            .then_some(HeldView { log_index: log_index.0, held_ms: held.as_millis() as u64 })
    }

    fn end_period(&self, store: &Store) {
        let (period, newest, mut periods) = (store.end_view_period(), store.view(), self.0.lock());
        // The newest view may be held after it has been replaced.
        periods.retain(|(period, at, _)| *at == newest.applied_index() || period.is_held(&newest));
        periods.push((period, newest.applied_index(), runtime::now()));
    }
}

/// Dates the views, and releases those at barriers whose digests no node has asked for: the asking node has died, or
/// the barrier was applied again after a restart.
#[derive(Default)]
pub(crate) struct ViewAges {
    barriers: BTreeMap<u64, Instant>,
}

impl Reconcile for ViewAges {
    const PAUSE_MS: u64 = 1_000;

    async fn reconcile(&mut self, replica: &Arc<Replica>) -> Next {
        replica.old_views.end_period(&replica.store);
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
