//! The adapter to openraft; no other module names an openraft type.

mod codec;
#[cfg(feature = "test-hooks")]
mod decoders;
mod divergence;
mod force_single_voter;
mod handle;
mod hearing;
mod leadership;
mod log_filter;
mod log_store;
mod network;
mod offline_apply;
mod restored_log;
mod runtime;
mod server;
mod snapshot;
mod start;
mod state_machine;
mod step_down;
#[cfg(test)]
mod storage_suite;
mod types;

#[cfg(feature = "test-hooks")]
pub(crate) use decoders::{entry as decode_entry, message as decode_message};
pub(crate) use force_single_voter::force;
pub(crate) use handle::{Proposal, ProposalOutcome, RaftError, RaftHandle};
pub(crate) use hearing::Hearing;
pub(crate) use leadership::Leadership;
pub(crate) use log_store::vote_only_after;
pub(crate) use offline_apply::{Remembered, replay};
pub(crate) use server::RaftSession;
pub(crate) use snapshot::{Offering, SnapshotAnswer, SnapshotOffer};
pub(crate) use start::{RaftParts, start};
pub(crate) use step_down::run as keep_time;
pub(crate) use types::Peer;

/// The voters of the membership that a view has applied, with the addresses they were admitted with.
pub(crate) fn voters_of(view: &tabularaft_store::View) -> Vec<(u64, String)> {
    match state_machine::applied_state(view) {
        Ok((_, stored)) => {
            let membership = stored.membership();
            let address =
                |id: &u64| membership.get_node(id).map(|peer| peer.address.clone()).unwrap_or_default();
            membership.voter_ids().map(|id| (id, address(&id))).collect()
        }
        Err(error) => {
            tracing::error!(%error, "the stored membership cannot be read");
            Vec::new()
        }
    }
}
