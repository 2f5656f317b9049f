//! The age of records, without a time in each row: when which versions were written, by a clock of the cluster's
//! own.
//!
//! The cluster's clock counts milliseconds that have certainly passed. While a table has a time to live (TTL), the
//! leader regularly logs the time of the clock, with a version up to which everything was written by then. So a
//! record is at least as old as the first of these marks that covers its version. Marks that make an age only a
//! little more precise are dropped, so few are kept, however many TTLs there are.

use serde::{Deserialize, Serialize};

/// A mark is dropped when the gap that it leaves is at most this part of the age of the gap's younger end.
const GAP_PER_AGE: u64 = 16;

/// Everything up to a version was written at or before a time.
///
/// Persistent: the order of the fields is the format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClockMark {
    /// The version.
    pub version: u64,
    /// The time, by the cluster's clock.
    pub at_ms: u64,
}

/// The clock and its marks, oldest first: versions and times ascend.
///
/// Persistent: the order of the fields is the format.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct VersionClock {
    /// The time that was logged last; `None`: none was. Not less than any mark's time.
    logged_ms: Option<u64>,
    marks: Vec<ClockMark>,
}

impl VersionClock {
    pub(crate) fn logged_ms(&self) -> Option<u64> {
        self.logged_ms
    }

    pub(crate) fn last_mark(&self) -> Option<ClockMark> {
        self.marks.last().copied()
    }

    /// Logs the time `at_ms`, by which all versions up to `version` were written.
    pub(crate) fn log(&mut self, version: u64, at_ms: u64) {
        let at_ms = self.logged_ms.map_or(at_ms, |logged| logged.max(at_ms));
        self.logged_ms = Some(at_ms);
        match self.marks.last() {
            // Versions that were covered before keep their age.
            Some(last) if last.version >= version => {}
            _ => self.marks.push(ClockMark { version, at_ms }),
        }
        self.thin_out(at_ms);
    }

    fn thin_out(&mut self, now_ms: u64) {
        let mut kept: Vec<ClockMark> = Vec::with_capacity(self.marks.len());
        let mut marks = std::mem::take(&mut self.marks).into_iter().peekable();
        while let Some(mark) = marks.next() {
            let is_needless = kept.last().zip(marks.peek()).is_some_and(|(before, after)| {
                (after.at_ms - before.at_ms) * GAP_PER_AGE <= now_ms - after.at_ms
            });
            if !is_needless {
                kept.push(mark);
            }
        }
        self.marks = kept;
    }

    /// The greatest version that is certain to have been written at or before a time.
    pub(crate) fn written_by(&self, at_ms: u64) -> Option<u64> {
        let covered = self.marks.partition_point(|mark| mark.at_ms <= at_ms);
        covered.checked_sub(1).and_then(|at| self.marks.get(at)).map(|mark| mark.version)
    }

    /// The time of the first mark after a time.
    pub(crate) fn next_mark(&self, after_ms: u64) -> Option<u64> {
        let next = self.marks.partition_point(|mark| mark.at_ms <= after_ms);
        self.marks.get(next).map(|mark| mark.at_ms)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_version_is_as_old_as_the_first_mark_that_covers_it() {
        let mut clock = VersionClock::default();
        assert_eq!(clock.written_by(u64::MAX), None);
        clock.log(10, 1_000);
        clock.log(20, 2_000);
        assert_eq!(clock.written_by(999), None);
        assert_eq!(clock.written_by(1_000), Some(10));
        assert_eq!(clock.written_by(1_999), Some(10));
        assert_eq!(clock.written_by(2_000), Some(20));
        assert_eq!([0, 1_000, 2_000].map(|after| clock.next_mark(after)), [Some(1_000), Some(2_000), None]);
    }

    #[test]
    fn a_clock_never_goes_back_and_continues_while_nothing_is_written() {
        let mut clock = VersionClock::default();
        clock.log(10, 5_000);
        clock.log(20, 1_000);
        assert_eq!(clock.last_mark(), Some(ClockMark { version: 20, at_ms: 5_000 }));
        clock.log(20, 9_000);
        assert_eq!(clock.last_mark(), Some(ClockMark { version: 20, at_ms: 5_000 }));
        assert_eq!(clock.logged_ms(), Some(9_000));
    }

    #[test]
    fn a_month_of_marks_ten_times_a_second_is_a_few_hundred_marks_that_tell_every_age_to_a_sixteenth() {
        let (mut clock, mut version) = (VersionClock::default(), 0);
        let month_ms = 30 * 24 * 3_600 * 1_000;
        // Ten times a second in the last hour; a thousandth as often before, so that the test does not take a month.
        let days = (0..month_ms).step_by(1_000_000).chain((month_ms..month_ms + 3_600_000).step_by(100));
        let mut now_ms = 0;
        for at_ms in days {
            (now_ms, version) = (at_ms, version + 1);
            clock.log(version, at_ms);
        }
        assert!(clock.marks.len() < 700, "{} marks", clock.marks.len());
        for age_ms in [1_000, 60_000, 3_500_000] {
            let written_by = clock.written_by(now_ms - age_ms).expect("there are older marks");
            let exact = version - age_ms / 100;
            assert!(written_by <= exact, "too old");
            assert!(
                (exact - written_by) * 100 <= age_ms / GAP_PER_AGE + 200,
                "{age_ms}: {written_by}, {exact}"
            );
        }
    }

    proptest! {
        #[test]
        fn no_version_is_ever_taken_for_older_than_it_is_or_for_much_younger(
            steps in proptest::collection::vec((0_u64..5, 0_u64..500, any::<bool>()), 1..2_000),
        ) {
            let (mut clock, mut version, mut now) = (VersionClock::default(), 0, 0);
            // When each version was written, and the first mark after it.
            let mut written: Vec<(u64, Option<u64>)> = Vec::new();
            for (versions, ms, marks) in steps {
                now += ms;
                for _ in 0..versions {
                    version += 1;
                    written.push((now, None));
                }
                if marks {
                    clock.log(version, now);
                    written.iter_mut().filter(|(_, marked)| marked.is_none()).for_each(|(_, marked)| *marked = Some(now));
                }
            }
            for at in (0..=now).step_by(97) {
                let upto = clock.written_by(at).unwrap_or(0) as usize;
                prop_assert!(written[..upto].iter().all(|(at_ms, _)| *at_ms <= at));
                // A version that does not count as this old was marked later, or not much earlier.
                let earlier = (now - at) / GAP_PER_AGE;
                for (_, marked) in &written[upto..] {
                    prop_assert!(marked.is_none_or(|marked| marked + earlier >= at), "{marked:?} at {at} of {now}");
                }
            }
        }
    }
}
