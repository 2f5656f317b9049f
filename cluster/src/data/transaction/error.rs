//! Why a transaction was not committed.

use tabularaft_engine::error::fate::{Classified, Fate, Retry};
use tabularaft_engine::error::{ReadError, TooLarge, WriteError};
use tabularaft_engine::write::Rejection;
use tabularaft_schema::RecordError;

/// The application's reason for aborting a transaction.
type Reason = Box<dyn std::error::Error + Send + Sync>;

/// An error inside a transaction's closure. Returning it aborts the transaction: nothing is written.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum TxError {
    /// The closure aborted the transaction, for a reason of its own.
    #[error("aborted: {0}")]
    Aborted(Reason),
    /// A read failed.
    #[error(transparent)]
    Read(ReadError),
    /// The record does not fit its table.
    #[error(transparent)]
    Record(#[from] RecordError),
    /// An operation does not fit the record or the table.
    #[error(transparent)]
    Refused(#[from] Rejection),
    /// The transaction reads or writes more than one request may hold.
    #[error(transparent)]
    TooLarge(#[from] TooLarge),
}

impl TxError {
    /// Aborts the transaction for this reason: a text, or an error of the application, which the caller finds in
    /// [`TransactionError::Aborted`].
    pub fn abort(reason: impl Into<Reason>) -> Self {
        Self::Aborted(reason.into())
    }

    /// Whether other records could have spared the closure this error.
    pub(super) fn follows_from_reads(&self) -> bool {
        match self {
            Self::Aborted(_) | Self::Record(_) | Self::Read(ReadError::Record(_)) => true,
            Self::Refused(rejection) => !rejection.is_leader_preparing(),
            Self::Read(_) | Self::TooLarge(_) => false,
        }
    }
}

impl From<ReadError> for TxError {
    fn from(error: ReadError) -> Self {
        match error {
            ReadError::TooLarge(limit) => Self::TooLarge(limit),
            ReadError::Refused(rejection) => Self::Refused(rejection),
            other => Self::Read(other),
        }
    }
}

/// Why a transaction was not committed, or, for [`WriteError::Unknown`] alone, may not have been.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum TransactionError {
    /// The closure aborted the transaction with [`Tx::abort`](crate::Tx::abort): nothing was written. Its reads
    /// were checked, as for a transaction that commits.
    #[error("aborted: {0}")]
    Aborted(Reason),
    /// At every attempt other writers had changed what the transaction had read: nothing was written.
    #[error(
        "conflict: the record {key} of table {table} was changed by another writer during each of \
         {attempts} attempts; let the leader change the record with `update` or a registered function, or do less in \
         one transaction"
    )]
    Conflict {
        /// The table of the record that had changed at the last attempt.
        table: String,
        /// The record's key as JSON; `*` if any record of the table may have been.
        key: String,
        /// How often the closure ran.
        attempts: u32,
    },
    /// The closure returned an error: nothing was written.
    #[error(transparent)]
    Closure(TxError),
    /// The request failed; only after [`WriteError::Unknown`] may it have happened.
    #[error(transparent)]
    Write(#[from] WriteError),
}

impl TransactionError {
    /// The closure's reason, if it aborted the transaction with an error of this type.
    pub fn aborted_with<E: std::error::Error + 'static>(&self) -> Option<&E> {
        match self {
            Self::Aborted(reason) => reason.downcast_ref(),
            _ => None,
        }
    }

    /// Whether the same transaction may succeed when it is tried again. One with an unknown outcome is not retryable
    /// without care: it could happen twice.
    pub fn is_retryable(&self) -> bool {
        self.fate().is_retryable()
    }
}

impl Classified for TransactionError {
    fn fate(&self) -> Fate {
        match self {
            Self::Conflict { .. } => Fate::not_applied(Retry::Later),
            Self::Write(error) => error.fate(),
            Self::Closure(TxError::Read(error)) => error.fate(),
            Self::Closure(TxError::Refused(rejection)) => rejection.fate(),
            Self::Aborted(_) | Self::Closure(_) => Fate::REFUSED,
        }
    }
}

impl From<TxError> for TransactionError {
    fn from(error: TxError) -> Self {
        match error {
            TxError::Aborted(reason) => Self::Aborted(reason),
            other => Self::Closure(other),
        }
    }
}
