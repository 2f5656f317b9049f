//! The wall clock, by which messages, sessions and bans expire. Brokers need clocks that agree within about a second.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// Milliseconds since 1970.
pub(crate) fn unix_ms() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_millis() as u64)
}

/// The time that is `seconds` after `unix_ms`.
pub(crate) fn after(unix_ms: u64, seconds: u32) -> u64 {
    unix_ms.saturating_add(u64::from(seconds) * 1_000)
}

/// The time until the clock next shows a multiple of `period`.
pub(crate) fn until_multiple_of(period: Duration) -> Duration {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    period.saturating_sub(Duration::from_nanos((now.as_nanos() % period.as_nanos()) as u64))
}
