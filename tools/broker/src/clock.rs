//! The time by which sessions, delayed wills, messages and bans expire: that of a majority of the voters' clocks.
//!
//! The time has two bounds, which are far apart only while the voters' clocks do not decide it. A deadline is computed from the
//! latest bound and compared with the earliest bound, so one wrong clock ends nothing early. Between two readings of the voters'
//! clocks, the bounds continue with the monotonic clock.

use parking_lot::RwLock;
use tokio::time::Instant;

use crate::bugs::Bug;
use crate::runtime;

/// Clocks that differ by less agree, and a clock that moves by more has been set.
pub(crate) const TOLERANCE_MS: u64 = 5_000;
/// When the clocks are set, another broker may stamp by the former time for so long.
const STRAGGLING_MS: u64 = 60_000;
/// The beginning of 2026. No broker ran before, so an earlier stamp has come from a clock that was not set yet.
const FIRST_TRUE_MS: u64 = 1_767_225_600_000;

/// Until its first [adjustment](Self::adjust) it shows this machine's time.
#[derive(Default)]
pub(crate) struct ExpiryClock(RwLock<Option<(Instant, ExpiryTime)>>);

/// One reading of the clock, in milliseconds since 1970.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ExpiryTime {
    pub(crate) earliest_ms: u64,
    pub(crate) latest_ms: u64,
    /// The clocks have been set forward since they showed the times below.
    void_below_ms: u64,
}

impl ExpiryClock {
    pub(crate) fn now(&self) -> ExpiryTime {
        match *self.0.read() {
            Some((at, time)) if !Bug::OwnClockTrusted.is_back() => {
                time.later_by(at.elapsed().as_millis() as u64)
            }
            _ => ExpiryTime::exactly(runtime::own_unix_ms()),
        }
    }

    /// Moves the clock only as far as the voters' bounds demand. So the clock stays right when a voter with a right clock goes down.
    pub(crate) fn adjust(&self, earliest_ms: u64, latest_ms: u64) {
        let mut adjusted = self.0.write();
        let (at, time) = adjusted
            .get_or_insert_with(|| (Instant::now(), ExpiryTime { earliest_ms, latest_ms, void_below_ms: 0 }));
        let before = time.later_by(at.elapsed().as_millis() as u64);

        // Each change rounds to a millisecond, which must not add up.
        let after = before.within(earliest_ms, latest_ms);
        if after != before {
            *adjusted = Some((Instant::now(), after));
        }
    }
}

impl ExpiryTime {
    pub(crate) fn exactly(unix_ms: u64) -> Self {
        Self { earliest_ms: unix_ms, latest_ms: unix_ms, void_below_ms: 0 }
    }

    pub(crate) fn deadline_in(self, seconds: u32) -> u64 {
        self.latest_ms.saturating_add(u64::from(seconds) * 1_000)
    }

    /// Whether the time since the stamp is unknown, because the clocks have been set forward meanwhile.
    pub(crate) fn is_void(self, stamp_ms: u64) -> bool {
        stamp_ms < self.void_below_ms || (stamp_ms < FIRST_TRUE_MS && FIRST_TRUE_MS <= self.earliest_ms)
    }

    fn later_by(self, ms: u64) -> Self {
        Self {
            earliest_ms: self.earliest_ms.saturating_add(ms),
            latest_ms: self.latest_ms.saturating_add(ms),
            ..self
        }
    }

    fn within(self, earliest_ms: u64, latest_ms: u64) -> Self {
        let void_below_ms = if earliest_ms.saturating_sub(self.latest_ms) >= TOLERANCE_MS {
            self.latest_ms.saturating_add(STRAGGLING_MS).min(earliest_ms)
        } else if latest_ms < self.void_below_ms {
            0
        } else {
            self.void_below_ms
        };
        let [earliest_ms, latest_ms] =
            [self.earliest_ms, self.latest_ms].map(|bound_ms| bound_ms.max(earliest_ms).min(latest_ms));
        Self { earliest_ms, latest_ms, void_below_ms }
    }
}
