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
pub(crate) struct ExpiryClock(RwLock<Option<Adjustment>>);

#[derive(Clone, Copy)]
struct Adjustment {
    at: Instant,
    time: ExpiryTime,
    own: OwnClockReading,
}

/// What this machine's clock has shown at one moment.
#[derive(Clone, Copy)]
pub(crate) struct OwnClockReading {
    at: Instant,
    unix_ms: u64,
}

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
        let Some(adjustment) = self.0.read().filter(|_| !Bug::OwnClockTrusted.is_back()) else {
            return ExpiryTime::exactly(runtime::own_unix_ms());
        };
        let time = adjustment.continued();

        // Until the voters are asked again, the new time of this machine may be their time too.
        if adjustment.own.is_set_since() {
            ExpiryTime { latest_ms: time.latest_ms.max(runtime::own_unix_ms()), ..time }
        } else {
            time
        }
    }

    /// Moves the clock only as far as the voters' bounds demand. So the clock stays right when a voter with a right clock goes down.
    /// `own` is from before the voters were asked.
    pub(crate) fn adjust(&self, earliest_ms: u64, latest_ms: u64, own: OwnClockReading) {
        let mut adjusted = self.0.write();
        let first = Adjustment {
            at: Instant::now(),
            time: ExpiryTime { earliest_ms, latest_ms, void_below_ms: 0 },
            own,
        };
        let adjustment = adjusted.get_or_insert(first);
        adjustment.own = own;

        // Each change rounds to a millisecond, which must not add up.
        let before = adjustment.continued();
        let time = before.within(earliest_ms, latest_ms);
        if time != before {
            *adjustment = Adjustment { time, ..first };
        }
        drop(adjusted);

        if time.earliest_ms.abs_diff(before.earliest_ms) >= TOLERANCE_MS {
            tracing::warn!(
                from_unix_ms = before.earliest_ms,
                to_unix_ms = time.earliest_ms,
                "the time by which messages and bans expire has jumped"
            );
        }
    }
}

impl Adjustment {
    fn continued(&self) -> ExpiryTime {
        self.time.later_by(self.at.elapsed().as_millis() as u64)
    }
}

impl OwnClockReading {
    pub(crate) fn now() -> Self {
        Self { at: Instant::now(), unix_ms: runtime::own_unix_ms() }
    }

    pub(crate) fn is_set_since(self) -> bool {
        runtime::own_unix_ms().abs_diff(self.unix_ms + self.at.elapsed().as_millis() as u64) >= TOLERANCE_MS
    }
}

impl ExpiryTime {
    pub(crate) fn exactly(unix_ms: u64) -> Self {
        Self { earliest_ms: unix_ms, latest_ms: unix_ms, void_below_ms: 0 }
    }

    pub(crate) fn deadline_in(self, seconds: u32) -> u64 {
        self.latest_ms.saturating_add(u64::from(seconds) * 1_000)
    }

    /// In milliseconds. A deadline between the two bounds has not passed, so it has time left.
    pub(crate) fn left_until(self, deadline_ms: u64) -> u64 {
        deadline_ms.checked_sub(self.latest_ms).unwrap_or(deadline_ms.saturating_sub(self.earliest_ms))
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
