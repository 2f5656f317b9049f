//! The state of a cluster that a client has seen, as messages carry it.

use serde::{Deserialize, Serialize};
use tabularaft_store::Position;

use crate::data::events::ClusterPosition;

/// The compact form of a `ClusterPosition`. The order of the fields decides which of two states is newer.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(from = "Parts", into = "Parts")]
pub(super) struct Seen {
    recoveries: u16,
    pub(super) applied: Position,
    pub(super) cluster: u128,
}

/// Wire format. The fixtures hold this tuple as a JSON array too.
type Parts = (u16, Position, u128);

impl Seen {
    /// Names the cluster, and is no newer than any of its states.
    pub(super) fn start_of(cluster: u128) -> Self {
        Self { cluster, ..Self::default() }
    }

    pub(super) fn from_position(position: ClusterPosition) -> Self {
        position.to_parts().into()
    }

    pub(super) fn to_position(self) -> ClusterPosition {
        ClusterPosition::from_parts(self.into())
    }
}

impl From<Parts> for Seen {
    fn from((recoveries, applied, cluster): Parts) -> Self {
        Self { recoveries, applied, cluster }
    }
}

impl From<Seen> for Parts {
    fn from(seen: Seen) -> Self {
        (seen.recoveries, seen.applied, seen.cluster)
    }
}
