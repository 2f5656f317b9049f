//! Why a node refuses a connection or a request.

use serde::{Deserialize, Serialize};
use tabularaft_schema::NodeName;
use thiserror::Error;

use crate::base::portable_limit;

/// The way out for a program that meets another version of a protocol.
pub const UPGRADE_STEPS: &str = "releases 0.1 and 0.2 cannot talk to each other, so the upgrade is one full stop: back up the \
     ram tables, stop all nodes, start them with 0.2, restore the ram tables, and rebuild the clients and store-admin; \
     \"Before you upgrade\" in the changelog has the commands, and the way back";

/// Why a listener refuses a connection. It is sent to the dialer, so that both sides report the same reason.
///
/// Persistent: add at the end, never change or reuse.
#[derive(Clone, Debug, PartialEq, Eq, Error, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Refusal {
    /// The two programs speak different versions of the protocol.
    #[error(
        "the listening node speaks protocol version {acceptor}, the dialing side version {dialer}; {UPGRADE_STEPS}"
    )]
    ProtocolVersion {
        /// The version of the listening node.
        acceptor: u16,
        /// The version of the dialing side.
        dialer: u16,
    },
    /// What arrived is not this protocol at all.
    #[error("what arrived is not the Tabularaft protocol")]
    NotOurProtocol,
    /// Both sides have a secret, and they differ.
    #[error("the cluster secrets of the two sides differ; give both the same secret file")]
    WrongSecret,
    /// The listening node has a secret, the dialing side has none.
    #[error(
        "the listening node requires the cluster secret, and the dialing side has none; give it the secret file"
    )]
    SecretRequired,
    /// The dialing side has a secret, the listening node has none.
    #[error(
        "the dialing side has a cluster secret, and the listening node has none; give it the secret file"
    )]
    NoSecretHere,
    /// The two sides belong to clusters of different names.
    #[error("the listening node belongs to cluster `{ours}`, the dialing side to `{theirs}`")]
    ClusterName {
        /// The cluster of the node that refuses.
        ours: String,
        /// The cluster named by the dialing side.
        theirs: String,
    },
    /// The two sides belong to different clusters of the same name.
    #[error(
        "the listening node belongs to the cluster with id {ours:032x}, the dialing side to the one with id {theirs:032x}, \
         though both bear the same name"
    )]
    ClusterId {
        /// The cluster of the node that refuses.
        ours: u128,
        /// The cluster of the dialing side.
        theirs: u128,
    },
    /// The node at the address is not the expected one.
    #[error("node {wanted} was expected at this address, but node {actual} runs there")]
    WrongNode {
        /// The node id the dialer expected.
        wanted: u64,
        /// The node id of the node that refuses.
        actual: u64,
    },
    /// The dialing node was removed from the cluster.
    #[error(
        "node {name} was removed from the cluster (at log position {at}); it can join again as a new node"
    )]
    Removed {
        /// The removed node.
        name: NodeName,
        /// The log position of its removal.
        at: u64,
    },
    /// Another live node has the dialing node's name.
    #[error("the name {name} is taken by the node at {by}; node names are unique in a cluster")]
    NameTaken {
        /// The name in question.
        name: NodeName,
        /// The address of the node that has it.
        by: String,
    },
    /// The node serves as many clients as it may.
    #[error(
        "the node serves {limit} clients already, and takes no more; raise its setting clients_max, or its limit on \
         open files"
    )]
    Busy {
        /// The limit.
        #[serde(with = "portable_limit")]
        limit: usize,
    },
    /// The node cannot serve this yet.
    #[error("the node is not ready: {why}")]
    NotReady {
        /// What it waits for.
        why: String,
    },
    /// A reason that has no variant of its own, or none that this version knows.
    #[error("{0}")]
    Other(String),
    /// The cluster knows a later incarnation of the dialing node, or another one that runs on a copy of its data.
    #[error(
        "the cluster knows another incarnation of node {node}: its data directory was restored, or copied"
    )]
    Outdated {
        /// The id of the dialing node.
        node: u64,
    },
    /// Neither side was given a secret, and their default secrets differ.
    #[error(
        "the two sides have different default secrets; run both as the same user with the same HOME and TMPDIR, restart a \
         node whose secret file was deleted, or give both a file of `store-admin secret new`"
    )]
    OtherUser,
}

impl Refusal {
    /// A constant name for the kind of refusal.
    pub(crate) fn kind(&self) -> &'static str {
        match self {
            Self::ProtocolVersion { .. } => "protocol version",
            Self::NotOurProtocol => "not our protocol",
            Self::WrongSecret => "wrong secret",
            Self::SecretRequired => "secret required",
            Self::NoSecretHere => "no secret here",
            Self::ClusterName { .. } => "cluster name",
            Self::ClusterId { .. } => "cluster id",
            Self::WrongNode { .. } => "wrong node",
            Self::Removed { .. } => "removed",
            Self::NameTaken { .. } => "name taken",
            Self::Busy { .. } => "busy",
            Self::NotReady { .. } => "not ready",
            Self::Other(_) => "other",
            Self::Outdated { .. } => "outdated",
            Self::OtherUser => "other user",
        }
    }
}

/// Why a peer answered a request without the service's reply.
///
/// Persistent: add at the end, never change or reuse.
#[derive(Clone, Debug, PartialEq, Eq, Error, Serialize, Deserialize)]
pub enum CallRefusal {
    /// The service dropped the request without a reply. The request may have been carried out.
    #[error("it gave no answer to the request")]
    NoAnswer,
    /// The reply is larger than a message may be. The request was carried out.
    #[error(
        "its reply of {bytes} bytes exceeds the message size limit ({limit} bytes); ask for less at a time"
    )]
    ReplyTooLarge {
        /// The size of the reply.
        bytes: u64,
        /// The size limit of a message.
        limit: u64,
    },
    /// A reason that has no variant of its own, or none that this version knows.
    #[error("{0}")]
    Other(String),
}
