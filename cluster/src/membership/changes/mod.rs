//! Joining and leaving a cluster, and which nodes vote. Every change of a node's membership stops its replica and
//! starts another one.
//!
//! ```text
//! check -> prepare hooks -> stop -> retire local data -> admit -> copy -> start -> catch up -> decide -> vote -> reboot hooks
//! \______ nothing touched ______/   \______ a failure brings the retired data back ______/   \__ resumes at a restart __/
//! ```
//!
//! From the prepare hooks on, a change runs in a task of the node: dropping the caller's future does not stop it
//! half-way. After any failure the node runs again, with its former or its new data; see `former_state`.
//!
//! # Invariants
//!
//! - A node's former data is retired, not deleted, until the join that replaces the data is decided
//!   (`join.rs`).
//! - A change is completed or undone even if another node goes away, and no node stays without a replica
//!   (`vote_changes.rs`, `node/running.rs`; decision 0027).
//! - No node gets a vote before the node has loaded every table (`able.rs`, `engine/write/copy_rules.rs`).
//! - A cluster with disc tables gives up its last disk, or its last voter with a disk, only by a forced
//!   removal (`rules/removal.rs`; decision 0049).

mod able;
pub(crate) mod address_exchange;
pub(crate) mod admissions;
pub(crate) mod admit;
pub(crate) mod api;
pub(crate) mod compatibility;
mod copy_hooks;
pub(crate) mod deleted_records;
pub(crate) mod departure_check;
pub(crate) mod disposal;
pub(crate) mod export_tables;
pub(crate) mod former_state;
pub(crate) mod held_tables;
pub(crate) mod incarnation;
pub(crate) mod join;
pub(crate) mod join_checks;
mod join_copy;
pub(crate) mod join_peer;
mod join_request;
mod last_copy;
pub(crate) mod leader_answer;
mod leave;
mod local_records;
pub(crate) mod presence;
pub(crate) mod remove;
pub(crate) mod vote_changes;

pub(crate) use admit::{admit, finish};
pub(crate) use compatibility::check_joiner;
pub use export_tables::LocalData;
pub(crate) use join::{join, join_cluster};
pub(crate) use leave::{
    be_removed, bootstrap_with_retries, give_vote_back, leave, let_vote, member_id, remove_member,
    withdraw_diskless,
};
pub(crate) use remove::remove;
pub(crate) use vote_changes::{begin_leave, consider, exchange_voters, set_may_vote, take_vote_of_stopping};
