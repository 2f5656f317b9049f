//! Compares this node's clock with those of the voters, and keeps the outcome in `base/clocks.rs`.

use std::sync::{Arc, Weak};
use std::time::Duration;

use super::reconcile::{Next, Reconcile};
use super::{Replica, majority_time};
use crate::base::clocks::LEADER_COMPARES_EVERY;
use crate::base::runtime;
use crate::write::due::expires;

/// How often a node compares the clocks, since they may have been set.
const COMPARE_EVERY: Duration = Duration::from_secs(60);

impl Replica {
    /// The voters' time since 1970, by a comparison of at most this age. `None` if no majority of the voters answers.
    pub(super) async fn agreed_time(&self, age_max: Duration) -> Option<Duration> {
        if self.clocks.agreed_within(age_max).is_none() {
            self.clocks.note(majority_time::read(self).await?);
        }
        self.clocks.agreed_within(Duration::MAX)
    }

    /// As [`corrected`](crate::base::clocks::Clocks::corrected), after a comparison if the last one no longer holds.
    pub async fn checked_time(&self) -> Duration {
        self.agreed_time(COMPARE_EVERY).await;
        self.clocks.corrected()
    }
}

/// Keeps the comparison recent while this node holds a table whose records expire.
pub(super) struct ClockComparisons;

impl Reconcile for ClockComparisons {
    const PAUSE_MS: u64 = 1_000;

    async fn reconcile(&mut self, replica: &Arc<Replica>) -> Next {
        if !replica.store.view().tables().any(|copy| expires(copy)) {
            return Next::OnChange;
        }
        let is_urgent = replica.is_leading() || replica.clocks.is_undecided();
        replica.agreed_time(if is_urgent { LEADER_COMPARES_EVERY } else { COMPARE_EVERY }).await;
        Next::Soon
    }

    async fn pause(&mut self, replica: &Weak<Replica>) {
        let Some(clocks) = replica.upgrade().map(|replica| Arc::clone(&replica.clocks)) else { return };
        runtime::within(runtime::ms(Self::PAUSE_MS), clocks.wanted.notified()).await;
    }
}
