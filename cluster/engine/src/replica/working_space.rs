//! The *working space* of a node: the free space that its log and its checkpoints need beside the tables. A pure core.
//!
//! The settings decide that space, unless the volume is small. Everything that makes up the working space then shrinks
//! with the volume, so that the smaller reserves still hold what the node writes.
//!
//! | volume | checkpoint after, and kept log | segment | working space | reserve of bulk writes |
//! |---|---|---|---|---|
//! | 512 MiB or more, default settings | 64 MiB | 8 MiB | 48 MiB | 54 MiB |
//! | 256 MiB | 32 MiB | 4 MiB | 24 MiB | 27 MiB |
//! | 128 MiB | 16 MiB | 2 MiB | 16 MiB | 18 MiB |

use super::Replica;
use crate::base::simulation::{self, Mutation};
use crate::config::node::NodeConfig;

/// No part of the working space is planned larger than this fraction of the volume.
const VOLUME_FRACTION: u64 = 8;
/// A smaller part would save nothing, because a segment has this size at least.
const PART_BYTES_MIN: u64 = 1 << 20;
/// A log of three segments, and a checkpoint of as much.
const WORKING_SEGMENTS: u64 = 6;
/// What fast writers add between two checks of the volumes.
const UNCHECKED_BYTES: u64 = 24 << 20;
/// A bulk write leaves this fraction more than the working space, so that the volume is not nearly full right after it.
const BULK_MARGIN_FRACTION: u64 = 8;

/// The sizes with which a node works on its volume. They hold for one incarnation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct WorkingSpace {
    /// The setting, as far as the volume allows it.
    pub checkpoint_bytes: u64,
    /// The setting, as far as the volume allows it.
    pub log_keep_bytes: u64,
    pub segment_bytes: u64,
    /// With less free space beside the log, the volume is nearly full.
    pub bytes: u64,
}

impl WorkingSpace {
    /// `capacity_bytes` is the size of the whole volume, or `u64::MAX` if that is not known.
    pub fn of(config: &NodeConfig, capacity_bytes: u64) -> Self {
        let part_bytes_max = (capacity_bytes / VOLUME_FRACTION).max(PART_BYTES_MIN);
        let checkpoint_bytes = config.checkpoint_bytes.min(part_bytes_max);
        let log_keep_bytes = config.log_keep_bytes.min(part_bytes_max);
        let segment_bytes = NodeConfig::segment_bytes_for(checkpoint_bytes.max(log_keep_bytes));

        let bytes = (WORKING_SEGMENTS * segment_bytes).max(UNCHECKED_BYTES.min(part_bytes_max));
        Self { checkpoint_bytes, log_keep_bytes, segment_bytes, bytes }
    }

    /// What a copy, a restore or the build of an index leaves free.
    pub fn bulk_reserve_bytes(self) -> u64 {
        if simulation::has(Mutation::VolumeUnwatched) {
            0
        } else {
            self.bytes + self.bytes / BULK_MARGIN_FRACTION
        }
    }
}

impl Replica {
    pub fn working_space(&self) -> WorkingSpace {
        WorkingSpace::of(&self.config, self.store.capacity_bytes())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;

    fn in_mib(capacity_bytes: u64) -> [u64; 5] {
        let space = WorkingSpace::of(&NodeConfig::default(), capacity_bytes);
        let WorkingSpace { checkpoint_bytes, log_keep_bytes, segment_bytes, bytes } = space;
        [checkpoint_bytes, log_keep_bytes, segment_bytes, bytes, space.bulk_reserve_bytes()]
            .map(|bytes| bytes / MIB)
    }

    #[test]
    fn the_settings_decide_on_a_large_volume_and_the_size_on_a_small_one() {
        assert_eq!(in_mib(u64::MAX), [64, 64, 8, 48, 54]);
        assert_eq!(in_mib(512 * MIB), [64, 64, 8, 48, 54]);
        assert_eq!(in_mib(256 * MIB), [32, 32, 4, 24, 27]);
        assert_eq!(in_mib(128 * MIB), [16, 16, 2, 16, 18]);
    }

    #[test]
    fn with_any_settings_the_working_space_holds_six_segments_and_takes_at_most_an_eighth_of_the_volume() {
        for setting in [64 << 10, 8 * MIB, 64 * MIB, u64::MAX] {
            let config =
                NodeConfig { checkpoint_bytes: setting, log_keep_bytes: setting, ..NodeConfig::default() };
            for capacity_bytes in (48..9_000).step_by(7).map(|mib| mib * MIB) {
                let space = WorkingSpace::of(&config, capacity_bytes);
                assert!((6 * space.segment_bytes..=capacity_bytes / 8).contains(&space.bytes), "{space:?}");
                assert!(space.checkpoint_bytes <= setting && space.log_keep_bytes <= setting, "{space:?}");
            }
        }
    }
}
