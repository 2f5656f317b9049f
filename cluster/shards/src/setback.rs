//! What an error of one shard means for the routing. A request goes to another shard only if it has certainly not happened.

use tabularaft::internal::raw::{self, Classified};
use tabularaft::{ReadError, Record as _, Rejection, SubscribeError, TransactionError, TxError, WriteError};

use crate::records::Holding;

#[derive(PartialEq, Eq)]
pub(crate) enum Verdict {
    /// The shard's slots have changed.
    Fenced,
    /// The shard was not reached.
    Away,
    Final,
}

pub(crate) trait Setback {
    /// Whether requests with this error are reads.
    const READS: bool;

    /// For a request that was not sent.
    fn of(error: ReadError) -> Self;

    fn verdict(&self) -> Verdict;
}

fn of_rejection(rejection: &Rejection) -> Verdict {
    match rejection {
        Rejection::VersionDiffers { table, .. } if table == Holding::TABLE => Verdict::Fenced,
        // The table of the fence was restored.
        Rejection::NoSuchTable(_) => Verdict::Fenced,
        _ => Verdict::Final,
    }
}

fn of_fate(error: &impl Classified) -> Verdict {
    if error.fate().allows_failover() { Verdict::Away } else { Verdict::Final }
}

impl Setback for ReadError {
    const READS: bool = true;

    fn of(error: ReadError) -> Self {
        error
    }

    fn verdict(&self) -> Verdict {
        match self {
            Self::Refused(rejection) => of_rejection(rejection),
            Self::NoSuchTable(_) => Verdict::Away,
            other => of_fate(other),
        }
    }
}

impl Setback for SubscribeError {
    const READS: bool = true;

    fn of(error: ReadError) -> Self {
        error.into()
    }

    fn verdict(&self) -> Verdict {
        if let Self::Read(error) = self { error.verdict() } else { Verdict::Final }
    }
}

impl Setback for WriteError {
    const READS: bool = false;

    fn of(error: ReadError) -> Self {
        raw::unsent(error)
    }

    fn verdict(&self) -> Verdict {
        match self {
            Self::Rejected(rejection) => of_rejection(rejection),
            Self::NoSuchTable(_) => Verdict::Away,
            other => of_fate(other),
        }
    }
}

impl Setback for TransactionError {
    const READS: bool = false;

    fn of(error: ReadError) -> Self {
        WriteError::of(error).into()
    }

    fn verdict(&self) -> Verdict {
        match self {
            Self::Write(error) => error.verdict(),
            Self::Closure(TxError::Read(error)) => error.verdict(),
            Self::Closure(TxError::Refused(rejection)) => of_rejection(rejection),
            _ => Verdict::Final,
        }
    }
}
