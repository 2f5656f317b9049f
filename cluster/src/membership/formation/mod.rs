//! How nodes find each other, and which of them forms the cluster.
//!
//! The [guide](crate::guide::forming) says what to set.

mod api;
pub(crate) mod autocluster;
mod decision;
pub(crate) mod probe;
pub(crate) mod state;
pub(crate) mod status;

pub use status::{DiscoveryPhase, DiscoveryStatus};
pub use tabularaft_discovery::*;
