//! One incarnation of a node's store, log and Raft, with its tasks: failover, loading copies, time to live, owned
//! records, purging the log.
//!
//! # Invariants
//!
//! - A node whose Raft or sequencer has ended does not lead. The node is not live either, unless the node is
//!   recovering from a failed disk (`supervisor.rs`).
//! - What a leader decides by itself, such as a removal, is carried out in that leader's term or not at all
//!   (`Replica::write_as_leader` in `task_writes.rs`).
//! - A record with `#[expires]` expires only when the clocks of a majority of the voters have passed the
//!   record's time. The deletion misses a record that has been renewed (`record_ends.rs`).
//! - No record is deleted by an expiry rule that has been changed or removed (`ttl.rs`, `record_ends.rs`).
//! - A task that deletes or rewrites records holds one slice of a table at a time, and holds no view between two slices
//!   (`sliced_scan.rs`, `record_ends.rs`).
//! - A copy catches up by the same effects that apply takes from the log (`copy_catch_up.rs`,
//!   `store/src/copy/catch_up.rs`). The log that is kept for a copy is limited to twice the size of the
//!   tables and the usual log (`log_retention.rs`), and to about a third of the space that the volume has for
//!   the log (`log_purge.rs`).
//! - No table starts again empty while a member may have the table on disk. Only a forced removal gives that
//!   copy up (`copy_loader.rs`, `membership/changes/last_copy.rs`; decision 0006).

mod absent_members;
pub mod awaited_holder;
pub mod background;
mod checked_writes;
mod clock_comparisons;
mod closing;
mod cluster_time;
pub(crate) mod commit_index;
mod copy_catch_up;
pub(crate) mod copy_loader;
pub mod copy_report;
mod copy_run;
pub mod copy_sources;
pub mod description;
pub mod disk_failure;
pub mod failover;
mod former_records;
pub mod forwarded_writes;
mod handle;
pub mod held_views;
pub mod informants;
pub mod liveness;
pub(crate) mod log_purge;
mod log_retention;
pub mod majority_time;
pub mod member_survey;
pub mod migration;
pub(crate) mod own_member;
pub(crate) mod owner_cleanup;
pub(crate) mod postponed_loads;
pub(crate) mod progress;
pub mod read_index;
pub mod readable;
pub mod reconcile;
pub(crate) mod record_ends;
mod rejections;
mod restart_notes;
mod rollback_witness;
mod sliced_scan;
mod source_history;
pub mod supervisor;
mod task_writes;
pub(crate) mod ttl;
mod unsaved_copies;
pub(crate) mod view_ages;
pub mod waiting;
pub mod working_space;
mod writes;

pub use handle::{Opened, Replica};
