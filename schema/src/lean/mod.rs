//! Sorting and collecting with little generic code, for all crates of the store; see decision 0030.
//!
//! The standard library compiles a whole sort for each call of `sort_by_key`, and for each `collect` into a B-tree. Keep the
//! standard methods where the number of items follows the data, and use these methods elsewhere.

pub(crate) mod collect;
pub(crate) mod sort;
