//! The write path: requests, the proposer that batches them, and the sequencer that decides them on the
//! leader.
//!
//! ```text
//! caller -> proposer (any node, batches) -> leader's sequencer -> Raft log -> apply -> publish view -> wake the caller
//! ```

mod activation_check;
pub(crate) mod as_checked;
mod bag_forms;
#[cfg(test)]
mod bag_move_tests;
mod bag_moves;
pub(crate) mod copy_rules;
mod decide;
#[cfg(test)]
mod decide_tests;
mod decided_state;
mod disk_space;
mod duplicates;
mod durability;
pub(crate) mod functions;
mod guard;
mod guard_check;
pub(crate) mod held_copies;
pub(crate) mod hot;
mod in_flight;
mod index_changes;
mod kept_indexes;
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
pub(crate) mod transform_check;
mod unique_claims;
mod unique_index;
mod update;
mod work;

pub(crate) use disk_space::{SharedVoterSpace, VoterSpace};
pub(crate) use duplicates::{DUPLICATES_LISTED_MAX, refuse_duplicates};
pub use durability::Durability;
pub(crate) use guard::{Guard, Space, bound_bytes};
pub(crate) use hot::row_lock_client::{LockClient, lock_local};
pub(crate) use hot::row_lock_table::{LockAnswer, LockId, RecordKey};
pub(crate) use local::{is_local, write_local};
pub(crate) use pending_effects::Rules;
pub(crate) use proposer::ProposerParts;
pub(crate) use quota::check_writable;
pub(crate) use rejection::not_applicable;
pub use rejection::{DuplicateValue, Rejection, TableLimit};
pub(crate) use replies::Unconfirmed;
pub(crate) use request::{Committed, Op, Request, Rewritten, conditional_deletions};
pub(crate) use sequencer::Sequencer;
pub(crate) use size::EFFECTS_BYTES_MAX;
pub(crate) use submission::{Proposer, Submitted, WAITING_BYTES_MAX};
pub use update::Delta;
pub(crate) use update::{Changed, Combine, Update, appendix};
pub(crate) use work::Work;
