//! Write gaps while a majority of the voters was alive, and the faults during them.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// The longest allowed write gap while a majority is alive, on an otherwise idle machine.
pub(super) const GAP_MAX: Duration = Duration::from_secs(5);

/// The fault that is active from a moment on.
#[derive(Debug, Clone, Copy)]
pub(super) struct Period {
    pub(super) from: Instant,
    pub(super) fault: &'static str,
    /// Whether a majority of the voters runs and is connected.
    pub(super) has_majority: bool,
}

/// A time without an acknowledged write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Gap {
    pub(super) from: Instant,
    pub(super) length: Duration,
}

/// The longest gap for each fault, of those with a majority alive throughout. `writes` holds the times of
/// acknowledged writes, and of the start and end of the observation; both lists are sorted.
pub(super) fn longest_by_fault(writes: &[Instant], periods: &[Period]) -> BTreeMap<&'static str, Gap> {
    let mut longest: BTreeMap<&'static str, Gap> = BTreeMap::new();
    for pair in writes.windows(2) {
        let [last, next] = pair else { continue };
        for (fault, gap) in with_majority(*last, *next, periods) {
            let known = longest.entry(fault).or_insert(gap);
            if gap.length > known.length {
                *known = gap;
            }
        }
    }
    longest
}

/// The parts between two writes with a majority alive, each with the fault that began in it or was active already.
fn with_majority(last: Instant, next: Instant, periods: &[Period]) -> Vec<(&'static str, Gap)> {
    let mut parts: Vec<(&'static str, Gap)> = Vec::new();
    let mut had_majority = false;
    let mut has_begun = false;
    for (number, period) in periods.iter().enumerate() {
        let until = periods.get(number + 1).map_or(next, |following| following.from.min(next));
        let from = period.from.max(last);
        if from >= until {
            continue;
        }
        let begins = period.from > last;
        match parts.last_mut().filter(|_| had_majority && period.has_majority) {
            Some((fault, gap)) => {
                gap.length = until - gap.from;
                if begins && !has_begun {
                    *fault = period.fault;
                }
                has_begun |= begins;
            }
            None if period.has_majority => {
                parts.push((period.fault, Gap { from, length: until - from }));
                has_begun = begins;
            }
            None => {}
        }
        had_majority = period.has_majority;
    }
    parts
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The longest gaps in milliseconds.
    fn longest(writes_ms: &[u64], periods: &[(u64, &'static str, bool)]) -> Vec<(&'static str, u64, u64)> {
        let began = Instant::now();
        let at = |ms: &u64| began + Duration::from_millis(*ms);
        let writes: Vec<Instant> = writes_ms.iter().map(at).collect();
        let period = |(from_ms, fault, has_majority): &(u64, &'static str, bool)| Period {
            from: at(from_ms),
            fault,
            has_majority: *has_majority,
        };
        let periods: Vec<Period> = periods.iter().map(period).collect();
        let ms = |duration: Duration| duration.as_millis() as u64;
        let found = longest_by_fault(&writes, &periods);
        found.into_iter().map(|(fault, gap)| (fault, ms(gap.from - began), ms(gap.length))).collect()
    }

    #[test]
    fn a_gap_belongs_to_the_fault_that_began_in_it() {
        let periods = [(0, "nothing", true), (100, "kill", true), (900, "after kill", true)];
        assert_eq!(
            longest(&[0, 90, 700, 750, 950], &periods),
            [("after kill", 750, 200), ("kill", 90, 610), ("nothing", 0, 90)]
        );
    }

    #[test]
    fn time_without_a_majority_does_not_count_and_a_new_gap_begins_with_its_return() {
        let periods = [(0, "nothing", true), (100, "kill of two", false), (5_000, "after kill of two", true)];
        assert_eq!(
            longest(&[0, 99, 5_800], &periods),
            [("after kill of two", 5_000, 800), ("nothing", 0, 99)]
        );
    }
}
