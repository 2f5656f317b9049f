//! Which views are held for long. While one is, the records that were overwritten since keep their memory and their
//! disk space.

use std::time::{Duration, Instant};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tabularaft_store::{LogIndex, Store, ViewPeriod};

use crate::base::runtime;

/// Younger views are at work, and are not reported.
const REPORTED_AFTER: Duration = Duration::from_secs(5);

/// The periods of which a view may still be held, oldest first, each with its last log index and its end.
#[derive(Default)]
pub struct HeldViews(Mutex<Vec<(ViewPeriod, LogIndex, Instant)>>);

impl HeldViews {
    /// The oldest view that the store or the application holds.
    pub fn oldest(&self, store: &Store) -> Option<HeldView> {
        let (newest, periods) = (store.view(), self.0.lock());
        let (_, log_index, ended) = periods.iter().find(|(period, ..)| period.is_held(&newest))?;
        let held = runtime::now().saturating_duration_since(*ended);
        (held >= REPORTED_AFTER)
            .then_some(HeldView { log_index: log_index.0, held_ms: held.as_millis() as u64 })
    }

    pub(super) fn end_period(&self, store: &Store) {
        let (period, newest, mut periods) = (store.end_view_period(), store.view(), self.0.lock());
        // The newest view may be held after it has been replaced.
        periods.retain(|(period, at, _)| *at == newest.applied_index() || period.is_held(&newest));
        periods.push((period, newest.applied_index(), runtime::now()));
    }
}

/// A view that a scan, a backup, a copy or the application holds. It keeps the space of all that was overwritten since.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct HeldView {
    /// The view is of this log index, or of one up to a second before it.
    pub log_index: u64,
    /// For how long it has been held, at least.
    pub held_ms: u64,
}
