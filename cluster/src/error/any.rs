//! The error that has all others.

use super::{
    CallError, FlushError, JoinError, LockError, MembershipError, NotReady, ReadError, RegisterError,
    StartError, TableError, WriteError,
};
use crate::calls::book::BookError;
use crate::events::SubscribeError;
use crate::needs::declaration::NeedsNotMet;
use crate::node::reason::StopCause;
use crate::transaction::TransactionError;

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
}
