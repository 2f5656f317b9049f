//! Queries: conditions, order and limit, planned over keys, ranges and secondary indexes.
//!
//! ```text
//! filter -> checked against the table -> plan: key, key range, index or scan -> records -> the rest of the filter -> order, limit
//! ```
//!
//! | file | holds |
//! |---|---|
//! | `compiled.rs` | a filter, checked and ready to be evaluated on each record |
//! | `ranges.rs` | which conditions are ranges of values |
//! | `wanted.rs`, `order.rs` | what a query asks for |
//! | `candidates.rs` | the access paths that a table offers |
//! | `planner.rs`, `ordered_planner.rs` | the choice of the access path, without and with an order |
//! | `plan.rs` | the chosen access path, for `explain` |
//! | `run.rs` | running the query along it |
//! | `first_records.rs` | sorting up to a limit |
//! | `page_paths.rs` | following it for one page, from the cursor on |
//! | `builder.rs`, `methods.rs`, `page.rs`, `parallel.rs` | what a typed table offers |
//! | `change.rs`, `targets.rs` | deleting and updating what a query finds |

// The API pages list methods in this order. The empty line keeps rustfmt from sorting.
mod methods;

mod as_read;
mod builder;
mod candidates;
mod change;
pub(crate) mod compiled;
#[cfg(test)]
mod filter_tests;
mod first_records;
mod order;
mod ordered_planner;
mod page;
mod page_paths;
mod parallel;
mod plan;
mod planner;
mod ranges;
#[cfg(test)]
mod read_error_tests;
mod run;
mod targets;
mod wanted;

#[doc(no_inline)]
pub use builder::Query;
pub use builder::ReadQuery;
pub(crate) use order::then_by;
pub use plan::{Access, Plan};
pub(crate) use run::Prepared;
pub use tabularaft_schema::{Condition, Filter, by_index, field};
pub(crate) use wanted::Wanted;
