//! The processor time that the host of a virtual machine gives to other guests. Such time slows a measurement by much more than
//! its share, because each hand-over between threads may wait for the host.

use std::path::Path;

use crate::files;

const LIMIT_PERCENT: u64 = 5;

/// The ticks of all processors since the machine's start.
pub(super) struct ProcessorTicks {
    all: u64,
    stolen: u64,
}

impl ProcessorTicks {
    pub(super) fn now() -> Result<Self, String> {
        let statistics = files::read(Path::new("/proc/stat"))?;
        Self::parse(&statistics).ok_or_else(|| "/proc/stat does not begin with the ticks of `cpu`".to_owned())
    }

    /// The eighth number is the stolen time. The later numbers count ticks of the first two again.
    fn parse(statistics: &str) -> Option<Self> {
        let numbers = statistics.strip_prefix("cpu ")?.split_whitespace().take(8);
        let ticks: Vec<u64> = numbers.map(|number| number.parse().ok()).collect::<Option<_>>()?;
        Some(Self { all: ticks.iter().sum(), stolen: *ticks.get(7)? })
    }

    pub(super) fn check_quiet_since(&self, earlier: &Self) -> Result<(), String> {
        let all = self.all.saturating_sub(earlier.all);
        let stolen = self.stolen.saturating_sub(earlier.stolen);

        let percent = (100 * stolen).checked_div(all).unwrap_or(0);
        if percent <= LIMIT_PERCENT {
            return Ok(());
        }
        Err(format!(
            "the host has taken {percent} % of this virtual machine's processor time, and the limit is {LIMIT_PERCENT} %; \
             measure again when `vmstat` shows less steal time"
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::ProcessorTicks;

    #[test]
    fn only_the_time_stolen_during_a_measurement_counts() {
        let ticks = |line: &str| ProcessorTicks::parse(line).unwrap();
        let earlier = ticks("cpu  100 0 100 100 0 0 0 700 0 0\ncpu0 1");

        assert_eq!(ticks("cpu  150 0 120 125 0 0 0 705 50 0").check_quiet_since(&earlier), Ok(()));
        assert_eq!(earlier.check_quiet_since(&earlier), Ok(()));

        let busy = ticks("cpu  150 0 120 110 0 0 0 720 50 0");
        assert!(busy.check_quiet_since(&earlier).unwrap_err().contains("taken 20 %"));
        assert!(ProcessorTicks::parse("cpu  1 2 3\ncpu0 1 2 3 4 5").is_none());
    }
}
