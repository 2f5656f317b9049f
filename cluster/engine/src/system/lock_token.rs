//! The proof of one grant of a lock.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::system::records::LockRecord;

/// The proof of one grant of a lock. It may be sent to other nodes.
///
/// A holder can be paused beyond its lease, so holding a lock excludes nobody by itself. Pass the token to
/// [`Table::with_token`](../struct.Table.html#method.with_token) or [`Tx::require`](../struct.Tx.html#method.require), or have another system refuse
/// a [number](Self::number) below the highest that it has seen (Kleppmann, 2016).
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct FencingToken {
    lock: Arc<str>,
    number: u64,
    /// Another cluster may have the same numbers, but has other sessions.
    session: u64,
}

impl FencingToken {
    #[doc(hidden)]
    pub fn of(lock: &LockRecord) -> Self {
        Self { lock: lock.name.as_str().into(), number: lock.token, session: lock.holder.session }
    }

    /// The name of the lock.
    pub fn lock(&self) -> &str {
        &self.lock
    }

    /// The position of the grant among all writes of the cluster. It is greater than that of every earlier grant of any
    /// lock, also after a recovery, and in a new cluster into which a backup is restored.
    pub fn number(&self) -> u64 {
        self.number
    }
}
