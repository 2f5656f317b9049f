//! Pauses between attempts that grow while the attempts fail.

use std::time::Duration;

const POLL_PAUSE_MIN: Duration = Duration::from_millis(15);
const POLL_PAUSE_MAX: Duration = Duration::from_millis(100);

/// A pause that doubles each time it is taken, up to a limit.
#[derive(Debug, Default)]
pub struct Backoff {
    first: Duration,
    next: Duration,
    longest: Duration,
}

impl Backoff {
    /// Begins with the pause `first`.
    pub const fn new(first: Duration, longest: Duration) -> Self {
        Self { first, next: first, longest }
    }

    /// The pause before the next attempt.
    pub fn pause(&mut self) -> Duration {
        let doubled = self.next.saturating_mul(2).min(self.longest);
        std::mem::replace(&mut self.next, doubled)
    }

    /// Starts again with the first pause, after a success.
    #[doc(hidden)]
    pub const fn reset(&mut self) {
        self.next = self.first;
    }
}

/// The pause between two polls for the end of some work. It grows with the time so far, so short work is not prolonged.
pub fn poll_pause(waited: Duration) -> Duration {
    (waited / 100).clamp(POLL_PAUSE_MIN, POLL_PAUSE_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_double_up_to_the_limit_until_a_reset() {
        let mut backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(5));
        assert_eq!([(); 5].map(|()| backoff.pause().as_secs()), [1, 2, 4, 5, 5]);
        backoff.reset();
        assert_eq!(backoff.pause().as_secs(), 1);
    }
}
