//! Errors: one enum for each family of operations, and [`Error`] for all of them.

use tabularaft_engine::error::fate::{Applied, Classified, Fate, Retry};
pub use tabularaft_engine::error::{
    FailedWrite, FlushError, JoinError, MembershipError, Mismatch, NotReady, ReadError, RemoteError,
    StartError, TableError, TooLarge, WriteError,
};
pub use tabularaft_engine::transport::{ConnectError, SecretError, TransportError};
pub use tabularaft_engine::write::{DuplicateValue, Rejection, TableLimit};
use tabularaft_schema::{IndexHandle, Record};
pub use tabularaft_store::{BackupError, IndexReadError};

pub use crate::admin::AdminError;
use crate::admin::AdminErrorKind;
pub use crate::admin::backup::BackupFailure;
pub use crate::coordination::calls::book::BookError;
pub use crate::coordination::error::{CallError, LockError, RegisterError};
pub use crate::coordination::needs::declaration::NeedsNotMet;
pub use crate::data::events::{InvalidPosition, SubscribeError};
pub use crate::data::table::{BulkError, InvalidCursor, SumOutOfRange};
pub use crate::data::transaction::{TransactionError, TxError};
pub use crate::membership::recover::RecoverError;
pub use crate::node::reason::StopCause;
pub use crate::node::shutdown_hooks::HookFailed;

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
        self.fate().is_retryable()
    }

    /// Whether the failed operation may have happened, wholly or in part. False is a promise: nothing was changed, and
    /// nothing will be. It is true after [`WriteError::Unknown`], and after a bulk write that has completed some steps.
    ///
    /// ```
    /// use tabularaft::{Error, WriteError};
    ///
    /// assert!(!Error::from(WriteError::NoLeader).may_have_happened());
    /// assert!(Error::from(WriteError::Unknown { why: "the leader has crashed".into() }).may_have_happened());
    /// ```
    pub fn may_have_happened(&self) -> bool {
        self.fate().may_have_happened()
    }
}

impl Classified for Error {
    fn fate(&self) -> Fate {
        match self {
            Self::Write(error) => error.fate(),
            Self::Flush(error) => error.fate(),
            Self::Read(error) => error.fate(),
            Self::Subscribe(error) => error.fate(),
            Self::Transaction(error) => error.fate(),
            Self::Table(error) => error.fate(),
            Self::Lock(error) => error.fate(),
            Self::Join(error) => error.fate(),
            Self::Start(StartError::Join { source, .. }) => source.fate(),
            Self::Membership(error) => error.fate(),
            Self::Call(error) => error.fate(),
            Self::NotReady(error) => error.fate(),
            Self::Register(RegisterError::NoQuorum) | Self::Needs(_) => Fate::not_applied(Retry::Later),
            Self::Other(error) => fate_of_other(&**error).unwrap_or(Fate::REFUSED),
            _ => Fate::REFUSED,
        }
    }
}

impl Classified for AdminError {
    fn fate(&self) -> Fate {
        match self.kind {
            AdminErrorKind::Unknown | AdminErrorKind::Internal => Fate::UNKNOWN,
            AdminErrorKind::Unreachable | AdminErrorKind::NotReady => Fate::not_applied(Retry::Anywhere),
            AdminErrorKind::Refused
            | AdminErrorKind::NotFound
            | AdminErrorKind::Invalid
            | AdminErrorKind::Forbidden => Fate::REFUSED,
        }
    }
}

impl Classified for BackupFailure {
    fn fate(&self) -> Fate {
        match self {
            Self::Node(error) => error.fate(),
            Self::LeftBehind { cause, .. } | Self::PartlyMerged { cause, .. } => {
                cause.fate().after_earlier_steps()
            }
            Self::Panicked => Fate { applied: Applied::Unknown, retry: Retry::Later },
            Self::Differs { .. } | Self::Location(_) => Fate::not_applied(Retry::Later),
            _ => Fate::REFUSED,
        }
    }
}

/// `None` for an error that no retry cures and that changes nothing, such as an invalid name.
fn fate_of_other(error: &(dyn std::error::Error + 'static)) -> Option<Fate> {
    error
        .downcast_ref()
        .map(AdminError::fate)
        .or_else(|| error.downcast_ref().map(BackupFailure::fate))
        .or_else(|| error.downcast_ref().map(BulkError::fate))
        .or_else(|| error.downcast_ref().map(RemoteError::fate))
        .or_else(|| error.downcast_ref().map(IndexReadError::fate))
        .or_else(|| error.downcast_ref().map(ConnectError::is_retryable).map(Fate::later_if))
        // A recovery rewrites several files.
        .or_else(|| error.is::<RecoverError>().then_some(Fate::UNKNOWN))
        .or_else(|| error.source()?.downcast_ref().copied())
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
    crate::data::table::SumOutOfRange,
    tabularaft_engine::transport::Closed,
    tabularaft_engine::transport::ConnectError,
    tabularaft_engine::transport::Refusal,
    tabularaft_engine::transport::SecretError,
    tabularaft_engine::transport::TransportError,
    tabularaft_engine::error::RemoteError,
    tabularaft_engine::error::TooLarge,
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

/// Gives errors the two questions of [`WriteError`], so that a caller asks them alike inside and outside a transaction.
macro_rules! impl_rejection {
    ($($error:ty: |$this:ident| $rejection:expr;)+) => {$(
        impl $error {
            /// Why the write was refused, by the leader or in a transaction's closure; `None` if it has failed for another
            /// reason, such as a missing leader.
            pub fn rejection(&self) -> Option<&Rejection> {
                let $this = self;
                $rejection
            }

            /// Whether the write was refused because another record has its value in this unique index, such as
            /// `User::indexes().email`.
            pub fn violates<R: Record, V>(&self, index: IndexHandle<R, V>) -> bool {
                self.rejection().is_some_and(|rejection| rejection.violates(index))
            }
        }
    )+};
}

impl_rejection! {
    TxError: |error| match error {
        TxError::Refused(rejection) => Some(rejection),
        _ => None,
    };
    TransactionError: |error| match error {
        TransactionError::Write(error) => error.rejection(),
        TransactionError::Closure(error) => error.rejection(),
        _ => None,
    };
    BulkError: |error| error.cause.rejection();
    Error: |error| match error {
        Error::Write(error) | Error::Table(TableError::Write(error)) => error.rejection(),
        Error::Transaction(error) => error.rejection(),
        Error::Read(ReadError::Refused(rejection)) => Some(rejection),
        Error::Flush(error) => error.first.iter().find_map(|write| write.error.rejection()),
        Error::Other(error) => error.downcast_ref::<BulkError>()?.rejection(),
        _ => None,
    };
}
