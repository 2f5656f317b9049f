//! Why a table was not written, read or changed. Write errors distinguish what certainly did not happen from what
//! may have.

use tabularaft_schema::{Difference, IndexHandle, KeyError, Record, RecordError, SchemaError, TableName};
use tabularaft_store::{IndexReadError, LogIndex, StoreError};

use super::RemoteError;
use super::fate::{Classified, Fate, Retry};
use crate::write::Rejection;

/// The outcome of a write that this node does not know to be committed.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum WriteError {
    /// It did not and will not happen.
    #[error(transparent)]
    Rejected(#[from] Rejection),
    /// It may have happened or may still happen: its outcome was lost, or did not arrive before the deadline.
    #[error("the outcome is unknown: the write was sent and may have happened, but {why}")]
    Unknown {
        /// Why there is no answer.
        why: String,
    },
    /// It did not happen: this node was removed from its cluster.
    #[error("this node was {reason}; `store-admin cluster join` makes it a member again")]
    NotMember {
        /// By whom and when, as reported to this node.
        reason: String,
    },
    /// It did not happen: no leader was found before the deadline.
    #[error(
        "no leader before the deadline; `store-admin cluster status` lists the nodes that this node is \
         waiting for"
    )]
    NoLeader,
    /// It did not happen: the queue was full until the deadline.
    #[error(
        "overloaded: the write queue has reached its limit of {waiting} writes or 64 MiB; reduce the \
         write rate, or use a longer timeout"
    )]
    Overloaded {
        /// How many writes may wait.
        waiting: usize,
    },
    /// It did not happen: the node is stopping or restarting.
    #[error("this node is not running at the moment")]
    Stopped,
    /// It did not happen: the node runs, and waits for its first cluster.
    #[error("{why}; `Node::wait_for_tables` waits for the cluster")]
    NoCluster {
        /// What the node waits for.
        why: String,
    },
    /// It did not happen: the table is not in the schema.
    #[error("there is no table {0}; `store-admin table list` lists them")]
    NoSuchTable(TableName),
    /// It did not happen: the record does not fit its table.
    #[error(transparent)]
    Record(#[from] RecordError),
    /// It did not happen: the table on this cluster is not the one the record type declares.
    #[error("table {table} differs from its record type: {}; `create_table` expands the table for the type, or says why it cannot", Difference::from_table(.differences, "the program"))]
    Definition {
        /// The table.
        table: TableName,
        /// Every differing field with both values.
        differences: Vec<Difference>,
    },
    /// It did not happen: this node's disk failed.
    #[error("this node's store failed: {0}")]
    Store(String),
    /// A remote table has not got the write to a node, or the node has refused it.
    #[error(transparent)]
    Remote(#[from] RemoteError),
}

impl WriteError {
    /// Whether the same write may succeed when it is tried again. `Unknown` is not retryable without care: a new
    /// request could write twice.
    pub fn is_retryable(&self) -> bool {
        self.fate().is_retryable()
    }
}

impl WriteError {
    /// Why the write was refused; `None` if it has failed for another reason, such as a missing leader.
    pub fn rejection(&self) -> Option<&Rejection> {
        if let Self::Rejected(rejection) = self { Some(rejection) } else { None }
    }

    /// Whether the write was refused because another record has its value in this unique index, such as `User::indexes().email`.
    pub fn violates<R: Record, V>(&self, index: IndexHandle<R, V>) -> bool {
        self.rejection().is_some_and(|rejection| rejection.violates(index))
    }
}

impl Classified for WriteError {
    fn fate(&self) -> Fate {
        match self {
            Self::Unknown { .. } => Fate::UNKNOWN,
            Self::Rejected(rejection) => rejection.fate(),
            Self::Remote(error) => error.fate(),
            Self::NoLeader | Self::Overloaded { .. } | Self::Stopped | Self::NoCluster { .. } => {
                Fate::not_applied(Retry::Anywhere)
            }
            Self::NotMember { .. } | Self::Store(_) => Fate::not_applied(Retry::Elsewhere),
            Self::NoSuchTable(_) | Self::Record(_) | Self::Definition { .. } => Fate::REFUSED,
        }
    }
}

/// The failures of writes without waiting since the last flush, see [`NoWait`](../table/struct.NoWait.html).
#[derive(Debug, Clone, Default, PartialEq, thiserror::Error)]
#[error("{failed} writes failed: {}", failures(.first, *.failed))]
pub struct FlushError {
    /// How many.
    pub failed: u64,
    /// The first thousand of them, in order.
    pub first: Vec<FailedWrite>,
}

impl Classified for FlushError {
    fn fate(&self) -> Fate {
        let lists_all = self.failed == self.first.len() as u64;
        if lists_all && !self.first.iter().any(|write| write.error.fate().may_have_happened()) {
            // The writes that are not listed have happened.
            Fate::REFUSED.after_earlier_steps()
        } else {
            Fate::UNKNOWN
        }
    }
}

/// A failed write without waiting, and the reason.
#[derive(Debug, Clone, PartialEq)]
pub struct FailedWrite {
    /// The record's key, as JSON.
    pub key: String,
    /// Why. After [`WriteError::Unknown`] it may have happened.
    pub error: WriteError,
}

fn failures(first: &[FailedWrite], failed: u64) -> String {
    let shown: Vec<String> =
        first.iter().take(3).map(|write| format!("key {}: {}", write.key, write.error)).collect();
    let more = if failed > shown.len() as u64 { "; …" } else { "" };
    shown.join("; ") + more
}

/// Why a read failed.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum ReadError {
    /// The table is not in the schema.
    #[error("there is no table {0}; `store-admin table list` lists them")]
    NoSuchTable(TableName),
    /// This node holds no copy of the table.
    #[error(
        "this node holds no copy of table {0}; `Node::remote_table` reads it on other nodes, and `store-admin copy-table` makes one"
    )]
    NoCopy(TableName),
    /// The copy is being loaded.
    #[error("the copy of table {0} is still being loaded; wait_for_tables waits for it")]
    Loading(TableName),
    /// The table has no such secondary index, it is being built, or this program lacks its function.
    #[error(transparent)]
    Index(#[from] IndexReadError),
    /// A query asks for something that the table does not have.
    #[error("{0}")]
    Query(String),
    /// This node was removed from its cluster, and can only read the data that it had.
    #[error(
        "this node was {reason}; a local read is still possible, and `store-admin cluster join` makes it a member again"
    )]
    NotMember {
        /// By whom and when, as reported to this node.
        reason: String,
    },
    /// No leader with a majority answered, and only such a leader knows the newest state.
    #[error("no leader with a majority answered; a local read is still possible")]
    NoLeader,
    /// The node has not applied the wanted index yet.
    #[error(
        "this node has applied the log up to index {applied}, but the read needs index {wanted}; retry, or \
         use a longer timeout"
    )]
    Behind {
        /// The index that was asked for.
        wanted: LogIndex,
        /// The index that is applied.
        applied: LogIndex,
    },
    /// The stored record cannot be read as the record type.
    #[error(transparent)]
    Record(#[from] RecordError),
    /// The given value is not a key, or not a prefix of keys, of the table.
    #[error(transparent)]
    Key(#[from] KeyError),
    /// The cursor belongs to another table or order, to a table that was dropped, or to a struct that has changed.
    #[error(
        "the cursor belongs to another table or order, to a table that was dropped, or to a struct that has changed: begin again without a cursor"
    )]
    Cursor,
    /// The table on this cluster is not the one the record type declares.
    #[error("table {table} differs from its record type: {}; `create_table` expands the table for the type, or says why it cannot", Difference::from_table(.differences, "the program"))]
    Definition {
        /// The table.
        table: TableName,
        /// Every differing field with both values.
        differences: Vec<Difference>,
    },
    /// The node is stopping or restarting, or has done so since this view of a disc-only table was taken.
    #[error("this node is not running at the moment, or is in no cluster")]
    Stopped,
    /// The node runs, and waits for its first cluster.
    #[error("{why}; `Node::wait_for_tables` waits for the cluster")]
    NoCluster {
        /// What the node waits for.
        why: String,
    },
    /// The disc copy cannot be read.
    #[error("{0}")]
    Store(String),
    /// The transaction has read too much.
    #[error(transparent)]
    TooLarge(TooLarge),
    /// An earlier change in the same transaction does not fit the record.
    #[error(transparent)]
    Refused(Rejection),
    /// No node has served the read of a remote table.
    #[error(transparent)]
    Remote(#[from] RemoteError),
    /// A node has answered the request of a remote table as if the request were a write with an unknown outcome.
    #[error("the outcome of the request is unknown: {why}")]
    Unknown {
        /// Why there is no outcome.
        why: String,
    },
}

impl From<StoreError> for ReadError {
    fn from(error: StoreError) -> Self {
        match error {
            StoreError::Index(error) => Self::Index(error),
            StoreError::TableLoading { table } => Self::Loading(table),
            StoreError::Closed => Self::Stopped,
            other => Self::Store(other.to_string()),
        }
    }
}

impl ReadError {
    /// Whether the same read may succeed a little later.
    #[must_use]
    pub fn is_retryable(&self) -> bool {
        self.fate().is_retryable()
    }
}

impl Classified for ReadError {
    fn fate(&self) -> Fate {
        match self {
            Self::Unknown { .. } => Fate::UNKNOWN,
            Self::Remote(error) => error.fate(),
            Self::Index(error) => error.fate(),
            Self::Refused(rejection) => rejection.fate(),
            Self::Loading(_)
            | Self::NoLeader
            | Self::Behind { .. }
            | Self::Stopped
            | Self::NoCluster { .. } => Fate::not_applied(Retry::Anywhere),
            Self::NoCopy(_) | Self::NotMember { .. } | Self::Store(_) => Fate::not_applied(Retry::Elsewhere),
            _ => Fate::REFUSED,
        }
    }
}

/// Why a change of the schema did not happen (or, for `Write(Unknown)`, may not have).
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum TableError {
    /// The change contradicts the schema.
    #[error(transparent)]
    Schema(#[from] SchemaError),
    /// The change could not be written.
    #[error(transparent)]
    Write(#[from] WriteError),
    /// The index could not be built, and is dropped again.
    #[error("secondary index {index} of table {table} was not added: {why}")]
    Index {
        /// The table.
        table: TableName,
        /// The index.
        index: String,
        /// Why not.
        why: String,
    },
    /// The copy could not be made or compared.
    #[error("{0}")]
    Copy(String),
}

impl Classified for TableError {
    fn fate(&self) -> Fate {
        match self {
            Self::Write(error) => error.fate(),
            // The schema may list the new copy already.
            Self::Copy(_) => Fate::UNKNOWN,
            Self::Schema(_) | Self::Index { .. } => Fate::REFUSED,
        }
    }
}

/// A transaction over a limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "the transaction has {found} {what}, the limit {setting} is {limit}; split the transaction or raise the limit"
)]
pub struct TooLarge {
    /// What there is too much of.
    pub what: &'static str,
    /// How much there is.
    pub found: usize,
    /// The setting of [`NodeConfig`](crate::config::node::NodeConfig) that limits it.
    pub setting: &'static str,
    /// Its value.
    pub limit: usize,
}
