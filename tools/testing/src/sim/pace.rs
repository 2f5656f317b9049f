//! How much the links between simulated machines carry, and how long that takes.

use std::collections::{BTreeMap, BTreeSet};

use super::network::Host;

/// The size of a packet's headers.
const HEADER_BYTES: u64 = 60;

/// One direction of a slow link.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Pace {
    /// All connections share it.
    pub bytes_per_ms: u64,
    /// The additional latency of a packet.
    pub delay_ms: u64,
}

/// All links.
#[derive(Debug, Default)]
pub struct Paces {
    slow: BTreeMap<(Host, Host), Pace>,
    /// When everything that was sent so far has left, in microseconds.
    free_at_us: BTreeMap<(Host, Host), u64>,
    carried: BTreeMap<(Host, Host), u64>,
}

impl Paces {
    /// Sets both directions of the link between two machines; `None`: no limit.
    pub fn set(&mut self, a: Host, b: Host, pace: Option<Pace>) {
        for way in [(a, b), (b, a)] {
            match pace {
                Some(pace) => self.slow.insert(way, pace),
                None => self.slow.remove(&way),
            };
        }
    }

    /// Removes the limits of all links. Returns those that had one.
    pub fn clear(&mut self) -> BTreeSet<(Host, Host)> {
        self.free_at_us.clear();
        std::mem::take(&mut self.slow).into_keys().collect()
    }

    /// Sends `bytes` bytes over a link. Returns by how many milliseconds later than usual they arrive.
    pub fn carry(&mut self, now_ms: u64, way: (Host, Host), bytes: usize) -> u64 {
        let bytes = bytes as u64 + HEADER_BYTES;
        *self.carried.entry(way).or_default() += bytes;
        let Some(pace) = self.slow.get(&way) else { return 0 };
        let free_at_us = self.free_at_us.entry(way).or_default();
        *free_at_us = (*free_at_us).max(now_ms * 1_000) + bytes * 1_000 / pace.bytes_per_ms.max(1);
        free_at_us.div_ceil(1_000) - now_ms + pace.delay_ms
    }

    /// How many bytes one machine has sent to another.
    pub fn carried(&self, from: Host, to: Host) -> u64 {
        self.carried.get(&(from, to)).copied().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn packets_wait_for_those_before_them_on_the_same_way_only() {
        let mut paces = Paces::default();
        assert_eq!(paces.carry(5, (0, 1), 1_000_000), 0);
        paces.set(0, 1, Some(Pace { bytes_per_ms: 100, delay_ms: 7 }));
        let bytes = 1_000 - HEADER_BYTES as usize;
        assert_eq!(paces.carry(5, (0, 1), bytes), 17);
        assert_eq!(paces.carry(5, (0, 1), bytes), 27);
        assert_eq!(paces.carry(5, (1, 0), bytes), 17);
        assert_eq!(paces.carry(5, (0, 2), bytes), 0);
        assert_eq!(paces.carry(100, (0, 1), bytes), 17);
        assert_eq!(paces.clear(), BTreeSet::from([(0, 1), (1, 0)]));
        assert_eq!(paces.carry(100, (0, 1), bytes), 0);
        assert_eq!(paces.carried(1, 0), 1_000);
    }
}
