//! A limit of events per second, with a burst of one second's worth.

use std::num::NonZeroU32;
use std::time::Duration;

use tokio::time::Instant;

const BURST: Duration = Duration::from_secs(1);

pub(crate) struct RateLimit {
    interval: Duration,
    /// When the events so far would have ended at an even pace.
    paced_until: Instant,
}

impl RateLimit {
    pub(crate) fn new(per_second: NonZeroU32) -> Self {
        Self { interval: BURST / per_second.get(), paced_until: Instant::now() }
    }

    pub(crate) fn count(&mut self, now: Instant) {
        self.paced_until = self.paced_until.max(now) + self.interval;
    }

    /// When the next event is allowed, if that is later than `now`.
    pub(crate) fn blocked_until(&self, now: Instant) -> Option<Instant> {
        (self.paced_until + self.interval).checked_sub(BURST).filter(|at| *at > now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_events_of_one_second_pass_at_once_and_the_next_waits_for_one_interval() {
        let (mut limit, now) = (RateLimit::new(4.try_into().unwrap()), Instant::now());
        for _ in 0..4 {
            assert_eq!(limit.blocked_until(now), None);
            limit.count(now);
        }
        assert_eq!(limit.blocked_until(now), Some(now + Duration::from_millis(250)));
    }
}
