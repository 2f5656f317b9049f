//! The versions of records, which never repeat across moves.

use serde::{Deserialize, Serialize};

/// The version of a record in a sharded table. It grows with each write, and when the record's slot moves.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Version {
    epoch: u64,
    in_shard: u64,
}

impl Version {
    /// There is no record.
    pub const ABSENT: Self = Self::new(0, 0);

    pub(crate) const fn new(epoch: u64, in_shard: u64) -> Self {
        Self { epoch, in_shard }
    }

    /// The version of another epoch is that of no record.
    pub(crate) fn in_epoch(self, epoch: u64) -> u64 {
        if self.epoch == epoch || self == Self::ABSENT { self.in_shard } else { u64::MAX }
    }
}
