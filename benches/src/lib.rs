//! Measurements of Tabularaft alone, for which the comparison in `benches/compare` has no counterpart. Both drive the
//! node of `benches/node` through `benches/lines`. The callers run inside the node processes, as in a service that embeds
//! the store.

pub mod cluster;
pub mod figures;
mod operated;
mod report;

pub use compare_lines::Failure;
