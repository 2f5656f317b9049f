//! The requests that bulk work has in flight: expiry, the cleanup of owned records, rewrites, loads and restores.
//!
//! While answers take hardly longer than the quickest answer, the time goes to distance, and the window doubles with each
//! round trip. When they take longer, requests are queueing, and the application's writes wait in the same queue. Then the
//! window halves with each round trip.
//!
//! A timeout ends a load or a deletion, and a slow node that answers several requests together looks like a distant node.
//! So an operator's window begins with one request, and holds about as much as the node has answered in two seconds.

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
/// A fifth of a write's deadline, so that a node which slows down still answers in time.
const TIMELY_ANSWER: Duration = Duration::from_secs(2);

/// Requests with the outcome `T`. They advance only while a method is awaited.
pub struct BulkWindow<'a, T> {
    in_flight: FuturesUnordered<BoxFuture<'a, Answered<T>>>,
    outcomes: VecDeque<T>,
    bytes: usize,
    bytes_allowed: usize,
    bytes_allowed_min: usize,
    /// What the node answers within [`TIMELY_ANSWER`], by the last answer. `None` for background work.
    bytes_timely: Option<usize>,
    quickest: Duration,
    /// How long a request may always queue.
    tolerated_wait: Duration,
}

impl_debug!(BulkWindow<'a, T>);

struct Answered<T> {
    outcome: T,
    bytes: usize,
    /// When the request left, and with the request itself.
    bytes_in_flight: usize,
    sent_at: Instant,
    /// Whether the window was as small as it gets, so that no long queue was of its own making.
    was_smallest: bool,
}

impl<'a, T: Send + 'a> BulkWindow<'a, T> {
    /// For work that nobody waits for. It yields until one request is left.
    pub(crate) fn for_background() -> Self {
        Self { bytes_allowed_min: REQUEST_BYTES_MIN, bytes_timely: None, ..Self::for_operator() }
    }

    /// For work that an operator waits for. It yields only to a node that answers too slowly.
    pub fn for_operator() -> Self {
        Self {
            in_flight: FuturesUnordered::new(),
            outcomes: VecDeque::new(),
            bytes: 0,
            bytes_allowed: BYTES_AT_FIRST,
            bytes_allowed_min: BYTES_AT_FIRST,
            bytes_timely: Some(REQUEST_BYTES_MIN),
            quickest: Duration::MAX,
            tolerated_wait: QUEUED_AFTER,
        }
    }

    /// Whether [`next_outcome`](Self::next_outcome) has to come before the next request.
    pub fn is_full(&self) -> bool {
        self.bytes >= self.bytes_allowed
            || self.bytes_timely.is_some_and(|timely| self.bytes >= timely)
            || !self.outcomes.is_empty()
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
        let bytes_in_flight = self.bytes;
        let answered = move |outcome| Answered { outcome, bytes, bytes_in_flight, sent_at, was_smallest };
        self.in_flight.push(request.map(answered).boxed());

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

    fn note(&mut self, Answered { outcome, bytes, bytes_in_flight, sent_at, was_smallest }: Answered<T>) {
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

        if let Some(timely) = &mut self.bytes_timely {
            // The cast saturates after an answer that took no time.
            let at_this_pace = (bytes_in_flight as f64 * TIMELY_ANSWER.div_duration_f64(took)) as usize;
            *timely = at_this_pace.max(REQUEST_BYTES_MIN);
        }

        self.bytes -= bytes;
        self.outcomes.push_back(outcome);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A leader that works on one request at a time. Returns the time of 400 requests, and the wait of the last one.
    async fn run(mut window: BulkWindow<'_, i32>, trip_ms: u64, work_ms: u64) -> (u128, u128) {
        let began = runtime::now();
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
        for window in [BulkWindow::for_background(), BulkWindow::for_operator()] {
            let (took_ms, _) = run(window, 100, 0).await;
            assert!((1_200..2_000).contains(&took_ms), "{took_ms}");
        }

        let (_, wait_ms) = run(BulkWindow::for_background(), 1, 500).await;
        assert!(wait_ms <= 1_500, "{wait_ms}");
    }

    /// A leader that takes all waiting requests, and answers them together. Returns the longest wait for an answer.
    async fn longest_wait_of_an_operator(work_ms: impl Fn(u64) -> u64) -> Duration {
        let mut window = BulkWindow::for_operator();
        let (requests, mut waiting) = tokio::sync::mpsc::channel(200);
        let operator = async move {
            let mut waits = Vec::new();
            for number in 0..200 {
                while window.is_full() {
                    waits.extend(window.next_outcome().await);
                }
                let (answer, answered) = tokio::sync::oneshot::channel::<()>();
                requests.try_send((number, answer)).unwrap();
                let sent_at = runtime::now();
                window.start(1, answered.map(move |_| runtime::now() - sent_at).boxed()).await;
            }
            while let Some(wait) = window.next_outcome().await {
                waits.push(wait);
            }
            waits
        };
        let leader = async {
            let mut group = Vec::new();
            while waiting.recv_many(&mut group, usize::MAX).await > 0 {
                runtime::sleep(runtime::ms(group.iter().map(|(number, _)| work_ms(*number)).sum())).await;
                group.clear();
            }
        };

        let (waits, ()) = tokio::join!(operator, leader);
        assert_eq!(waits.len(), 200);
        waits.into_iter().max().unwrap()
    }

    #[tokio::test(start_paused = true)]
    async fn no_request_of_an_operator_queues_until_its_deadline_at_a_slow_leader() {
        let deadline = Duration::from_secs(10);
        for work_ms in [10, 100, 400, 700, 1_500, 4_000, 9_000] {
            let steady = longest_wait_of_an_operator(|_| work_ms).await;
            assert!(steady < deadline, "{work_ms} ms for each request: {steady:?}");
        }

        for work_ms in [100, 400, 700, 1_500] {
            let slowed = longest_wait_of_an_operator(|number| work_ms * (1 + 2 * (number / 100))).await;
            assert!(slowed < deadline, "{work_ms} ms, and later three times as long: {slowed:?}");
        }
    }
}
