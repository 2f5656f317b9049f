//! The health of a node and of its quorum.
//!
//! The status, `await-safe-to-stop`, the probes, the metrics, the console and
//! systemd all show what is decided here; see decision 0029.
//!
//! # Invariants
//!
//! A node is ready only if the node has its active indexes (`indexes.rs`), and keeps up with a leader that a
//! majority answers. One function in `verdict.rs` decides that for every caller.

mod facts;
pub(crate) mod indexes;
pub(crate) mod quorum;
mod verdict;

pub(crate) use facts::of;
pub(crate) use verdict::{RESTARTING, Verdict};
