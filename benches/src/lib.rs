//! Measurements of Tabularaft alone, for which the comparison in `benches/compare` has no counterpart. Both drive the
//! node of `benches/node` through `benches/lines`. The callers run inside the node processes, as in a service that embeds
//! the store. Only the work on whole tables has peers here, because its jobs are commands of `store-admin`.

pub mod cluster;
pub mod figures;
mod operated;
mod report;

pub use compare_lines::Failure;
