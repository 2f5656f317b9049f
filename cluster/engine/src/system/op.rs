//! The operations on system tables. `write/system_ops.rs` decides them.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tabularaft_schema::{KeyFor, Record};

use super::records::LockTicket;
use crate::base::runtime;

/// It names tables, not their ids: it may be repeated after its node has joined another cluster.
///
/// Wire format: add, never change or reuse a variant.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum SystemOp {
    /// For a service it is rejected if the name is taken.
    Put {
        table: String,
        value: Bytes,
    },
    Delete {
        table: String,
        key: Bytes,
    },
    /// Has no effect if the session has expired, or has another version than the one given.
    Session {
        id: u64,
        version: Option<u64>,
        change: SessionChange,
    },
    Lock {
        name: String,
        change: LockChange,
        at_unix_ms: u64,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum SessionChange {
    Suspend,
    Resume,
    Expire,
}

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub enum LockChange {
    Acquire {
        ticket: LockTicket,
        waits: bool,
    },
    /// Takes the ticket out, whether it holds or waits.
    Release(LockTicket),
    /// Takes the lock from the holder of this token.
    Revoke {
        token: u64,
    },
    /// Only what each change does: takes out the tickets of expired sessions.
    Prune,
}

impl SystemOp {
    pub fn put<R: Record>(record: &R) -> Self {
        Self::Put { table: R::TABLE.to_owned(), value: encoded(record) }
    }

    pub fn delete<R: Record>(key: impl KeyFor<R::Key>) -> Self {
        Self::Delete { table: R::TABLE.to_owned(), key: key.to_key().into_bytes().into() }
    }

    pub fn lock(name: &str, change: LockChange) -> Self {
        Self::Lock { name: name.to_owned(), change, at_unix_ms: runtime::unix_ms() }
    }

    /// An estimate of the bytes that it adds to a batch.
    pub(crate) fn bytes(&self) -> usize {
        64 + match self {
            Self::Put { value: bytes, .. } | Self::Delete { key: bytes, .. } => bytes.len(),
            Self::Session { .. } => 0,
            Self::Lock { name, .. } => name.len(),
        }
    }
}

pub fn encoded(record: &impl Record) -> Bytes {
    record.encode().expect("system records hold only strings and integers").into()
}
