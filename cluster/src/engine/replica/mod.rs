//! One incarnation of a node's store, log and Raft, with its tasks: failover, loading copies, time to live, owned
//! records, purging the log.

pub(crate) mod awaited_holder;
mod checked_writes;
mod closing;
mod cluster_time;
pub(crate) mod commit_index;
mod copy_catch_up;
pub(crate) mod copy_loader;
pub(crate) mod copy_report;
mod copy_run;
pub(crate) mod copy_sources;
pub(crate) mod crash_state;
pub(crate) mod description;
pub(crate) mod disk_failure;
pub(crate) mod failover;
mod former_records;
mod handle;
pub(crate) mod held_views;
pub(crate) mod informants;
pub(crate) mod liveness;
pub(crate) mod log_purge;
mod log_retention;
pub(crate) mod member_survey;
pub(crate) mod migration;
pub(crate) mod own_member;
pub(crate) mod owner_cleanup;
pub(crate) mod postponed_loads;
pub(crate) mod progress;
pub(crate) mod read_index;
pub(crate) mod readable;
pub(crate) mod reconcile;
pub(crate) mod record_ends;
mod rejections;
mod restart_notes;
mod sliced_scan;
pub(crate) mod supervisor;
mod task_writes;
pub(crate) mod ttl;
pub(crate) mod view_ages;
pub(crate) mod waiting;

pub(crate) use handle::{Opened, Replica};
