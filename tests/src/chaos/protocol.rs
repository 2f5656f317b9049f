//! Requests of the driver to a node process, and the answers: one JSON line each, matched by an id.

use serde::{Deserialize, Serialize};

use crate::checker::{Mop, Outcome};
use crate::sim::client_log::{Reply, What};

/// A line to a node.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Request {
    pub(super) id: u64,
    pub(super) ask: Ask,
}

/// A line from a node. The first one, of id 0, says that the node runs.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Response {
    pub(super) id: u64,
    pub(super) answer: Answer,
}

/// A request to a node.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) enum Ask {
    /// Creates all tables.
    Prepare,
    /// Gives every account its initial balance.
    Deposit,
    /// One operation on one record.
    Operate { table: String, key: String, what: What },
    /// A transaction on lists.
    Transact(Vec<Mop>),
    /// The status of the node.
    Standing,
    /// Joins the cluster at this address and discards local records.
    Join { peer: String },
    /// Leaves the cluster.
    Leave,
    /// Removes a node from the cluster.
    Remove { name: String },
    /// Opens `count` silent connections to these addresses, in place of those opened before.
    BeSilent { addresses: Vec<String>, count: usize },
    /// Waits until all tables can be read and written.
    WaitReady { seconds: u64 },
    /// The value of a counter.
    Counter { table: String, key: String },
    /// The elements of a set.
    Elements { table: String, key: String },
    /// The balance of each account.
    Balances,
    /// The digests of all tables.
    Digests,
    /// Shuts down cleanly; the process ends after the answer.
    Shutdown,
}

/// What a node answers.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) enum Answer {
    /// The node runs.
    Started,
    Done,
    Reply(Reply),
    Transacted {
        outcome: Outcome,
        mops: Vec<Mop>,
    },
    Standing(Standing),
    Number(u64),
    Numbers(Vec<u64>),
    /// The index up to which the node has applied, and a digest of all tables.
    Digests {
        applied: u64,
        tables: Vec<String>,
    },
    /// The request failed, and no outcome of a client depends on it.
    Failed(String),
}

/// The status of a node.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Standing {
    pub(super) leads: bool,
    pub(super) votes: bool,
    pub(super) members: Vec<String>,
    pub(super) applied: u64,
    pub(super) term: u64,
}
