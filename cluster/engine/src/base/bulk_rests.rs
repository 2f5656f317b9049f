//! When bulk work that nobody waits for rests, so that the application's writes have the cluster to themselves.
//!
//! A caller's write queues behind each batch in flight, however small the window is. So beside callers the work takes a
//! fifth of the time. The work never rests on an idle cluster, nor across a distance, where a batch mostly travels.

use std::time::{Duration, Instant};

use super::bulk_window::BulkWindow;
use super::runtime;

/// A rest takes this many times as long as the work before the rest.
const REST_PER_WORK: u32 = 4;
const REST_MAX: Duration = Duration::from_millis(100);

pub(crate) struct BulkRests {
    /// The store's last version at the last look. Only the writes of others raise that version.
    last_version: u64,
    /// Since when callers have been queueing behind the work.
    contended_since: Instant,
}

impl BulkRests {
    pub(crate) fn new(last_version: u64) -> Self {
        Self { last_version, contended_since: runtime::now() }
    }

    /// Asked whenever the window is full. If a rest is due, the work waits for its requests, and then calls
    /// [`rest`](Self::rest).
    pub(crate) fn is_due<'a, T: Send + 'a>(
        &mut self,
        window: &mut BulkWindow<'a, T>,
        last_version: u64,
    ) -> bool {
        let have_callers_written = std::mem::replace(&mut self.last_version, last_version) != last_version;
        window.note_callers(have_callers_written);
        if !have_callers_written {
            self.contended_since = runtime::now();
        }
        have_callers_written && window.has_shrunk()
    }

    /// # Cancel safety
    /// Safe: it only waits.
    pub(crate) async fn rest(&mut self) {
        let worked = runtime::now() - self.contended_since;
        runtime::sleep(REST_MAX.min(worked * REST_PER_WORK)).await;
        self.contended_since = runtime::now();
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    const REQUESTS: u64 = 2_000;

    /// A leader that works on one request at a time. Returns how many percent of the time the leader has worked.
    async fn busy_percent(trip_ms: u64, work_ms: u64, has_callers: bool) -> u64 {
        let began = runtime::now();
        let mut window = BulkWindow::for_background();
        let mut rests = BulkRests::new(0);
        let mut free_at = began;
        for number in 0..REQUESTS {
            if window.is_full() && rests.is_due(&mut window, number * u64::from(has_callers)) {
                while window.next_outcome().await.is_some() {}
                rests.rest().await;
            }
            while window.is_full() {
                window.next_outcome().await;
            }

            free_at = free_at.max(runtime::now()) + runtime::ms(work_ms);
            window.start(1, runtime::sleep_until(Some(free_at + runtime::ms(trip_ms))).boxed()).await;
        }
        100 * REQUESTS * work_ms / (runtime::now() - began).as_millis() as u64
    }

    #[tokio::test(start_paused = true)]
    async fn work_rests_only_beside_callers_and_only_nearby() {
        for work_ms in [1, 2, 10] {
            let (idle, beside_callers) =
                (busy_percent(0, work_ms, false).await, busy_percent(0, work_ms, true).await);
            assert!(
                idle >= 90 && (15..=25).contains(&beside_callers),
                "{work_ms} ms: {idle} %, {beside_callers} %"
            );
        }

        let distant = busy_percent(40, 2, true).await;
        assert!(distant >= 90, "{distant} %");
    }
}
