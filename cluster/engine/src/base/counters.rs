//! What a node counts for its metrics. Nothing here is touched by a read.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// A commit takes 0.1 to 2 ms, so the buckets begin below that. They double up to 13 s.
const FIRST_BOUND_US: u64 = 50;
const BOUNDS: usize = 19;

/// They outlive the incarnations of the node.
#[derive(Default)]
pub struct Counters {
    pub writes_committed: Count,
    pub writes_conflicted: Count,
    pub writes_rejected: Count,
    pub writes_unknown: Count,
    pub writes_overloaded: Count,
    pub writes_without_quorum: Count,
    pub write_times: Timings,
    pub sync_times: Timings,
    pub apply_times: Timings,
    pub leader_changes: Count,
    pub(crate) snapshots_installed: Count,
    pub connections_refused: Count,
    pub verify_mismatches: Count,
    pub last_backup_unix_ms: Count,
    pub calls_failed: Count,
    pub calls_refused: Count,
    pub call_times: Timings,
}

#[derive(Default)]
pub struct Count(AtomicU64);

impl Count {
    pub fn add(&self, more: u64) {
        self.0.fetch_add(more, Ordering::Relaxed);
    }

    pub fn raise_to(&self, value: u64) {
        self.0.fetch_max(value, Ordering::Relaxed);
    }

    pub fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

/// The counts behind a [`Histogram`].
#[derive(Default)]
pub struct Timings {
    counts: [Count; BOUNDS + 1],
    sum_us: Count,
}

impl Timings {
    pub fn note(&self, took: Duration) {
        let us = u64::try_from(took.as_micros()).unwrap_or(u64::MAX);
        let bucket = u64::BITS - (us.saturating_sub(1) / FIRST_BOUND_US).leading_zeros();
        self.counts.get(bucket as usize).unwrap_or(&self.counts[BOUNDS]).add(1);
        self.sum_us.add(us);
    }

    pub fn histogram(&self) -> Histogram {
        Histogram { counts: self.counts.iter().map(Count::get).collect(), sum_us: self.sum_us.get() }
    }
}

/// How long something took, in buckets whose bounds double from 50 µs to 13 s.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Histogram {
    counts: Vec<u64>,
    sum_us: u64,
}

impl Histogram {
    /// How many times were measured.
    pub fn count(&self) -> u64 {
        self.counts.iter().sum()
    }

    /// Their sum.
    pub fn sum(&self) -> Duration {
        Duration::from_micros(self.sum_us)
    }

    /// The upper bound of each bucket in seconds, and the number of times in that bucket alone. The last bound is infinite.
    pub fn buckets(&self) -> impl Iterator<Item = (f64, u64)> {
        let bound = |at: usize| if at < BOUNDS { (FIRST_BOUND_US << at) as f64 / 1e6 } else { f64::INFINITY };
        self.counts.iter().enumerate().map(move |(at, count)| (bound(at), *count))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_is_counted_under_the_lowest_bound_that_it_does_not_exceed() {
        for (us, bound) in
            [(0, 50e-6), (50, 50e-6), (51, 100e-6), (100, 100e-6), (101, 200e-6), (13_107_201, f64::INFINITY)]
        {
            let timings = Timings::default();
            timings.note(Duration::from_micros(us));
            let used: Vec<_> = timings.histogram().buckets().filter(|(_, count)| *count > 0).collect();
            assert_eq!(used, [(bound, 1)], "{us} µs");
        }
    }
}
