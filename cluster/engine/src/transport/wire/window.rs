//! How many parts of requests may be in flight: enough to use the link, too few to fill the queues along it.
//!
//! A link of 10 Mbit/s behind a buffer of some megabytes delays everything by seconds once TCP has filled the
//! buffer, even heartbeats on connections of their own. So the receiver acknowledges each part. While that takes
//! hardly longer than the fastest acknowledgement, the window grows; when it takes longer, parts are queueing, and
//! the window shrinks.
//!
//! The route may change. So now and then the time of a part on an empty link becomes the fastest. A window that is stuck
//! at its minimum lets the link run empty for that.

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
/// On a new route the window doubles instead, while acknowledgements take at most this much longer than the fastest one.
const UNQUEUED_WITHIN: Duration = Duration::from_millis(10);
const REMEASURE_AFTER: Duration = Duration::from_secs(10);
/// Two connections on one link would take each other's queue for distance, and raise it in turns without this limit.
const RISE_MAX: Duration = Duration::from_millis(200);

/// The parts of one connection that are in flight.
#[derive(Debug)]
pub(crate) struct Window {
    /// `BYTES_MIN <= bytes <= BYTES_MAX`.
    bytes: usize,
    in_flight: VecDeque<Instant>,
    quickest: Duration,
    quickest_ever: Duration,
    measured_at: Option<Instant>,
    /// No part is sent until all have arrived.
    is_draining: bool,
    /// The oldest part in flight replaces `quickest`.
    is_measuring: bool,
    /// No part has queued on this route yet.
    is_starting: bool,
}

impl Default for Window {
    fn default() -> Self {
        Self {
            bytes: BYTES_MIN,
            in_flight: VecDeque::new(),
            quickest: Duration::MAX,
            quickest_ever: Duration::MAX,
            measured_at: None,
            is_draining: false,
            is_measuring: false,
            is_starting: true,
        }
    }
}

impl Window {
    pub(crate) fn has_room(&self) -> bool {
        !self.is_draining && self.in_flight.len() * FRAME_BYTES_MAX < self.bytes
    }

    pub(crate) fn sent(&mut self, now: Instant) {
        self.is_measuring |= self.in_flight.is_empty() && self.is_outdated(now);
        self.in_flight.push_back(now);
    }

    /// Notes the arrival of the oldest part: parts arrive in order. Returns whether one was in flight.
    pub(crate) fn arrived(&mut self, now: Instant) -> bool {
        let Some(sent) = self.in_flight.pop_front() else { return false };
        let took = now.saturating_duration_since(sent);
        self.note_time(took, now);

        let is_used = 2 * (self.in_flight.len() + 1) * FRAME_BYTES_MAX > self.bytes;
        let bytes = match took - self.quickest {
            queued if queued > QUEUED_AFTER => self.bytes - FRAME_BYTES_MAX / STEP,
            queued if queued <= UNQUEUED_WITHIN && is_used && self.is_starting => {
                self.bytes + FRAME_BYTES_MAX
            }
            _ => self.bytes + FRAME_BYTES_MAX / STEP,
        };
        self.is_starting &= bytes > self.bytes;
        self.bytes = bytes.clamp(BYTES_MIN, BYTES_MAX);
        true
    }

    fn note_time(&mut self, took: Duration, now: Instant) {
        self.quickest = self.quickest.min(took);
        self.quickest_ever = self.quickest_ever.min(took);
        if std::mem::take(&mut self.is_measuring) {
            let quickest = took.min(self.quickest_ever + RISE_MAX);
            self.is_starting |= quickest > self.quickest + QUEUED_AFTER;
            self.quickest = quickest;
            self.measured_at = Some(now);
        }

        let is_stuck = self.bytes == BYTES_MIN && took > self.quickest + QUEUED_AFTER;
        self.is_draining =
            (self.is_draining || is_stuck) && !self.in_flight.is_empty() && self.is_outdated(now);
    }

    fn is_outdated(&self, now: Instant) -> bool {
        self.measured_at.is_none_or(|at| now >= at + REMEASURE_AFTER)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::runtime;

    /// Simulates sending for `lasting` over a link of this rate and round trip. Returns how many bytes arrived,
    /// and the longest time that a part took in the second half.
    fn send(bytes_per_s: u64, round_trip: Duration, lasting: Duration) -> (usize, Duration) {
        send_with(&mut Window::default(), runtime::now(), bytes_per_s, round_trip, lasting)
    }

    fn send_with(
        window: &mut Window,
        began: Instant,
        bytes_per_s: u64,
        round_trip: Duration,
        lasting: Duration,
    ) -> (usize, Duration) {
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
    fn a_link_whose_route_has_become_longer_is_used_again() {
        let mut window = Window::default();
        let began = runtime::now();
        window.sent(began);
        window.arrived(began);

        let (through, _) =
            send_with(&mut window, began, 100_000_000, runtime::ms(80), Duration::from_secs(20));
        assert!(through > 800_000_000, "{through}");
    }

    #[test]
    fn the_own_queue_never_passes_for_distance() {
        let (_, longest) = send(10_000_000, runtime::ms(10), Duration::from_secs(300));
        assert!(longest < runtime::ms(100), "{longest:?}");
    }

    #[test]
    fn an_arrival_of_nothing_is_noticed() {
        assert!(!Window::default().arrived(runtime::now()));
    }
}
