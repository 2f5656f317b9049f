//! Three nodes under steady overwrites and the events of ordinary operation: what they use must level off.
//!
//! The first tenth of the time is warm-up. Of the rest, no peak of the last third may be more than 25 % above that of
//! the first third. A restart or a change of the leader ends a leak, so the first node never restarts, and it leads
//! during all of the last third.

mod overwrites;
mod trial;
mod usage;

pub use trial::run;
pub use usage::Peaks;
