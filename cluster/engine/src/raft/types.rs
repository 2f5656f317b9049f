//! The types that parametrise openraft, and the conversions between them and the log's own.

use std::fmt;

use bytes::Bytes;
use openraft::impls::leader_id_std::LeaderId;
use openraft::vote::leader_id_std::CommittedLeaderId;
use serde::{Deserialize, Serialize};
use tabularaft_schema::NodeName;
use tabularaft_store::Position;

openraft::declare_raft_types!(
    /// How this crate uses openraft: one leader per term, entries that carry encoded batches of effects.
    pub(crate) TypeConfig:
        D = Payload,
        R = Applied,
        NodeId = u64,
        Node = Peer,
        Term = u64,
        LeaderId = LeaderId<Self::Term, Self::NodeId>,
        AsyncRuntime = super::runtime::RaftRuntime,
);

pub(crate) type LogId = openraft::type_config::alias::LogIdOf<TypeConfig>;
pub(super) type Metrics = openraft::RaftMetrics<TypeConfig>;
pub(super) type MetricsReceiver = openraft::type_config::alias::WatchReceiverOf<TypeConfig, Metrics>;
// These two are no associated types: a `From` for one would conflict with each blanket `From` in the user's crate.
pub(crate) type Vote = openraft::Vote<LeaderId<u64, u64>>;
pub(crate) type Entry = openraft::Entry<CommittedLeaderId<u64>, EntryPayload>;
pub(super) type Membership = openraft::Membership<u64, Peer>;
pub(crate) type StoredMembership = openraft::type_config::alias::StoredMembershipOf<TypeConfig>;
pub(crate) type EntryPayload = openraft::EntryPayload<Payload, Membership>;

/// One encoded batch of effects; cloning shares the bytes.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Payload(pub(crate) Bytes);

impl fmt::Debug for Payload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "batch of {} bytes", self.0.len())
    }
}

impl fmt::Display for Payload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

/// The result of applying an entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Applied {
    /// The effects were applied at the entry's index.
    Accepted,
    /// The batch was decided in another term than the one it was logged in, or was based on an entry that was
    /// dropped, so it had no effect.
    Fenced,
}

/// A member as Raft's membership entries carry it.
///
/// Persistent: the order of the fields is the format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Peer {
    pub name: NodeName,
    /// Where the node was reachable when it was admitted; the replicated system state has the newest address.
    pub address: String,
}

/// The log's position of an openraft log id.
pub(crate) fn position(id: &LogId) -> Position {
    Position { term: id.leader_id.term, index: id.index }
}

/// The openraft log id of a position in the log.
pub(crate) fn log_id(position: Position) -> LogId {
    LogId { leader_id: CommittedLeaderId::new(position.term), index: position.index }
}
