//! The messages with which a leader offers a snapshot.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tabularaft_store::Position;

use super::wire::{StoredMembership, Vote};
use crate::transfer::OfferedTable;

/// What a leader offers to a follower. Wire format: add at the end only.
#[derive(Debug, Serialize, Deserialize)]
pub struct SnapshotOffer {
    pub(super) vote: Vote,
    /// The last entry that the follower has acknowledged to this leader.
    pub(super) acknowledged: Option<Position>,
    pub(super) last: Option<Position>,
    pub(super) last_membership: StoredMembership,
    /// The leader's address, to copy from, and the token of the view it holds.
    pub(super) address: String,
    pub(super) token: u64,
    pub(super) meta: Bytes,
    pub(super) tables: Vec<OfferedTable>,
}

/// The follower's answer to an offer. Wire format: add, never change or reuse a variant.
#[derive(Debug, Serialize, Deserialize)]
pub enum SnapshotAnswer {
    /// Installed, or rejected because of a newer vote. Holds the follower's vote either way.
    Answered(Vote),
    Failed(String),
}
