//! The wall clock, by which messages, sessions and bans expire. Brokers need clocks that agree within about a second.

use crate::runtime;

/// Milliseconds since 1970.
pub(crate) fn unix_ms() -> u64 {
    runtime::own_unix_ms()
}

/// The time that is `seconds` after `unix_ms`.
pub(crate) fn after(unix_ms: u64, seconds: u32) -> u64 {
    unix_ms.saturating_add(u64::from(seconds) * 1_000)
}
