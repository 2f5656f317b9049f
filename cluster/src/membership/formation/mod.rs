//! Discovery, and who forms a cluster. Its public names are those of `tabularaft::discovery`.

mod api;
pub(crate) mod autocluster;
mod decision;
pub(crate) mod probe;
pub(crate) mod restraint;
pub(crate) mod state;
pub(crate) mod status;

pub use status::{DiscoveryPhase, DiscoveryStatus};
pub use tabularaft_discovery::*;
