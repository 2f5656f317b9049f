//! The health of a node and of its quorum.
//!
//! The status, `await-safe-to-stop`, the probes, the metrics, the console and
//! systemd all show what is decided here; see decision 0029.

mod facts;
pub(crate) mod indexes;
pub(crate) mod quorum;
mod verdict;

pub(crate) use facts::of;
pub(crate) use verdict::Verdict;
