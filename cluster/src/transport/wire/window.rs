//! How many parts of requests may be in flight: enough to use the link, too few to fill the queues along it.
//!
//! A link of 10 Mbit/s behind a buffer of some megabytes delays everything by seconds once TCP has filled the
//! buffer, even heartbeats on connections of their own. So the receiver acknowledges each part. While that takes
//! hardly longer than the fastest acknowledgement, the window grows; when it takes longer, parts are queueing, and
//! the window shrinks.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use super::frame::FRAME_BYTES_MAX;

/// Always allowed: what a link of 10 Mbit/s carries in a fifth of a second. That is enough to use such a link with
/// a round trip of 200 ms, and delays a heartbeat by no more than that.
const BYTES_MIN: usize = 4 * FRAME_BYTES_MAX;
const BYTES_MAX: usize = 16 << 20;
/// A part counts as queued if its acknowledgement takes this much longer than the fastest one.
const QUEUED_AFTER: Duration = Duration::from_millis(50);
/// The window changes by `1 / STEP` of its size each time as many bytes as it holds have arrived.
const STEP: usize = 8;

/// The parts of one connection that are in flight.
#[derive(Debug)]
pub(crate) struct Window {
    /// `BYTES_MIN <= bytes <= BYTES_MAX`.
    bytes: usize,
    in_flight: VecDeque<Instant>,
    quickest: Duration,
}

impl Default for Window {
    fn default() -> Self {
        Self { bytes: BYTES_MIN, in_flight: VecDeque::new(), quickest: Duration::MAX }
    }
}

impl Window {
    pub(crate) fn has_room(&self) -> bool {
        self.in_flight.len() * FRAME_BYTES_MAX < self.bytes
    }

    pub(crate) fn sent(&mut self, now: Instant) {
        self.in_flight.push_back(now);
    }

    /// Notes the arrival of the oldest part: parts arrive in order. Returns whether one was in flight.
    pub(crate) fn arrived(&mut self, now: Instant) -> bool {
        let Some(sent) = self.in_flight.pop_front() else { return false };
        let took = now.saturating_duration_since(sent);
        self.quickest = self.quickest.min(took);
        let step = FRAME_BYTES_MAX / STEP;
        self.bytes = if took <= self.quickest + QUEUED_AFTER { self.bytes + step } else { self.bytes - step }
            .clamp(BYTES_MIN, BYTES_MAX);
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::runtime;

    /// Simulates sending for `lasting` over a link of this rate and round trip. Returns how many bytes arrived,
    /// and the longest time that a part took in the second half.
    fn send(bytes_per_s: u64, round_trip: Duration, lasting: Duration) -> (usize, Duration) {
        let (began, mut window) = (runtime::now(), Window::default());
        let serialized = Duration::from_secs_f64(FRAME_BYTES_MAX as f64 / bytes_per_s as f64);
        let (mut now, mut free_at, mut due) = (began, began, VecDeque::new());
        let (mut through, mut longest) = (0, Duration::ZERO);
        while now < began + lasting {
            while window.has_room() {
                window.sent(now);
                free_at = free_at.max(now) + serialized;
                due.push_back((now, free_at + round_trip));
            }
            let (sent, arrives) = due.pop_front().unwrap();
            now = arrives;
            assert!(window.arrived(now));
            through += FRAME_BYTES_MAX;
            if now > began + lasting / 2 {
                longest = longest.max(now - sent);
            }
        }
        (through, longest)
    }

    #[test]
    fn a_slow_link_is_used_and_its_queue_stays_short() {
        let (through, longest) = send(1_250_000, Duration::from_millis(200), Duration::from_secs(20));
        assert!(through > 20_000_000, "{through} bytes of 25,000,000");
        assert!(longest < Duration::from_millis(350), "a part took {longest:?}");
    }

    #[test]
    fn a_fast_and_long_link_is_used() {
        let (through, _) = send(100_000_000, Duration::from_millis(50), Duration::from_secs(20));
        assert!(through > 1_400_000_000, "{through} bytes of 2,000,000,000");
    }

    #[test]
    fn an_arrival_of_nothing_is_noticed() {
        assert!(!Window::default().arrived(runtime::now()));
    }
}
