//! What a program does with its tables: reads, writes, transactions, queries, subscriptions and changes of definitions. It
//! imports from `node` and the layers below it.
//!
//! # Invariants
//!
//! - Only plain reads can be stale. What a write or a transaction returns was true at the leader, and the
//!   caller's next read is at least as new (`engine/replica/rejections.rs`, `transaction/run.rs`,
//!   `query/change.rs`).
//! - A call that may write first settles the writes that its node has given up (`table/sender.rs`,
//!   `transaction/run.rs`). `tests/src/sim/scenarios/settling/` tries every method.
//! - A plan changes the cost of a query, but never the answer. Records are ordered by the named fields, and
//!   then by the key (`query/order.rs`). `tests/tests/data/remote/model/` checks this rule and the previous
//!   rule.

// The API pages list methods in this order. The empty lines keep rustfmt from sorting.
pub(crate) mod table;

pub(crate) mod transaction;

pub mod query;

pub(crate) mod ddl;

pub(crate) mod events;
pub(crate) mod indexes;
pub(crate) mod member_view;
pub(crate) mod paging;
