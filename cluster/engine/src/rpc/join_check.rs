//! The messages of the first steps of a join; `compatibility` and `admit` in `membership/changes/` answer them.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use tabularaft_schema::{CopyMode, NodeId, NodeName, TableName};

use crate::error::Mismatch;

/// What a joiner reports about itself. Wire format: add at the end only.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct CheckRequest {
    pub name: NodeName,
    pub address: String,
    /// The cluster that the joiner's data belongs to, and the joiner's id in it.
    pub member_of: Option<(u128, NodeId)>,
    /// The joiner gives up that id for a new one.
    pub rejoins: bool,
    /// The values of its join checks.
    pub settings: BTreeMap<String, String>,
    /// The tables that the joiner's modules declare.
    pub tables: Vec<(String, String)>,
}

/// The peer's answer. Wire format: add at the end only.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct CheckAnswer {
    pub reply: CheckReply,
    /// The values of its join checks, and the keys for which it rejects the joiner's.
    pub settings: BTreeMap<String, String>,
    pub rejected: BTreeSet<String>,
}

/// What the peer says, settings aside. Wire format: add, never change or reuse a variant.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum CheckReply {
    /// It may join; this is the cluster it would join.
    Welcome {
        cluster_id: u128,
        /// The address of its leader.
        leader: String,
    },
    /// The peer is the joiner itself.
    Yourself,
    /// The joiner is already a member of this cluster.
    AlreadyMember {
        members: usize,
    },
    Incompatible(Vec<Mismatch>),
    NameTaken {
        by: String,
    },
    NotReady(String),
    /// The peer cannot reach the joiner at its advertised address.
    Unreachable {
        why: NotReached,
    },
    Singleton,
}

/// Why a joiner was not reached. Wire format.
#[derive(Debug, Clone, Serialize, Deserialize, thiserror::Error)]
pub enum NotReached {
    /// The host name does not resolve. The record of a new host often appears some seconds after its start.
    #[error("{0}")]
    Unresolved(String),
    #[error("{0}")]
    Other(String),
}

/// A node that asks for its admission.
#[derive(Debug, Serialize, Deserialize)]
pub struct Applicant {
    pub name: NodeName,
    pub address: String,
    pub may_vote: bool,
    pub is_disposable: bool,
    /// What the copy hooks of its program say. `None`: no copy.
    pub copies: Vec<(TableName, Option<CopyMode>)>,
    pub hold_only: Option<BTreeSet<TableName>>,
}
