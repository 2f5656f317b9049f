//! All files of a node together: identity, log, checkpoint and local tables, damaged and cut off at every place.

mod content;
mod crash_points;
pub(crate) mod cut;
pub(crate) mod damages;
pub(crate) mod flips;
pub(crate) mod power;
mod receipts;
mod run;
