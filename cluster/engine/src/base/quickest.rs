//! The quickest recent answer. It tells distance, which delays every answer, from a queue, which delays only some.

use std::time::{Duration, Instant};

/// An answer counts for this period and the next.
const PERIOD: Duration = Duration::from_secs(5);

#[derive(Debug, Default)]
pub(crate) struct QuickestAnswer {
    /// The beginning of the period, and its quickest answer.
    current: Option<(Instant, Duration)>,
    former: Option<Duration>,
}

impl QuickestAnswer {
    pub(crate) fn note(&mut self, sent_at: Instant, now: Instant) {
        let took = now.saturating_duration_since(sent_at);
        match &mut self.current {
            Some((began, quickest)) if now < *began + PERIOD => *quickest = took.min(*quickest),
            current => {
                let ended = current.replace((now, took));
                self.former =
                    ended.filter(|(began, _)| now < *began + 2 * PERIOD).map(|(_, quickest)| quickest);
            }
        }
    }

    /// Zero before the first answer.
    pub(crate) fn get(&self) -> Duration {
        let current = self.current.map_or(Duration::ZERO, |(_, quickest)| quickest);
        self.former.map_or(current, |former| former.min(current))
    }
}
