//! Discovery, and who forms a cluster. Its public names are those of `tabularaft::discovery`.
//!
//! # Invariants
//!
//! A node forms a cluster only after every known peer has replied that it is in no cluster. A former member
//! never forms a cluster (`decision.rs`; decision 0031).

mod api;
pub(crate) mod autocluster;
mod decision;
pub(crate) mod probe;
pub(crate) mod restraint;
pub(crate) mod state;
pub(crate) mod status;

pub use status::{DiscoveryPhase, DiscoveryStatus};
pub use tabularaft_discovery::*;
