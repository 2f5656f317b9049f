//! The messages with which the two sides of a connection introduce themselves.

use std::fmt;

use serde::{Deserialize, Serialize};
use tabularaft_schema::NodeName;
use tabularaft_store::Incarnation;

/// The first frame of a connection, sent by the dialer.
///
/// Persistent: fields are only ever added at the end; never change or reuse one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hello {
    /// The newest set of features the dialer understands.
    pub feature_level: u32,
    /// The cluster the dialer belongs to, or wants to talk to.
    pub cluster_name: String,
    /// The identity of that cluster, when the dialer knows it: two clusters may have the same name.
    pub cluster_id: Option<u128>,
    /// Who dials.
    pub from: PeerIdentity,
    /// Whether it dials as a member or as a client.
    pub role: Role,
    /// What the connection is for.
    pub lane: Lane,
    /// The id of the node the dialer expects at this address; any other node refuses.
    pub wants: Option<u64>,
}

/// The answer of a listener that accepts the connection.
///
/// Persistent: fields are only ever added at the end; never change or reuse one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Accepted {
    /// Who accepts.
    pub(crate) identity: PeerIdentity,
    /// The newest set of features the acceptor understands.
    pub(crate) feature_level: u32,
}

/// Who one side of a connection is.
///
/// Persistent: fields are only ever added at the end; never change or reuse one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerIdentity {
    /// The node's name; `None` for a client that is no node.
    pub name: Option<NodeName>,
    /// The node's id in its Raft group; 0 for a client.
    pub node_id: u64,
    /// Which incarnation of the node this is.
    pub incarnation: Incarnation,
    /// The address at which others reach the node; empty for a client.
    pub advertise: String,
}

impl PeerIdentity {
    /// The identity of a client that is no node, such as an operator's tool.
    pub fn client() -> Self {
        Self { name: None, node_id: 0, incarnation: Incarnation::default(), advertise: String::new() }
    }
}

/// The role in which a node or program dials.
///
/// Persistent: add, never change or reuse.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Role {
    /// A node of the cluster, or one that wants to join it.
    Member,
    /// A program outside of the cluster.
    Client,
}

/// What a connection is for: each lane is a TCP connection of its own, so that none delays another.
///
/// Persistent: add, never change or reuse.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Lane {
    /// Log entries.
    Raft,
    /// Table copies and snapshots.
    Bulk,
    /// Forwarded writes, reads and administration.
    Calls,
    /// Heartbeats and votes, which must not wait behind log entries.
    Heartbeats,
    /// The probes of the failure detector.
    Probes,
    /// Calls to the services of the application.
    Services,
}

impl fmt::Display for Lane {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Raft => "raft",
            Self::Bulk => "bulk",
            Self::Calls => "calls",
            Self::Heartbeats => "heartbeats",
            Self::Probes => "probes",
            Self::Services => "services",
        })
    }
}
