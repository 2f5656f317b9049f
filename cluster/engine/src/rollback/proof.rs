//! What has proved a rollback.

use tabularaft_schema::NodeName;

use crate::base::simulation::{self, Mutation};

/// A peer knows more of this incarnation, or of this node's files, than this incarnation does.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rollback {
    pub proof: Proof,
    /// This node may have voted in the terms up to this term, and has lost those votes.
    pub term: u64,
    /// `None` if the proof has come with the log.
    pub witness: Option<RollbackWitness>,
}

/// The fact that this incarnation has forgotten.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Proof {
    AcknowledgedEntry,
    ConfirmedAcknowledgement,
    EntryOfOwnTerm,
    LaterStart,
    RequestNumber,
}

/// The peer whose handshake has proved a rollback.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RollbackWitness {
    pub name: NodeName,
    pub address: String,
    pub applied_index: u64,
}

/// False only with a bug that the simulation has put back.
pub(crate) fn are_checks_on() -> bool {
    !simulation::has(Mutation::RollbacksUnnoticed) && !simulation::has(Mutation::CopiesTrusted)
}
