//! Failure detection: which members this node reaches. Nothing of it is in the log.
//!
//! ```text
//! prober ── answers ──▶ detector ── own report ──▶ matrix ── who is unreachable ──▶ reachability ──▶ subscribers
//!    └────────── the reports of other observers ────▲
//! ```
//!
//! # Invariants
//!
//! No single observer makes a member unreachable, because the reports of all observers count
//! (`engine/rpc/matrix.rs`; decision 0032).

mod detector;
pub(crate) mod prober;
pub(crate) mod reachability;
