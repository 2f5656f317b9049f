//! Failure detection: which members this node reaches. Nothing of it is in the log.
//!
//! ```text
//! prober ── answers ──▶ detector ── own report ──▶ matrix ── who is unreachable ──▶ reachability ──▶ subscribers
//!    └────────── the reports of other observers ────▲
//! ```

mod detector;
pub(crate) mod prober;
pub(crate) mod reachability;
