//! The errors of remote requests as they travel, and as callers get them.

use serde::{Deserialize, Serialize};
use tabularaft_engine::error::fate::{Classified, Fate, Retry};
use tabularaft_engine::error::{ReadError, RemoteError, WriteError};
use tabularaft_engine::transport::NoSeat;
use tabularaft_engine::write::Rejection;
use tabularaft_schema::{Difference, NodeName, TableName};
use tabularaft_store::{IndexReadError, LogIndex};

use super::shape::Known;
use crate::data::events::{ClusterPosition, SubscribeError};
use crate::data::table::write::write_error;

/// Wire format: add, never change or reuse a variant.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) enum Failure {
    /// A table is gone, or has another shape than the request names.
    Stale,
    Remote(RemoteError),
    NoLeader,
    NoSuchTable(TableName),
    Definition(TableName, Vec<Difference>),
    Index(IndexReadError),
    Query(String),
    /// The cursor of a page, or the position of a subscription, belongs to another table.
    Cursor,
    Rejected(Rejection),
    /// Only after this one may a write have happened.
    Unknown(String),
    Compacted {
        wanted: LogIndex,
        oldest: LogIndex,
    },
    Lost(ClusterPosition),
    /// The node's store has failed.
    Store(String),
    /// The position of a subscription is of the history that a recovery has ended.
    BeforeRecovery(ClusterPosition),
    /// The position of a subscription is of another cluster.
    ForeignPosition(ClusterPosition),
    /// The node takes no more clients.
    Full {
        node: NodeName,
        why: NoSeat,
    },
}

impl Failure {
    pub(super) fn unavailable(why: impl ToString) -> Self {
        Self::Remote(RemoteError::Unavailable(why.to_string()))
    }

    pub(super) fn invalid(why: impl ToString) -> Self {
        Self::Remote(RemoteError::Invalid(why.to_string()))
    }

    /// It may pass: a load balancer may lead to a voter next.
    pub(super) fn no_copy(table: &str) -> Self {
        Self::unavailable(format!(
            "the node holds no copy of {table}; voters hold all tables, so give a client with a token the URL of a voter"
        ))
    }

    pub(super) fn unexpected() -> Self {
        Self::invalid("the node's answer does not match the request")
    }

    /// Whether the same node may serve the request later.
    pub(super) fn may_pass(&self) -> bool {
        self.fate() == Fate::not_applied(Retry::Anywhere)
    }

    /// Whether another node may serve it. Nothing has happened then.
    pub(super) fn is_of_node(&self) -> bool {
        self.fate().allows_failover()
    }

    /// Whether the request may succeed once these tables are opened again.
    pub(super) fn is_stale(&self, tables: &[Known]) -> bool {
        match self {
            Self::Rejected(Rejection::NoSuchTable(id)) => tables.iter().any(|table| table.id.0 == *id),
            other => matches!(other, Self::Stale | Self::Rejected(Rejection::RecordVersion { .. })),
        }
    }
}

/// The words for [`Failure::Full`].
pub(super) fn full_text(node: &NodeName, why: NoSeat) -> String {
    format!("node {node} takes no more clients: {why}")
}

impl Classified for Failure {
    fn fate(&self) -> Fate {
        match self {
            Self::Unknown(_) => Fate::UNKNOWN,
            Self::Remote(error) => error.fate(),
            Self::Index(error) => error.fate(),
            Self::Rejected(rejection) => rejection.fate(),
            Self::NoLeader | Self::Full { .. } => Fate::not_applied(Retry::Anywhere),
            Self::Stale => Fate::not_applied(Retry::Later),
            Self::Compacted { .. } | Self::Store(_) => Fate::not_applied(Retry::Elsewhere),
            Self::NoSuchTable(_)
            | Self::Definition(..)
            | Self::Query(_)
            | Self::Cursor
            | Self::Lost(_)
            | Self::BeforeRecovery(_)
            | Self::ForeignPosition(_) => Fate::REFUSED,
        }
    }
}

impl From<ReadError> for Failure {
    fn from(error: ReadError) -> Self {
        match error {
            ReadError::NoLeader => Self::NoLeader,
            ReadError::NoSuchTable(name) => Self::NoSuchTable(name),
            ReadError::Index(error) => Self::Index(error),
            ReadError::Query(why) => Self::Query(why),
            ReadError::Cursor => Self::Cursor,
            ReadError::Refused(rejection) => Self::Rejected(rejection),
            ReadError::Store(why) => Self::Store(why),
            ReadError::Remote(error) => Self::Remote(error),
            ReadError::Unknown { why } => Self::Unknown(why),
            ReadError::NoCopy(name) => Self::no_copy(&format!("table {name}")),
            other if other.is_retryable() => Self::unavailable(other),
            other => Self::invalid(other),
        }
    }
}

impl From<WriteError> for Failure {
    fn from(error: WriteError) -> Self {
        match error {
            WriteError::Rejected(rejection) => Self::Rejected(rejection),
            WriteError::Unknown { why } => Self::Unknown(why),
            WriteError::NoLeader => Self::NoLeader,
            WriteError::Store(why) => Self::Store(why),
            WriteError::Remote(error) => Self::Remote(error),
            WriteError::NotMember { .. }
            | WriteError::Overloaded { .. }
            | WriteError::Stopped
            | WriteError::NoCluster { .. } => Self::unavailable(error),
            other => Self::invalid(other),
        }
    }
}

impl From<SubscribeError> for Failure {
    fn from(error: SubscribeError) -> Self {
        match error {
            SubscribeError::Read(error) => error.into(),
            SubscribeError::Compacted { wanted, oldest } => Self::Compacted { wanted, oldest },
            SubscribeError::Lost(position) | SubscribeError::Ahead { position, .. } => Self::Lost(position),
            SubscribeError::BeforeRecovery(position) => Self::BeforeRecovery(position),
            SubscribeError::OtherCluster(position) => Self::ForeignPosition(position),
            SubscribeError::OtherTable { .. } => Self::Cursor,
            SubscribeError::Off => Self::Remote(RemoteError::Refused(error.to_string())),
            other => Self::invalid(other),
        }
    }
}

impl From<Failure> for ReadError {
    fn from(failure: Failure) -> Self {
        match failure {
            Failure::Stale => {
                RemoteError::Unavailable("the table has changed its shape meanwhile".to_owned()).into()
            }
            Failure::Remote(error) => error.into(),
            Failure::NoLeader => Self::NoLeader,
            Failure::Unknown(why) => Self::Unknown { why },
            Failure::NoSuchTable(name) => Self::NoSuchTable(name),
            Failure::Definition(table, differences) => Self::Definition { table, differences },
            Failure::Index(error) => error.into(),
            Failure::Query(why) => Self::Query(why),
            Failure::Cursor => Self::Cursor,
            Failure::Rejected(rejection) => Self::Refused(rejection),
            Failure::Compacted { .. }
            | Failure::Lost(_)
            | Failure::BeforeRecovery(_)
            | Failure::ForeignPosition(_) => RemoteError::PositionLost.into(),
            Failure::Store(why) => Self::Store(why),
            Failure::Full { node, why } => RemoteError::Unavailable(full_text(&node, why)).into(),
        }
    }
}

impl From<Failure> for WriteError {
    fn from(failure: Failure) -> Self {
        write_error(failure.into())
    }
}

impl From<Failure> for SubscribeError {
    fn from(failure: Failure) -> Self {
        match failure {
            Failure::Compacted { wanted, oldest } => Self::Compacted { wanted, oldest },
            Failure::Lost(position) => Self::Lost(position),
            Failure::BeforeRecovery(position) => Self::BeforeRecovery(position),
            Failure::ForeignPosition(position) => Self::OtherCluster(position),
            other => Self::Read(other.into()),
        }
    }
}

#[cfg(test)]
mod tests;
