//! Why the shards or their tables were not changed.

use tabularaft::{ReadError, RemoteError, SubscribeError, TableError, TransactionError, WriteError};

/// Why the shards or their tables were not opened or changed. Repeating a change is safe.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ShardError {
    /// It is not allowed; the message says why.
    #[error("{0}")]
    Refused(String),
    /// It has to wait for a move, or another change came first.
    #[error("{0}")]
    Busy(String),
    /// The home cluster or a shard has failed.
    #[error("{}{cause}", .shard.as_ref().map(|name| format!("shard {name}: ")).unwrap_or_default())]
    #[non_exhaustive]
    Failed {
        /// The shard, if it is known.
        shard: Option<String>,
        /// Its error.
        cause: Box<tabularaft::Error>,
    },
}

impl ShardError {
    /// Whether the same call may succeed later.
    pub fn is_retryable(&self) -> bool {
        use tabularaft::Error::{Transaction, Write};
        match self {
            Self::Refused(_) => false,
            Self::Busy(_) => true,
            Self::Failed { cause, .. } => {
                cause.is_retryable()
                    || matches!(
                        **cause,
                        Write(WriteError::Unknown { .. })
                            | Transaction(TransactionError::Write(WriteError::Unknown { .. }))
                    )
            }
        }
    }

    pub(crate) fn at(mut self, name: &str) -> Self {
        if let Self::Failed { shard, .. } = &mut self {
            shard.get_or_insert_with(|| name.to_owned());
        }
        self
    }
}

pub(crate) fn refused<T>(why: impl ToString) -> Result<T, ShardError> {
    Err(ShardError::Refused(why.to_string()))
}

macro_rules! impl_causes {
    ($($error:ty),+) => {$(
        impl From<$error> for ShardError {
            fn from(error: $error) -> Self {
                Self::Failed { shard: None, cause: Box::new(error.into()) }
            }
        }
    )+};
}
impl_causes!(ReadError, RemoteError, SubscribeError, TableError, TransactionError, WriteError);

impl From<ShardError> for tabularaft::Error {
    fn from(error: ShardError) -> Self {
        match error.is_retryable() {
            true => RemoteError::Unavailable(error.to_string()).into(),
            false => Self::Other(Box::new(error)),
        }
    }
}
