//! Errors of administrative requests.

use serde::{Deserialize, Serialize};
use tabularaft_schema::TableName;

/// Why an administrative request failed, in words for the operator.
///
/// The message is one line, names its subject, and says what to do.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("{message}")]
pub struct AdminError {
    /// Which family of failure this is; programs branch on it.
    pub kind: AdminErrorKind,
    /// One line for a human.
    pub message: String,
}

/// The families of failure of an administrative request.
///
/// Persistent: add, never change or reuse.
#[non_exhaustive]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AdminErrorKind {
    /// The state of the cluster forbids it; nothing was changed.
    Refused,
    /// The node cannot serve it now (no majority, a table still loading); trying again later may help.
    NotReady,
    /// The node, table, operation or cursor that was named does not exist.
    NotFound,
    /// The request itself is wrong: a record that does not fit its table, a definition that contradicts
    /// itself.
    Invalid,
    /// The outcome is not known: the change may have happened or may still happen.
    Unknown,
    /// The node failed in a way it should not have.
    Internal,
    /// The node could not be reached, refused the connection, or did not answer a read; nothing was changed.
    Unreachable,
    /// The token is not valid, or its role does not allow the request; nothing was changed.
    Forbidden,
}

impl AdminErrorKind {
    /// For audit events.
    pub(crate) fn text(self) -> &'static str {
        match self {
            Self::Refused => "refused",
            Self::NotReady => "not ready",
            Self::NotFound => "not found",
            Self::Invalid => "invalid",
            Self::Unknown => "the outcome is unknown",
            Self::Internal => "internal error",
            Self::Unreachable => "unreachable",
            Self::Forbidden => "forbidden",
        }
    }
}

impl AdminError {
    /// An error of `kind` with `message`.
    pub fn new(kind: AdminErrorKind, message: impl ToString) -> Self {
        Self { kind, message: message.to_string() }
    }

    /// The state of the cluster forbids it; nothing was changed.
    pub fn refused(message: impl ToString) -> Self {
        Self::new(AdminErrorKind::Refused, message)
    }

    /// The node cannot serve it now.
    pub fn not_ready(message: impl ToString) -> Self {
        Self::new(AdminErrorKind::NotReady, message)
    }

    /// What was named does not exist.
    pub fn not_found(message: impl ToString) -> Self {
        Self::new(AdminErrorKind::NotFound, message)
    }

    /// The request itself is wrong.
    pub fn invalid(message: impl ToString) -> Self {
        Self::new(AdminErrorKind::Invalid, message)
    }

    /// The change may have happened or may still happen.
    pub fn unknown(message: impl ToString) -> Self {
        Self::new(AdminErrorKind::Unknown, message)
    }

    /// The node failed in a way it should not have.
    pub fn internal(message: impl ToString) -> Self {
        Self::new(AdminErrorKind::Internal, message)
    }

    /// The node could not be reached.
    pub fn unreachable(message: impl ToString) -> Self {
        Self::new(AdminErrorKind::Unreachable, message)
    }
}

pub(crate) fn reshaped(table: &TableName) -> String {
    format!("table {table} has changed its shape meanwhile; run the command again")
}
