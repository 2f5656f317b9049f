//! The adapter to openraft; no other module names an openraft type.
//!
//! # Invariants
//!
//! - A linearizable read is confirmed only by a majority's answers to appends that were sent after the read
//!   began. openraft's read index enforces this rule, and `tests/src/sim/scenarios/paused_leader.rs` checks
//!   the rule.
//! - A working leader is not deposed. Elections start with a pre-vote (`start.rs`), and a leader whose
//!   process seems dead is replaced only when a majority finds the leader dead
//!   (`engine/replica/failover.rs`).
//! - A leader that no majority answers for `election_ms` steps down, so that another node can be elected
//!   (`step_down.rs`; decision 0022).
//! - A leader whose work makes no progress gives way to a voter that can work, and a stalled node is not
//!   ready (`stall.rs`, `give_way.rs`; decision 0022).
//! - Only learners are paced, and pacing invents no answer (`pacing.rs`; decision 0044).
//! - No follower holds back a purge of the log for more than a second, unless the follower is catching up
//!   after a copy (`RaftHandle::purge_behind` in `handle.rs`).
//! - A learner that has applied entries which the voters have lost copies its tables again. A learner serves
//!   no copies until it has an entry of the current leader (`divergence.rs`,
//!   `membership/standing/diverged_copy.rs`; decision 0010).

mod abstention;
mod applied;
mod busy_core;
mod codec;
mod commit_lag;
mod commit_notices;
#[cfg(feature = "test-hooks")]
mod decoders;
mod deferred_payloads;
mod deliveries;
mod disk_times;
mod divergence;
mod follower_faults;
mod force_single_voter;
mod foreign_leaders;
mod give_way;
mod handle;
mod hearing;
mod leadership;
mod log_filter;
mod log_store;
mod message;
mod network;
mod offline_apply;
mod pacing;
mod pipeline;
mod read_confirmation;
mod restored_log;
mod role_watch;
mod runtime;
mod server;
mod snapshot;
mod snapshot_intake;
mod snapshot_offer;
mod stall;
mod start;
mod state_machine;
mod step_down;
#[cfg(test)]
mod storage_suite;
mod streams;
mod types;
mod voter_changes;
mod watch;
mod wire;

pub(crate) use applied::{AppliedSignals, ScopeSignals};
#[cfg(feature = "test-hooks")]
pub use decoders::{entry as decode_entry, message as decode_message};
pub use force_single_voter::force;
pub(crate) use handle::{Proposal, ProposalOutcome};
pub use handle::{RaftError, RaftHandle};
pub use hearing::Hearing;
pub use leadership::Leadership;
pub(crate) use log_store::truncate_log;
pub use log_store::{sync_every_entry, sync_log, vote_only_after};
pub(crate) use offline_apply::{StoredVoters, last_changes, read_batches};
pub use offline_apply::{redefined_tables, replay, visit_unapplied, voters_of};
pub use server::{RaftSender, RaftSession};
pub(crate) use snapshot::Offering;
pub(crate) use snapshot_offer::{SnapshotAnswer, SnapshotOffer};
pub(crate) use stall::Decisions;
pub use stall::{Stage, Stall};
pub(crate) use start::{RaftParts, start};
pub use step_down::run as keep_time;
pub use types::Peer;
