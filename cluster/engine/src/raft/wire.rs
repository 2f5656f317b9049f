//! The form of Raft's values in the log, in checkpoints and between nodes.
//!
//! These types are ours, and openraft is built without `serde`, so no release of openraft can change a format.
//!
//! Persistent: the order of fields and of variants is the format. Add, never change or reuse.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use openraft::impls::leader_id_std::LeaderId;
use serde::{Deserialize, Serialize};
use tabularaft_schema::__private::LeanCollect;
use tabularaft_store::Position;

use super::types::{self, EntryPayload, Payload, Peer, log_id, position};

/// A vote for a node in a term. It is committed once a majority has granted it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Vote {
    term: u64,
    #[serde(with = "always_present")]
    voted_for: u64,
    committed: bool,
}

impl From<types::Vote> for Vote {
    fn from(vote: types::Vote) -> Self {
        Self { term: vote.leader_id.term, voted_for: vote.leader_id.voted_for, committed: vote.committed }
    }
}

impl From<Vote> for types::Vote {
    fn from(Vote { term, voted_for, committed }: Vote) -> Self {
        Self { leader_id: LeaderId { term, voted_for }, committed }
    }
}

/// The format has an `Option` where there is always a value.
mod always_present {
    use serde::de::Error as _;
    use serde::{Deserialize, Deserializer, Serializer};

    pub(super) fn serialize<S: Serializer>(node: &u64, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_some(node)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u64, D::Error> {
        Option::deserialize(deserializer)?.ok_or_else(|| D::Error::custom("a vote names no node"))
    }
}

/// The nodes of the Raft group. Decoding checks that every voter is one of the nodes.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(try_from = "MembershipFields", into = "MembershipFields")]
pub(super) struct Membership(pub(super) types::Membership);

#[derive(Serialize, Deserialize)]
struct MembershipFields {
    /// Two sets in a joint configuration.
    voters: Vec<BTreeSet<u64>>,
    nodes: BTreeMap<u64, Peer>,
}

impl From<Membership> for MembershipFields {
    fn from(Membership(membership): Membership) -> Self {
        let nodes = membership.nodes().map(|(id, peer)| (*id, peer.clone())).lean_collect();
        Self { voters: membership.get_joint_config().clone(), nodes }
    }
}

impl TryFrom<MembershipFields> for Membership {
    type Error = &'static str;

    fn try_from(MembershipFields { voters, nodes }: MembershipFields) -> Result<Self, Self::Error> {
        types::Membership::new(voters, nodes).map(Self).map_err(|_| "a voter is not among the nodes")
    }
}

/// A membership, and the entry that has introduced it.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct StoredMembership {
    at: Option<Position>,
    membership: Membership,
}

impl From<&types::StoredMembership> for StoredMembership {
    fn from(stored: &types::StoredMembership) -> Self {
        Self {
            at: stored.log_id().as_ref().map(position),
            membership: Membership(stored.membership().clone()),
        }
    }
}

impl From<StoredMembership> for types::StoredMembership {
    fn from(StoredMembership { at, membership }: StoredMembership) -> Self {
        Self::new(at.map(log_id), membership.0)
    }
}

/// A log entry on its way to a follower. [`codec`](super::codec) has its form in the log.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Entry {
    at: Position,
    content: Content,
}

#[derive(Debug, Serialize, Deserialize)]
enum Content {
    Blank,
    Batch(Bytes),
    Membership(Membership),
}

impl From<types::Entry> for Entry {
    fn from(entry: types::Entry) -> Self {
        let content = match entry.payload {
            EntryPayload::Blank => Content::Blank,
            EntryPayload::Normal(Payload(batch)) => Content::Batch(batch),
            EntryPayload::Membership(membership) => Content::Membership(Membership(membership)),
        };
        Self { at: position(&entry.log_id), content }
    }
}

impl From<Entry> for types::Entry {
    fn from(Entry { at, content }: Entry) -> Self {
        let payload = match content {
            Content::Blank => EntryPayload::Blank,
            Content::Batch(batch) => EntryPayload::Normal(Payload(batch)),
            Content::Membership(Membership(membership)) => EntryPayload::Membership(membership),
        };
        Self { log_id: log_id(at), payload }
    }
}
