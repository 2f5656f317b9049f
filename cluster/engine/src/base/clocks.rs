//! The time of day as this node knows it from its last comparison with the voters' clocks.
//!
//! Reads and jobs follow the node's own clock, unless the comparison has shown that clock to be wrong. Whatever deletes a
//! record follows the voters.

use std::sync::atomic::{AtomicI64, Ordering};

use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::sync::Notify;

use super::{logging, runtime};

/// Clocks that differ by less agree. It also covers the time that an answer takes.
pub const CLOCK_TOLERANCE_MS: u64 = 5_000;
pub(crate) const LEADER_COMPARES_EVERY: Duration = Duration::from_secs(5);
/// A clock that has strayed this far from the monotonic clock was set, or its machine was suspended.
const JUMP: Duration = Duration::from_millis(500);
/// The most by which the voters' earliest time is taken to lag only because their answers were on the way.
const ANSWER_LAG_MAX_MS: u64 = 250;

/// The time of day by the voters' clocks, in milliseconds since 1970.
///
/// The true time lies between the two bounds, unless most of the voters' clocks are wrong. The bounds usually differ by a round
/// trip. They are far apart if the clocks that have answered do not decide the time: for example, one of three voters is down, and
/// the other two disagree.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct MajorityTime {
    /// A majority of the clocks has passed this time. Compare a deadline with this bound.
    pub earliest_unix_ms: u64,
    /// A majority of the clocks has not passed this time. Compute a deadline from this bound.
    pub latest_unix_ms: u64,
}

/// The last comparison of one replica.
#[derive(Default)]
pub struct Clocks {
    last: Mutex<Option<Comparison>>,
    /// What this node's clock lacks; 0 unless the clock is wrong. Apart from `last`, so that a read takes no lock.
    correction_ms: AtomicI64,
    /// A request waits for a comparison.
    pub(crate) wanted: Notify,
}

#[derive(Debug, Clone, Copy)]
struct Comparison {
    at: Instant,
    /// What this node's clock showed then, and what a majority of the voters' clocks had passed.
    own: Duration,
    agreed: Duration,
    /// The clocks that answered disagreed, and no majority of them decided the time.
    is_undecided: bool,
}

impl Clocks {
    /// The time since 1970 for reads: this node's clock with its correction.
    pub fn corrected(&self) -> Duration {
        self.correct(runtime::unix_time())
    }

    /// As [`corrected`](Self::corrected), for an earlier time of this node's clock.
    pub fn correct(&self, own: Duration) -> Duration {
        let correction_ms = self.correction_ms.load(Ordering::Relaxed);
        let correction = runtime::ms(correction_ms.unsigned_abs());
        if correction_ms < 0 { own.saturating_sub(correction) } else { own.saturating_add(correction) }
    }

    /// The time since 1970 for the leader's decisions. `None` if no recent comparison holds; then one is made.
    pub(crate) fn agreed(&self) -> Option<Duration> {
        let agreed = self.agreed_within(2 * LEADER_COMPARES_EVERY);
        if agreed.is_none() {
            self.wanted.notify_one();
        }
        agreed
    }

    pub(crate) fn agreed_within(&self, age_max: Duration) -> Option<Duration> {
        let last = (*self.last.lock())?;
        let age = runtime::now().saturating_duration_since(last.at);
        let has_jumped = runtime::unix_time().abs_diff(last.own + age) >= JUMP;
        (age < age_max && !has_jumped).then_some(last.agreed + age)
    }

    pub(crate) fn is_undecided(&self) -> bool {
        self.last.lock().is_some_and(|last| last.is_undecided)
    }

    pub(crate) fn note(&self, voters: MajorityTime) {
        let own = runtime::unix_time();
        let is_undecided =
            voters.latest_unix_ms.saturating_sub(voters.earliest_unix_ms) >= CLOCK_TOLERANCE_MS;
        // A clock that was found wrong stays wrong while a voter is down, unless it was set.
        let corrected_ms = self.correct(own).as_millis() as u64;
        let keeps_correction = is_undecided
            && self.agreed_within(Duration::MAX).is_some()
            && correction_ms(corrected_ms, voters) == 0;
        *self.last.lock() =
            Some(Comparison { at: runtime::now(), own, agreed: agreed(own, voters), is_undecided });
        if keeps_correction {
            return;
        }

        let correction_ms = correction_ms(own.as_millis() as u64, voters);
        if self.correction_ms.swap(correction_ms, Ordering::Relaxed) == 0 && correction_ms != 0 {
            logging::warn!(
                correction_ms,
                "the clock of this node is wrong; its jobs and reads follow the other nodes"
            );
        }
    }
}

/// This node's clock counts if the answers cannot tell it from the others. So a write finds a record expired as soon as a read
/// on the leader does.
fn agreed(own: Duration, voters: MajorityTime) -> Duration {
    let MajorityTime { earliest_unix_ms, latest_unix_ms } = voters;
    // Both the clocks and the time since their answers are cut to milliseconds.
    let latest_ms = latest_unix_ms.saturating_add(2).min(earliest_unix_ms.saturating_add(ANSWER_LAG_MAX_MS));
    let is_alike = (earliest_unix_ms..=latest_ms).contains(&(own.as_millis() as u64));
    if is_alike { own } else { runtime::ms(earliest_unix_ms) }
}

/// A clock between the bounds is not known to be wrong, however far apart the bounds are.
fn correction_ms(own_unix_ms: u64, voters: MajorityTime) -> i64 {
    let nearest_ms = own_unix_ms.min(voters.latest_unix_ms).max(voters.earliest_unix_ms);
    if nearest_ms.abs_diff(own_unix_ms) < CLOCK_TOLERANCE_MS {
        0
    } else {
        nearest_ms.wrapping_sub(own_unix_ms) as i64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: u64 = 1_000_000;

    fn between(earliest_unix_ms: u64, latest_unix_ms: u64) -> MajorityTime {
        MajorityTime { earliest_unix_ms, latest_unix_ms }
    }

    #[test]
    fn only_a_majority_of_clocks_corrects_this_one() {
        for (voters, correction) in [
            (between(NOW, NOW), 0),
            (between(NOW - 90_000, NOW), 0),
            (between(NOW - 4_100, NOW - 4_000), 0),
            (between(NOW - 90_020, NOW - 90_000), -90_000),
            (between(NOW + 90_000, NOW + 90_020), 90_000),
        ] {
            assert_eq!(correction_ms(NOW, voters), correction, "{voters:?}");
        }
    }

    #[test]
    fn a_wrong_clock_stays_corrected_while_the_other_clocks_cannot_outvote_it() {
        let (clocks, own_ms) = (Clocks::default(), runtime::unix_ms());
        let true_ms = own_ms - 3_600_000;
        for (voters, is_undecided) in [(between(true_ms, true_ms), false), (between(true_ms, own_ms), true)] {
            clocks.note(voters);
            assert!(clocks.corrected() < runtime::ms(true_ms + 600_000), "{voters:?}");
            assert_eq!(clocks.is_undecided(), is_undecided);
        }
    }

    #[test]
    fn the_leaders_clock_deletes_only_if_the_answers_confirm_it() {
        for (voters, expected) in [
            (between(NOW - 40, NOW + 40), NOW),
            (between(NOW - 90_000, NOW), NOW - 90_000),
            (between(NOW - 100, NOW - 90), NOW - 100),
            (between(NOW + 100, NOW + 110), NOW + 100),
        ] {
            assert_eq!(agreed(runtime::ms(NOW), voters), runtime::ms(expected), "{voters:?}");
        }
    }
}
