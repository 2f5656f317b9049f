//! How much one call to another broker carries: enough to use a long link, and little enough for a slow link.
//!
//! Everything else for that broker waits behind the call, also the last message of a client that is moving elsewhere.

use std::time::Duration;

use crate::chunks::CHUNK_BYTES;

const BYTES_MIN: usize = 16 << 10;
const BYTES_AT_FIRST: usize = 64 << 10;
/// How much longer than the quickest call a call may take.
const BUSY_MAX: Duration = Duration::from_millis(100);

pub(super) struct CallSize {
    bytes: usize,
    quickest: Duration,
}

impl Default for CallSize {
    fn default() -> Self {
        Self { bytes: BYTES_AT_FIRST, quickest: Duration::MAX }
    }
}

impl CallSize {
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn note(&mut self, sent_bytes: usize, took: Duration) {
        // If even the smallest calls are slow, the route has become longer.
        self.quickest = if self.bytes == BYTES_MIN { took } else { self.quickest.min(took) };

        let busy = took - self.quickest;
        if busy > BUSY_MAX {
            self.bytes = (self.bytes / 2).max(BYTES_MIN);
        } else if busy < BUSY_MAX / 2 && sent_bytes >= self.bytes / 2 {
            self.bytes = (self.bytes * 2).min(CHUNK_BYTES);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The time of a call after the size has adapted to a link.
    fn settle(size: &mut CallSize, trip_ms: usize, bytes_per_ms: usize) -> usize {
        for _ in 0..20 {
            size.note(size.bytes(), Duration::from_millis((trip_ms + size.bytes() / bytes_per_ms) as u64));
        }
        trip_ms + size.bytes() / bytes_per_ms
    }

    #[test]
    fn calls_fill_a_long_link_and_stay_short_on_a_slow_link() {
        let mut size = CallSize::default();
        assert!(settle(&mut size, 1, 1_250) < 200);

        settle(&mut size, 300, 100_000);
        assert_eq!(size.bytes(), CHUNK_BYTES);
        assert!(settle(&mut size, 1, 90) < 500);
    }
}
