//! Ordered maps: a copy-on-write B+tree over packed pages.

mod build;
mod fences;
mod map;
mod node;
mod prefix_runs;
mod range;
#[cfg(test)]
mod tests;

pub use build::{NotAscending, OrderedBuilder};
pub(crate) use fences::leading_number;
pub use map::OrderedMap;
pub use range::{OrderedRange, excludes_all};
