//! The adapter to openraft; no other module names an openraft type.

mod abstention;
mod applied;
mod busy_core;
mod codec;
mod commit_lag;
#[cfg(feature = "test-hooks")]
mod decoders;
mod deferred_payloads;
mod deliveries;
mod disk_times;
mod divergence;
mod force_single_voter;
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
pub(crate) use decoders::{entry as decode_entry, message as decode_message};
pub(crate) use force_single_voter::force;
pub(crate) use handle::{Proposal, ProposalOutcome, RaftError, RaftHandle};
pub(crate) use hearing::Hearing;
pub(crate) use leadership::Leadership;
pub(crate) use log_store::{sync_every_entry, vote_only_after};
pub(crate) use offline_apply::{StoredVoters, last_changes, read_batches, replay, voters_of};
pub(crate) use server::RaftSession;
pub(crate) use snapshot::Offering;
pub(crate) use snapshot_offer::{SnapshotAnswer, SnapshotOffer};
pub(crate) use stall::{Decisions, Stage, Stall};
pub(crate) use start::{RaftParts, start};
pub(crate) use step_down::run as keep_time;
pub(crate) use types::Peer;
