//! Errors: one enum for each family of operations, and [`Error`] for all of them.

pub use tabularaft_store::{BackupError, IndexReadError};

pub use crate::admin::AdminError;
use crate::admin::AdminErrorKind;
pub use crate::admin::backup::BackupFailure;
pub use crate::coordination::calls::book::BookError;
pub use crate::coordination::error::{CallError, LockError, RegisterError};
pub use crate::coordination::needs::declaration::NeedsNotMet;
pub use crate::data::events::{InvalidPosition, SubscribeError};
pub use crate::data::table::{BulkError, InvalidCursor};
pub use crate::data::transaction::{TransactionError, TxError};
pub use crate::engine::error::{
    FailedWrite, FlushError, JoinError, MembershipError, Mismatch, NotReady, ReadError, RemoteError,
    StartError, TableError, TooLarge, WriteError,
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

impl Error {
    /// Whether it is safe to repeat the operation, and that may succeed a little later: a web service answers 503 then. It is
    /// false if the operation may have happened and must not happen twice, as after [`WriteError::Unknown`].
    pub fn is_retryable(&self) -> bool {
        match self {
            Self::Write(error) | Self::Table(TableError::Write(error)) => error.is_retryable(),
            Self::Read(error) | Self::Subscribe(SubscribeError::Read(error)) => error.is_retryable(),
            Self::Transaction(error) => error.is_retryable(),
            Self::Join(error) => error.is_retryable(),
            Self::Start(StartError::Join { source, .. }) => source.is_retryable(),
            Self::Lock(LockError::Rejected(rejection)) => rejection.is_retryable(),
            Self::Lock(LockError::Held { .. } | LockError::NoQuorum | LockError::TimedOut { .. })
            | Self::Membership(
                MembershipError::NotDone(_) | MembershipError::Busy | MembershipError::NotSafeToStop(_),
            )
            | Self::Call(CallError::NotSent { .. } | CallError::NodeDown { .. })
            | Self::Call(CallError::Overloaded(_) | CallError::NoSuchService { .. })
            | Self::Register(RegisterError::NoQuorum)
            | Self::NotReady(_)
            | Self::Needs(_) => true,
            Self::Other(error) => is_other_retryable(&**error),
            _ => false,
        }
    }
}

fn is_other_retryable(error: &(dyn std::error::Error + 'static)) -> bool {
    let of_admin =
        |error: &AdminError| matches!(error.kind, AdminErrorKind::Unreachable | AdminErrorKind::NotReady);
    let of_backup = |failure: &BackupFailure| match failure {
        BackupFailure::Node(error) => of_admin(error),
        other => matches!(
            other,
            BackupFailure::Differs { .. } | BackupFailure::Panicked | BackupFailure::Location(_)
        ),
    };
    // The steps that are done would be done again.
    let of_bulk = |error: &BulkError| error.done == 0 && error.cause.is_retryable();
    error.downcast_ref().is_some_and(of_admin)
        || error.downcast_ref().is_some_and(of_backup)
        || error.downcast_ref().is_some_and(RemoteError::is_retryable)
        || error.downcast_ref().is_some_and(of_bulk)
        || error.downcast_ref().is_some_and(ConnectError::is_retryable)
        || error.downcast_ref().is_some_and(IndexReadError::is_retryable)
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
    crate::engine::error::RemoteError,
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
