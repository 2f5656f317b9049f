//! Queues for hot records: transactions that would keep conflicting wait for each other instead.
//!
//! No guarantee depends on this folder. The sequencer checks what each transaction has read, with or without
//! a lock. So a lock may expire, or be lost with the leadership, and the only cost is another attempt.
//!
//! # Words
//!
//! | word | meaning | file |
//! |---|---|---|
//! | lock | What the leader grants to one node, for a set of keys. | `row_lock_table.rs` |
//! | group | The transactions of one node that share a lock. | `queue.rs` |
//! | waiter | A transaction that waits for its lease. | `queue.rs` |
//! | lease | One transaction's use of its group's lock. | `lease.rs` |
//! | bypass | Permission to go without a lease, on records that are not hot. | `contention.rs` |
//! | mark | A key of a lock that names a scan or a turn instead of a record. | `marks.rs` |
//! | turn | A time in which the leader holds back other nodes' writes to a table. | `turns.rs` |
//!
//! # Three transactions, one lock
//!
//! A, B and C run on one node. Each reads the hot record `n = 10` for update, and adds 1:
//!
//! ```text
//! the node                                            the leader
//! A opens a group, which asks for a lock on n     ->
//! B and C join the group
//!                                                 <-  grants the lock, with n = 10 as decided so far
//! A's lease shows 10; A submits "if 10, then 11"  ->  decides n = 11
//! B's lease shows 11; B submits "if 11, then 12"  ->  decides n = 12
//! C's lease shows 12; C submits "if 12, then 13"  ->  decides n = 13, and releases the lock
//! ```
//!
//! B runs as soon as A has submitted its request, without waiting for the decision. So the three requests can
//! share a batch and an entry. The request of the last lease releases the lock, which saves a call.
//!
//! The conditions compare content, because A's change has no version yet when B runs. If A is rejected and
//! `n` stays 10, the conditions of B and C fail, and both transactions run again.

pub use contention::Bypass;
pub(crate) use lease::HotRecords;
pub use lease::Lease;
pub(crate) mod contention;
pub(crate) mod lease;
pub mod marks;
pub(crate) mod queue;
pub(crate) mod row_lock_client;
pub(crate) mod row_lock_service;
pub(crate) mod row_lock_table;
mod turns;
