//! What nodes exchange to find a cluster. Wire format.
//!
//! The handshake has compared the secret and the cluster name, so both sides belong together.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tabularaft_schema::NodeName;
use tabularaft_store::Incarnation;

/// A probe, and also its answer: each side describes itself.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeProbe {
    pub name: NodeName,
    pub address: String,
    /// Drawn when the node starts, so that it recognises itself at any address.
    pub instance: u64,
    pub feature_level: u32,
    pub state: ProbedState,
    /// The members of its cluster or, without one, the nodes that it has learned of.
    pub peers: BTreeMap<NodeName, String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ProbedState {
    /// A candidate is a node whose rule lets it form. Of several, the one with the lowest name does.
    NoCluster {
        is_candidate: bool,
    },
    /// It forms, joins or restarts, or it has been a member: there is a cluster, but it offers none.
    Unavailable,
    /// It is a singleton, and has nothing to do with the others.
    Singleton,
    Member {
        cluster_id: u128,
        formed_at_unix_ms: u64,
        incarnation: Incarnation,
        has_leader: bool,
    },
    /// It is in no cluster, and takes no part in forming a cluster.
    Disposable,
}
