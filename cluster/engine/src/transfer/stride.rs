//! How many bytes of a copy travel in one round trip. See decision 0044.

use std::time::Duration;

pub(crate) const STRIDE_BYTES_MAX: usize = 8 << 20;
/// A stride takes at most this long beyond the round trip, since heartbeats wait behind it on a slow link.
const BUSY_MAX: Duration = Duration::from_millis(120);
/// One step changes the size by at most this factor.
const STEP_MAX: f64 = 4.0;
/// After this many smallest strides in a row, the route may have become longer.
const SMALLEST_STRIDES_MAX: u32 = 32;

/// It grows until waiting for the link is a quarter of the time. So it stays small nearby, and on a slow link.
pub struct Stride {
    bytes: usize,
    bytes_min: usize,
    round_trip: Duration,
    smallest_strides: u32,
}

impl Stride {
    pub fn new(bytes_min: usize) -> Self {
        Self { bytes: bytes_min, bytes_min, round_trip: Duration::MAX, smallest_strides: 0 }
    }

    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// The quickest exchange stands for the round trip, so a small one should come first.
    pub fn note(&mut self, bytes: usize, took: Duration) {
        self.round_trip = self.round_trip.min(took);
        if bytes < self.bytes / 2 {
            return;
        }
        let wanted = (3 * self.round_trip).min(BUSY_MAX);
        let busy = took.saturating_sub(self.round_trip).max(Duration::from_micros(1));
        let factor = wanted.div_duration_f64(busy).clamp(1.0 / STEP_MAX, STEP_MAX);
        self.bytes = ((bytes as f64 * factor) as usize).clamp(self.bytes_min, STRIDE_BYTES_MAX);
        self.smallest_strides =
            if self.bytes == self.bytes_min { self.smallest_strides.saturating_add(1) } else { 0 };
    }

    /// Forgets a doubtful round trip. If it returns true, a small exchange should come next.
    pub(crate) fn begin_remeasuring(&mut self) -> bool {
        let is_due = self.smallest_strides >= SMALLEST_STRIDES_MAX;
        if is_due {
            *self = Self::new(self.bytes_min);
        }
        is_due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stride_is_large_only_on_a_link_that_is_far_and_fast() {
        let settled_kib = |round_trip_ms: f64, megabytes_a_second: f64| {
            let took = |bytes: usize| {
                Duration::from_secs_f64(round_trip_ms / 1e3 + bytes as f64 / 1e6 / megabytes_a_second)
            };
            let mut stride = Stride::new(256 << 10);
            stride.note(0, took(0));
            for _ in 0..4 {
                stride.note(stride.bytes(), took(stride.bytes()));
            }
            stride.bytes() >> 10
        };
        assert_eq!(settled_kib(40.0, 125.0), 8192);
        assert_eq!(settled_kib(40.0, 12.5), 1464);
        assert_eq!(settled_kib(200.0, 1.25), 256);
        assert_eq!(settled_kib(0.1, 500.0), 256);
    }
}
