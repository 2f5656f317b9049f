//! Sharded tables under random moves, two movers and faults.

mod callers;
mod trial;

pub(super) use trial::{BUGS, run, run_with};
