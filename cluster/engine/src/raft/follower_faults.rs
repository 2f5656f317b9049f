//! Why a follower does not acknowledge its leader's log. A follower may answer heartbeats and still take no entry, so the two
//! kinds of failure are kept apart.

use std::time::{Duration, Instant};

/// Shorter failures are those of a restart or an election.
const LASTING: Duration = Duration::from_secs(4);
/// An append that hangs fails within this time. After a longer pause, an attempt is making progress.
pub(super) const RECENT: Duration = Duration::from_secs(15);

/// The failures with one follower since its last success.
#[derive(Default)]
pub(super) struct FollowerFaults {
    contact: Option<FailureRun>,
    entries: Option<FailureRun>,
}

struct FailureRun {
    first_at: Instant,
    last_at: Instant,
    last_error: String,
}

impl FollowerFaults {
    pub(super) fn note_heartbeat(&mut self, error: Option<String>, now: Instant) {
        match error {
            Some(error) => FailureRun::extend(&mut self.contact, error, now),
            // A long silence explains the entries that have failed meanwhile.
            None if self.contact.take().is_some_and(|run| run.has_lasted()) => self.entries = None,
            None => {}
        }
    }

    pub(super) fn note_failed_entries(&mut self, error: String, now: Instant) {
        self.entries.take_if(|run| now >= run.last_at + RECENT);
        FailureRun::extend(&mut self.entries, error, now);
    }

    pub(super) fn note_progress(&mut self) {
        *self = Self::default();
    }

    /// The last error of a failure that lasts.
    pub(super) fn lasting_error(&self, now: Instant) -> Option<&str> {
        let entries = self.entries.iter().filter(|run| now < run.last_at + RECENT);
        self.contact.iter().chain(entries).find(|run| run.has_lasted()).map(|run| run.last_error.as_str())
    }
}

impl FailureRun {
    fn extend(run: &mut Option<Self>, last_error: String, now: Instant) {
        let first_at = run.as_ref().map_or(now, |run| run.first_at);
        *run = Some(Self { first_at, last_at: now, last_error });
    }

    fn has_lasted(&self) -> bool {
        self.last_at >= self.first_at + LASTING
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::runtime;

    #[test]
    fn answered_heartbeats_do_not_hide_failing_entries() {
        let start = runtime::now();
        let mut faults = FollowerFaults::default();
        faults.note_failed_entries("first".to_owned(), start);
        assert_eq!(faults.lasting_error(start + LASTING), None);

        faults.note_failed_entries("second".to_owned(), start + LASTING);
        faults.note_heartbeat(None, start + LASTING);
        assert_eq!(faults.lasting_error(start + LASTING), Some("second"));
        assert_eq!(faults.lasting_error(start + LASTING + RECENT), None);
    }

    #[test]
    fn a_follower_that_returns_has_no_error_while_it_catches_up() {
        let start = runtime::now();
        let mut faults = FollowerFaults::default();
        for now in [start, start + LASTING] {
            faults.note_heartbeat(Some("silent".to_owned()), now);
            faults.note_failed_entries("no snapshot".to_owned(), now);
        }
        assert_eq!(faults.lasting_error(start + LASTING), Some("silent"));

        faults.note_heartbeat(None, start + LASTING);
        assert_eq!(faults.lasting_error(start + LASTING), None);
    }
}
