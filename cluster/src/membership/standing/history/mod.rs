//! Keeps old files from splitting a cluster; see decision 0053.
//!
//! A voter that was a majority by itself when its files were copied elects itself on the copy. There are then two histories
//! with one cluster id, and Raft cannot tell them apart.
//!
//! # Invariants
//!
//! - A difference counts only if a peer has applied a synced entry that this node lacks after a linearizable read. Neither lag
//!   nor a power loss causes that (`summary.rs`, `comparison.rs`).
//! - A sole voter follows no other leader (`engine/raft/foreign_leaders.rs`). After a start, it sends no entry to a member
//!   before their histories are compared. It also compares before each rejoin, and after a crash before its election (`other_leader.rs`).
//! - The files of a node that yields are kept, and the node rejoins by itself only if it has accepted no write (`yielding.rs`).

pub(crate) mod comparison;
pub(crate) mod lost_data;
pub(crate) mod other_leader;
pub(crate) mod other_side;
pub(crate) mod summary;
pub(crate) mod term_bounds;
mod verdict;
pub(super) mod yielding;
