//! Why the shards or their tables were not changed.

use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};

use tabularaft::admin::AdminError;
use tabularaft::error::{BackupError, BackupFailure};
use tabularaft::internal::raw::{Applied, Classified, Fate, Retry};
use tabularaft::{ReadError, RemoteError, SubscribeError, TableError, TransactionError, WriteError};

/// Why the shards or their tables were not opened or changed. Repeating a change is safe.
#[derive(Debug)]
#[non_exhaustive]
pub enum ShardError {
    /// It is not allowed; the message says why.
    Refused(String),
    /// It has to wait for a move, or another change came first.
    Busy(String),
    /// The home cluster or a shard has failed, or a change has stopped after its first steps.
    #[non_exhaustive]
    Failed {
        /// The shard, if it is known.
        shard: Option<String>,
        /// Its error.
        cause: Box<tabularaft::Error>,
        /// Whether earlier steps of the change were made. The cause tells only of the step that has failed.
        is_partly_done: bool,
    },
}

impl ShardError {
    /// Whether the same call may succeed later.
    pub fn is_retryable(&self) -> bool {
        self.fate().is_retryable()
    }

    /// Whether the change may have happened, wholly or in part.
    pub fn may_have_happened(&self) -> bool {
        self.fate().may_have_happened()
    }

    fn of(cause: impl Into<tabularaft::Error>) -> Self {
        Self::Failed { shard: None, cause: Box::new(cause.into()), is_partly_done: false }
    }

    pub(crate) fn at(mut self, name: &str) -> Self {
        if let Self::Failed { shard, .. } = &mut self {
            shard.get_or_insert_with(|| name.to_owned());
        }
        self
    }

    /// The error of a change whose earlier steps were made.
    pub(crate) fn after_earlier_steps(self) -> Self {
        match self {
            Self::Failed { shard, cause, .. } => Self::Failed { shard, cause, is_partly_done: true },
            other => Self::of(other).after_earlier_steps(),
        }
    }
}

impl Classified for ShardError {
    fn fate(&self) -> Fate {
        match self {
            Self::Refused(_) => Fate::REFUSED,
            Self::Busy(_) => Fate::not_applied(Retry::Later),
            Self::Failed { cause, is_partly_done, .. } => {
                let step = cause.fate();
                Fate {
                    applied: if *is_partly_done { step.after_earlier_steps().applied } else { step.applied },
                    // Each change of the shards is idempotent.
                    retry: if step.applied == Applied::Unknown { Retry::Later } else { step.retry },
                }
            }
        }
    }
}

impl fmt::Display for ShardError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Refused(why) | Self::Busy(why) => f.write_str(why),
            Self::Failed { shard, cause, is_partly_done } => {
                if let Some(name) = shard {
                    write!(f, "shard {name}: ")?;
                }
                write!(f, "{cause}")?;
                if *is_partly_done {
                    write!(f, "; {}", self.fate())?;
                }
                Ok(())
            }
        }
    }
}

impl std::error::Error for ShardError {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        Some(self.fate().as_source())
    }
}

/// Remembers whether a change of several steps has begun, so that its error says so.
#[derive(Default)]
pub(crate) struct Steps {
    has_begun: AtomicBool,
}

impl Steps {
    pub(crate) fn note_one(&self) {
        self.has_begun.store(true, Ordering::Relaxed);
    }

    pub(crate) fn check<T>(&self, outcome: Result<T, ShardError>) -> Result<T, ShardError> {
        if self.has_begun.load(Ordering::Relaxed) {
            outcome.map_err(ShardError::after_earlier_steps)
        } else {
            outcome
        }
    }
}

pub(crate) fn refused<T>(why: impl ToString) -> Result<T, ShardError> {
    Err(ShardError::Refused(why.to_string()))
}

macro_rules! impl_causes {
    ($($error:ty),+) => {$(
        impl From<$error> for ShardError {
            fn from(error: $error) -> Self {
                Self::of(error)
            }
        }
    )+};
}
impl_causes!(
    AdminError,
    BackupError,
    BackupFailure,
    ReadError,
    RemoteError,
    SubscribeError,
    TableError,
    TransactionError,
    WriteError
);

impl From<ShardError> for tabularaft::Error {
    fn from(error: ShardError) -> Self {
        Self::Other(Box::new(error))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_general_error_keeps_the_type_and_the_fate() {
        let unknown = || ShardError::from(WriteError::Unknown { why: String::new() });
        let refusal = || ShardError::Refused(String::new());
        let cases = [
            (refusal(), Applied::No, false),
            (refusal().after_earlier_steps(), Applied::Partly, false),
            (ShardError::Busy(String::new()), Applied::No, true),
            (WriteError::NoLeader.into(), Applied::No, true),
            (ShardError::from(WriteError::NoLeader).after_earlier_steps(), Applied::Partly, true),
            (unknown(), Applied::Unknown, true),
            (unknown().after_earlier_steps(), Applied::Unknown, true),
        ];
        for (error, applied, is_retryable) in cases {
            assert_eq!((error.fate().applied, error.is_retryable()), (applied, is_retryable), "{error:?}");
            let general = tabularaft::Error::from(error);
            assert_eq!(
                (general.fate().applied, general.is_retryable()),
                (applied, is_retryable),
                "{general:?}"
            );
            assert!(matches!(general, tabularaft::Error::Other(other) if other.is::<ShardError>()));
        }
    }
}
