//! The replicated state beside the tables: members, schema, time, and which requests have been answered.
//!
//! # Invariants
//!
//! The status of an incarnation changes only as the transition table in `member.rs` allows. The status `down`
//! is final for an incarnation.

pub(crate) mod cluster_state;
pub(crate) mod dedup_window;
mod disposable_members;
mod epoch;
pub mod feature_level;
mod former_starts;
pub(crate) mod member;
pub(crate) mod member_change;
pub(crate) mod membership;
pub(crate) mod quorum_recovery;
pub(crate) mod version_clock;
