//! The figures of a trial.

use std::collections::BTreeMap;
use std::fmt;

use super::history::MS;

/// The figures of a trial whose outcomes were all correct.
#[derive(Debug, Default)]
pub struct Report {
    pub(crate) counts: BTreeMap<&'static str, u64>,
    times: BTreeMap<&'static str, Vec<u64>>,
    /// The name of some times, a percentile, and its limit.
    limits: Vec<(&'static str, usize, u64)>,
}

impl Report {
    pub(super) fn count(&mut self, what: &'static str) {
        *self.counts.entry(what).or_default() += 1;
    }

    pub(super) fn require(&self, what: &str, minimum: u64) -> Result<(), String> {
        match self.counts.get(what).copied().unwrap_or_default() {
            count if count < minimum => Err(format!("only {count} {what}; the minimum is {minimum}")),
            _ => Ok(()),
        }
    }

    pub(super) fn add_times(&mut self, what: &'static str, times: impl IntoIterator<Item = u64>) {
        let all = self.times.entry(what).or_default();
        all.extend(times);
        all.sort_unstable();
    }

    pub(super) fn percentile(&self, what: &str, percent: usize) -> Option<u64> {
        let times = self.times.get(what)?;
        times.get((times.len() * percent).div_ceil(100).saturating_sub(1)).copied()
    }

    pub(super) fn limit(&mut self, what: &'static str, percent: usize, limit: u64) {
        self.limits.push((what, percent, limit));
    }

    pub(crate) fn worst_ms(&self) -> impl Iterator<Item = (&'static str, u64)> {
        self.times.iter().filter_map(|(what, times)| Some((*what, times.last()? / MS)))
    }

    /// A time that has a limit and was never measured fails too.
    pub(crate) fn check_limits(&self) -> Result<(), String> {
        self.limits.iter().try_for_each(|&(what, percent, limit)| match self.percentile(what, percent) {
            Some(time) if time <= limit => Ok(()),
            Some(time) => Err(format!("{what}: p{percent} is {}, the limit is {}", ms(time), ms(limit))),
            None => Err(format!("{what}: not measured")),
        })
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.counts.iter().try_for_each(|(what, count)| writeln!(f, "{count:>8} {what}"))?;
        for (what, times) in &self.times {
            let [min, median, p99, max] =
                [0, 50, 99, 100].map(|percent| ms(self.percentile(what, percent).unwrap_or_default()));
            write!(f, "{what}, {} samples: min {min}, median {median}, p99 {p99}, max {max}", times.len())?;
            match self.limits.iter().find(|(limited, ..)| limited == what) {
                Some((_, percent, limit)) => writeln!(f, " (limit of p{percent}: {})", ms(*limit))?,
                None => writeln!(f)?,
            }
        }
        Ok(())
    }
}

fn ms(time: u64) -> String {
    format!("{:.1}", time as f64 / MS as f64)
}
