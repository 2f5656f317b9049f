//! Errors: one enum for each family of operations, and [`Error`] for all of them.

pub use tabularaft_store::{BackupError, IndexReadError};

pub use crate::admin::AdminError;
pub use crate::admin::backup::BackupFailure;
pub use crate::coordination::calls::book::BookError;
pub use crate::coordination::error::{CallError, LockError, RegisterError};
pub use crate::coordination::needs::declaration::NeedsNotMet;
pub use crate::data::events::{InvalidPosition, SubscribeError};
pub use crate::data::table::{BulkError, InvalidCursor};
pub use crate::data::transaction::{TransactionError, TxError};
pub use crate::engine::error::{
    FailedWrite, FlushError, JoinError, MembershipError, Mismatch, NotReady, ReadError, StartError,
    TableError, TooLarge, WriteError,
};
pub use crate::engine::write::{DuplicateValue, Rejection, TableLimit};
pub use crate::membership::recover::RecoverError;
pub use crate::node::reason::StopCause;
pub use crate::node::shutdown_hooks::HookFailed;
pub use crate::transport::{ConnectError, SecretError, TransportError};

#[doc(hidden)]
#[deprecated(since = "0.1.0", note = "use `MembershipError`")]
pub type LeaveError = MembershipError;

/// Any error of this crate, for callers that do not distinguish them.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// See [`StartError`].
    #[error(transparent)]
    Start(#[from] StartError),
    /// See [`WriteError`].
    #[error(transparent)]
    Write(#[from] WriteError),
    /// See [`FlushError`].
    #[error(transparent)]
    Flush(#[from] FlushError),
    /// See [`ReadError`].
    #[error(transparent)]
    Read(#[from] ReadError),
    /// See [`TransactionError`].
    #[error(transparent)]
    Transaction(#[from] TransactionError),
    /// See [`TableError`].
    #[error(transparent)]
    Table(#[from] TableError),
    /// See [`JoinError`].
    #[error(transparent)]
    Join(#[from] JoinError),
    /// See [`MembershipError`].
    #[error(transparent)]
    Membership(#[from] MembershipError),
    /// See [`SubscribeError`].
    #[error(transparent)]
    Subscribe(#[from] SubscribeError),
    /// See [`StopCause`].
    #[error(transparent)]
    Stopped(#[from] StopCause),
    /// See [`NotReady`].
    #[error(transparent)]
    NotReady(#[from] NotReady),
    /// See [`RegisterError`].
    #[error(transparent)]
    Register(#[from] RegisterError),
    /// See [`CallError`].
    #[error(transparent)]
    Call(#[from] CallError),
    /// See [`BookError`].
    #[error(transparent)]
    Book(#[from] BookError),
    /// See [`NeedsNotMet`].
    #[error(transparent)]
    Needs(#[from] NeedsNotMet),
    /// See [`LockError`].
    #[error(transparent)]
    Lock(#[from] LockError),
    /// Any other error of this crate; `downcast_ref` gives it back.
    #[error(transparent)]
    Other(Box<dyn std::error::Error + Send + Sync>),
}

macro_rules! impl_others {
    ($($error:ty),+ $(,)?) => {$(
        impl From<$error> for Error {
            fn from(error: $error) -> Self {
                Self::Other(Box::new(error))
            }
        }
    )+};
}

impl_others!(
    crate::admin::AdminError,
    crate::admin::backup::BackupFailure,
    crate::data::events::InvalidPosition,
    crate::membership::recover::RecoverError,
    crate::data::table::BulkError,
    crate::data::table::InvalidCursor,
    crate::transport::Closed,
    crate::transport::ConnectError,
    crate::transport::Refusal,
    crate::transport::SecretError,
    crate::transport::TransportError,
    crate::engine::error::TooLarge,
    tabularaft_discovery::DiscoveryError,
    tabularaft_schema::Error,
    tabularaft_schema::IndexError,
    tabularaft_schema::InvalidFieldType,
    tabularaft_schema::InvalidName,
    tabularaft_schema::KeyError,
    tabularaft_schema::MigrationError,
    tabularaft_schema::MissingModules,
    tabularaft_schema::ModuleError,
    tabularaft_schema::RecordError,
    tabularaft_schema::SchemaError,
    tabularaft_schema::TableDefError,
    tabularaft_store::BackupError,
    tabularaft_store::IndexReadError,
);

impl From<Rejection> for Error {
    fn from(rejection: Rejection) -> Self {
        Self::Write(rejection.into())
    }
}

impl From<TxError> for Error {
    fn from(error: TxError) -> Self {
        Self::Transaction(error.into())
    }
}
