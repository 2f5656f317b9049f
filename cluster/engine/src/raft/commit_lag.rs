//! Whether a follower keeps up with what its leader says is committed. A pure core.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use tabularaft_store::Position;

/// How many commit positions of one window are kept.
const SAMPLES: u32 = 20;

/// The commit positions that were heard lately.
pub(super) struct CommitLag {
    window: Duration,
    /// An append on a slow link carries an older position than the heartbeats that have overtaken it.
    highest: Option<Position>,
    /// Oldest first.
    heard: VecDeque<(Instant, Position)>,
}

impl CommitLag {
    pub(super) fn new(window: Duration) -> Self {
        Self { window, highest: None, heard: VecDeque::new() }
    }

    pub(super) fn note(&mut self, now: Instant, committed: Position) {
        let highest = *self.highest.insert(committed.max(self.highest.unwrap_or(committed)));
        if self.heard.back().is_none_or(|(at, _)| now >= *at + self.window / SAMPLES) {
            self.heard.retain(|(at, _)| now < *at + self.window);
            self.heard.push_back((now, highest));
        }
    }

    /// Whether the node has reached none of the positions that it has heard within the window. So after a long
    /// absence it is behind at once, and not only a window later.
    pub(super) fn is_behind(&self, now: Instant, applied: Option<Position>) -> bool {
        self.oldest_heard(now).is_some_and(|committed| applied < Some(committed))
    }

    /// A new leader names no commit position until its first entry is committed.
    pub(super) fn has_heard(&self, now: Instant) -> bool {
        self.oldest_heard(now).is_some()
    }

    fn oldest_heard(&self, now: Instant) -> Option<Position> {
        self.heard.iter().find(|(at, _)| now < *at + self.window).map(|(_, committed)| *committed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::runtime::{ms, now};

    #[test]
    fn a_node_is_behind_if_it_lacks_what_was_committed_a_window_ago() {
        let began = now();
        let mut lag = CommitLag::new(ms(10_000));
        let at = |index| Position::new(1, index);
        for second in 0..60 {
            let now = began + ms(1_000 * second);
            lag.note(now, at(second));
            assert!(!lag.is_behind(now, Some(at(second.saturating_sub(9)))));
            assert_eq!(lag.is_behind(now, Some(at(second.saturating_sub(10)))), second >= 10);
        }
        let back = began + ms(100_000);
        assert!(!lag.has_heard(back));
        lag.note(back, at(100));
        assert!(lag.has_heard(back));
        assert!(lag.is_behind(back, Some(at(99))));
    }
}
