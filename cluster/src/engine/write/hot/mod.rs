//! A queue for hot records: transactions of one node that conflict on a record share one lock.
//!
//! ```text
//! callers -> join a group ---- one lock for all ----> leader's lock service
//!            │  first runs on the records as decided <───────┘
//!            │  next runs on what the first leaves, before that is decided
//!            ▼  ..., the last one's request gives the lock back
//!          proposer, in this order -> sequencer
//! ```
//!
//! So one lock serves many transactions, and they are decided as one batch. The leader still validates, by
//! content, what each transaction is based on: if one of a group fails, later ones that are based on it fail too,
//! and run again.
//!
//! The same queues serve scans and turns, whose keys are in `marks.rs`.

pub(crate) use contention::Bypass;
pub(crate) use lease::{HotRecords, Lease};
pub(crate) mod contention;
pub(crate) mod lease;
pub(crate) mod marks;
pub(crate) mod queue;
pub(crate) mod row_lock_client;
pub(crate) mod row_lock_service;
pub(crate) mod row_lock_table;
mod turns;
