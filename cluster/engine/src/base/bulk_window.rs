//! The requests that bulk work has in flight: expiry, the cleanup of owned records, rewrites, loads and restores.
//!
//! While answers take hardly longer than the quickest answer, the time goes to distance, and the window doubles with each
//! round trip. When they take longer, requests are queueing, and the application's writes wait in the same queue. Then the
//! window halves with each round trip.

use std::collections::VecDeque;
use std::task::Poll;
use std::time::{Duration, Instant};

use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use futures::{FutureExt as _, StreamExt as _};

use super::debug::impl_debug;
use super::runtime;

/// What a small request counts for: its hundreds of records cost more than their bytes.
const REQUEST_BYTES_MIN: usize = 128 << 10;
const BYTES_AT_FIRST: usize = 1 << 20;
const BYTES_MAX: usize = 4 << 20;
/// A request has queued if it takes this much longer than the quickest request, and half as long again.
const QUEUED_AFTER: Duration = Duration::from_millis(5);
/// After about this many slow answers in the smallest window, their time counts as distance.
const RELEARNING_ANSWERS: u32 = 64;

/// Requests with the outcome `T`. They advance only while a method is awaited.
pub struct BulkWindow<'a, T> {
    in_flight: FuturesUnordered<BoxFuture<'a, Answered<T>>>,
    outcomes: VecDeque<T>,
    bytes: usize,
    bytes_allowed: usize,
    bytes_allowed_min: usize,
    quickest: Duration,
    /// How long a request may always queue.
    tolerated_wait: Duration,
}

impl_debug!(BulkWindow<'a, T>);

struct Answered<T> {
    outcome: T,
    bytes: usize,
    sent_at: Instant,
    /// Whether the window was as small as it gets, so that no long queue was of its own making.
    was_smallest: bool,
}

impl<'a, T: Send + 'a> BulkWindow<'a, T> {
    /// For work that nobody waits for. It yields until one request is left.
    pub(crate) fn for_background() -> Self {
        Self { bytes_allowed_min: REQUEST_BYTES_MIN, ..Self::for_operator() }
    }

    /// For work that an operator waits for. It always keeps the leader busy.
    pub fn for_operator() -> Self {
        Self {
            in_flight: FuturesUnordered::new(),
            outcomes: VecDeque::new(),
            bytes: 0,
            bytes_allowed: BYTES_AT_FIRST,
            bytes_allowed_min: BYTES_AT_FIRST,
            quickest: Duration::MAX,
            tolerated_wait: QUEUED_AFTER,
        }
    }

    /// Whether [`next_outcome`](Self::next_outcome) has to come before the next request.
    pub fn is_full(&self) -> bool {
        self.bytes >= self.bytes_allowed || !self.outcomes.is_empty()
    }

    /// Whether the window has shrunk below its first size. Then the time of an answer goes to work, and not to distance.
    pub(super) fn has_shrunk(&self) -> bool {
        self.bytes_allowed < BYTES_AT_FIRST
    }

    /// Beside callers, even a queue of a millisecond narrows the window.
    pub(super) fn note_callers(&mut self, have_written: bool) {
        self.tolerated_wait = if have_written { Duration::ZERO } else { QUEUED_AFTER };
    }

    /// Starts a request, without waiting for it.
    ///
    /// # Cancel safety
    /// Safe: it never waits.
    pub async fn start(&mut self, bytes: usize, request: BoxFuture<'a, T>) {
        let bytes = bytes.max(REQUEST_BYTES_MIN);
        let sent_at = runtime::now();
        let was_smallest = self.bytes_allowed == self.bytes_allowed_min;
        self.bytes += bytes;
        self.in_flight
            .push(request.map(move |outcome| Answered { outcome, bytes, sent_at, was_smallest }).boxed());

        // The first poll sends the request, so it travels while the caller prepares the next request.
        while let Poll::Ready(Some(answered)) = futures::poll!(self.in_flight.next()) {
            self.note(answered);
        }
    }

    /// The outcome of any request; `None` if no request is left.
    ///
    /// # Cancel safety
    /// Safe: the requests stay in the window.
    pub async fn next_outcome(&mut self) -> Option<T> {
        if self.outcomes.is_empty() {
            let answered = self.in_flight.next().await?;
            self.note(answered);
        }
        self.outcomes.pop_front()
    }

    fn note(&mut self, Answered { outcome, bytes, sent_at, was_smallest }: Answered<T>) {
        let took = runtime::now() - sent_at;
        self.quickest = self.quickest.min(took);
        if was_smallest {
            // The distance may have grown, or an early request may have been unusually quick.
            self.quickest += (took - self.quickest) / RELEARNING_ANSWERS;
        }

        if took > self.quickest + self.tolerated_wait.max(self.quickest / 2) {
            self.bytes_allowed = self.bytes_allowed.saturating_sub(bytes / 2).max(self.bytes_allowed_min);
        } else if 2 * self.bytes >= self.bytes_allowed {
            self.bytes_allowed = (self.bytes_allowed + bytes).min(BYTES_MAX);
        }

        self.bytes -= bytes;
        self.outcomes.push_back(outcome);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A leader that works on one request at a time. Returns the time of 400 requests, and the wait of the last one.
    async fn run(trip_ms: u64, work_ms: u64) -> (u128, u128) {
        let began = runtime::now();
        let mut window = BulkWindow::for_background();
        let mut free_at = began;
        let mut wait = Duration::ZERO;
        let mut done = Vec::new();
        for number in 0..400 {
            while window.is_full() {
                done.extend(window.next_outcome().await);
            }
            wait = free_at.saturating_duration_since(runtime::now());
            free_at = runtime::now() + wait + runtime::ms(work_ms);
            let answer = runtime::sleep_until(Some(free_at + runtime::ms(trip_ms)));
            window.start(1, answer.map(move |()| number).boxed()).await;
        }
        while let Some(number) = window.next_outcome().await {
            done.push(number);
        }

        done.sort_unstable();
        assert!(done.into_iter().eq(0..400));
        ((runtime::now() - began).as_millis(), wait.as_millis())
    }

    #[tokio::test(start_paused = true)]
    async fn the_window_fills_a_long_link_and_leaves_a_short_queue_at_a_slow_leader() {
        let (took_ms, _) = run(100, 0).await;
        assert!((1_200..2_000).contains(&took_ms), "{took_ms}");

        let (_, wait_ms) = run(1, 500).await;
        assert!(wait_ms <= 1_500, "{wait_ms}");
    }
}
