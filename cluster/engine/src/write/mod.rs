//! The write path: requests, the proposer that batches them, and the sequencer that decides them on the
//! leader.
//!
//! ```text
//! caller -> proposer (any node, batches) -> leader's sequencer -> Raft log -> apply -> publish view -> wake the caller
//! ```
//!
//! # Invariants
//!
//! - A caller's thread only queues a write, and no write is sent for the first time after its deadline
//!   (`submission.rs`, `outcome_slot.rs`, `proposer.rs`).
//! - A leader decides requests only after the leader has applied the first entry of its term
//!   (`sequencer.rs`).
//! - Once an entry is lost, the sequencer decides nothing until it knows of every earlier proposal whether
//!   that proposal was applied (`in_flight.rs`).
//! - A rejected request is never applied. A leader ignores an attempt of a request if the leader has seen a
//!   later attempt, or if the attempt was meant for another term (`send_attempts.rs`).
//! - A write that its caller has given up takes effect before that caller's next write or `linearize` looks at
//!   any record, or never (`proposer.rs` and `given_up.rs` for a node, `client_order.rs` for a client; decision 0052).
//! - What a transaction has read is unchanged when its writes are decided. That includes ranges and absent
//!   records. `data/transaction/reads.rs` collects the reads, and `guard_check.rs` and `recent_changes.rs`
//!   check the reads (decision 0012).
//! - A transaction that keeps losing to other nodes gets a turn. The turn delays the writes of those nodes,
//!   and rejects no write (`hot/turns.rs`).
//! - No log entry is too large to be sent. An entry is closed when its effects reach a size limit, and a
//!   deletion holds only the keys of its records (`size.rs`; decision 0024).
//! - A write to a disc table that did not wait for a sync is followed by a synced entry about 200 ms later
//!   (`durability.rs`; decision 0042).
//! - Every accepted write restarts the record's age, even if the bytes are unchanged. An insert makes the writer
//!   the record's owner, and an edit keeps the owner (`operations.rs`). `tests/tests/data/remote/model/` checks this rule.
//! - No decision rests on a record whose `#[expires]` time has come (`due_first.rs`).
//! - No write to a bag replaces a record of a former record version that merely has the same bytes. That
//!   record moves first (`bag_moves.rs`).
//! - A change that all records must fit, such as a contraction, is logged right after the check of the
//!   records that were written last. No write waits for the scan of the other records (`open_checks.rs`;
//!   decision 0014).
//! - A learner's copies follow its `hold_only` list in the same entry that names a table or stores the list.
//!   The learner keeps a copy that may be the last copy on a disk (`held_copies.rs`).
//! - At each log index, a unique name has at most one holder, and a lock has at most one valid token. Only
//!   the store writes the tables of names and locks (`system_ops.rs`, `engine/system/lock_queue.rs`;
//!   decision 0033).

pub mod absent;
mod activation_check;
pub mod as_checked;
mod bag_forms;
#[cfg(test)]
mod bag_move_tests;
mod bag_moves;
mod client_order;
pub mod copy_rules;
mod decide;
#[cfg(test)]
mod decide_tests;
mod decided_state;
mod disk_space;
pub mod due;
mod due_first;
mod duplicates;
mod durability;
pub mod functions;
mod given_up;
mod guard;
mod guard_check;
pub mod held_copies;
pub mod hot;
mod in_flight;
mod index_changes;
mod kept_indexes;
mod level_raise;
mod local;
pub(crate) mod member_disks;
mod migrated_index;
mod open_checks;
#[cfg(test)]
mod open_checks_tests;
mod operations;
mod outcome_slot;
mod overlay;
mod pending_effects;
mod proposer;
mod quota;
mod recent_changes;
mod record_check;
mod record_version;
mod rejection;
mod replies;
mod request;
mod reshape;
mod send_attempts;
mod sequencer;
mod session;
mod size;
#[cfg(test)]
mod size_tests;
mod submission;
mod system_ops;
pub mod transform_check;
mod unique_claims;
mod unique_index;
mod update;
mod work;

pub use client_order::{GIVEN_UP_MAX, GivenUpNumbers, WriteStamp};
pub(crate) use disk_space::SharedVoterSpace;
pub use disk_space::VoterSpace;
pub use duplicates::{DUPLICATES_LISTED_MAX, refuse_duplicates};
pub use durability::Durability;
pub use guard::{Guard, Space, bound_bytes};
pub(crate) use hot::row_lock_client::LockClient;
pub use hot::row_lock_client::lock_local;
pub use hot::row_lock_table::RecordKey;
pub(crate) use hot::row_lock_table::{LockAnswer, LockId};
pub(crate) use local::{is_local, write_local};
pub(crate) use pending_effects::Rules;
pub(crate) use proposer::ProposerParts;
pub use quota::check_writable;
pub use rejection::{DuplicateValue, Rejection, TableLimit, not_applicable};
pub(crate) use replies::Unconfirmed;
pub use request::{Committed, Op, Request};
pub(crate) use request::{Rewritten, conditional_deletions};
pub(crate) use sequencer::Sequencer;
pub(crate) use size::EFFECTS_BYTES_MAX;
pub use size::KEY_BYTES_MAX;
pub use submission::WAITING_BYTES_MAX;
pub(crate) use submission::{Proposer, Submitted};
pub use update::{Changed, Combine, Delta, Update, appendix};
pub use work::Work;
