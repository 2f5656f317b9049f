//! What must still hold when the leader decides: the conditions of single writes, and what a transaction has read.

use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tabularaft_schema::{Layout, TableId};
use tabularaft_store::Position;

use super::client_order::{GivenUpNumbers, WriteStamp};
use crate::system::lock_token::FencingToken;

/// A condition on the state that the leader checks before it decides.
///
/// Wire format: add, never change or reuse a variant.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Guard {
    /// The record under this key has this version; zero: there is none. The rejection names the version found.
    Version { table: TableId, key: Bytes, version: u64 },
    /// As `Version`, for a record that a transaction has read: if it fails, the transaction is run again.
    Unchanged { table: TableId, key: Bytes, version: u64 },
    /// Nothing between the bounds has changed since the view whose last version is `at`: no record was added,
    /// changed or deleted.
    Range { table: TableId, space: Space, low: Bound<Bytes>, high: Bound<Bytes>, at: u64 },
    /// The record under this key has this content (`None`: there is none), for a transaction that has read it
    /// before it was committed. A version would not do: versions of lost entries are used again.
    Content { table: TableId, key: Bytes, record: Option<Bytes> },
    /// There is a record under this key.
    Present { table: TableId, key: Bytes },
    /// The record under this key is this one.
    Value { table: TableId, key: Bytes, record: Bytes },
    /// The table holds no record. Only for exclusive requests, which see everything that was decided before.
    Empty { table: TableId },
    /// The leader of this term decides the request, and no later one.
    Term(u64),
    /// This is the token of the present holder of its lock.
    Token(FencingToken),
    /// The request's records and fields of this table are in the layout of the program that sends it, and the table
    /// can hold them. The leader converts them.
    Writes { table: TableId, layout: Arc<Layout> },
    /// The client that has seen this position has not given the write up and gone on.
    InOrder { seen: Position, stamp: WriteStamp },
    /// The leader refuses these writes of a client from now on. This always holds.
    GivenUp(GivenUpNumbers),
    /// The table exists, and its definition has this [digest](tabularaft_schema::Schema::digest).
    Defined { table: TableId, digest: u32 },
}

/// Which order of keys the bounds of a range are in.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Space {
    /// The table's storage keys.
    Primary,
    /// The entries of the secondary index of this name.
    Index(Arc<str>),
}

impl Guard {
    /// Adds a token to the guards of a handle. An earlier token of the same lock is stale, so it goes.
    pub fn require_token(guards: &mut Vec<Self>, token: &FencingToken) {
        guards.retain(|guard| !matches!(guard, Self::Token(earlier) if earlier.lock() == token.lock()));
        guards.push(Self::Token(token.clone()));
    }

    /// Whether it covers something that a transaction has read.
    pub(crate) fn is_read(&self) -> bool {
        matches!(self, Guard::Unchanged { .. } | Guard::Content { .. } | Guard::Range { .. })
    }

    /// The table on whose records it is a condition.
    pub(super) fn read_table(&self) -> Option<TableId> {
        match self {
            Guard::Version { table, .. }
            | Guard::Unchanged { table, .. }
            | Guard::Range { table, .. }
            | Guard::Content { table, .. }
            | Guard::Present { table, .. }
            | Guard::Value { table, .. } => Some(*table),
            _ => None,
        }
    }

    /// The storage key, if it is a condition on one record.
    pub(super) fn key(&self) -> Option<&Bytes> {
        match self {
            Guard::Version { key, .. }
            | Guard::Unchanged { key, .. }
            | Guard::Content { key, .. }
            | Guard::Present { key, .. }
            | Guard::Value { key, .. } => Some(key),
            _ => None,
        }
    }

    /// An estimate of the bytes this guard adds to a batch.
    pub fn bytes(&self) -> usize {
        match self {
            Guard::Version { key, .. } | Guard::Unchanged { key, .. } => 16 + key.len(),
            Guard::Present { key, .. } => 16 + key.len(),
            Guard::Value { key, record, .. } => 16 + key.len() + record.len(),
            Guard::Content { key, record, .. } => 16 + key.len() + record.as_ref().map_or(0, Bytes::len),
            Guard::Empty { .. } | Guard::Term(_) | Guard::Defined { .. } => 12,
            Guard::InOrder { .. } => 48,
            Guard::GivenUp(numbers) => 24 + 10 * numbers.above_floor.len(),
            Guard::Writes { layout, .. } => 64 * (1 + layout.fields().len()),
            Guard::Token(token) => 24 + token.lock().len(),
            Guard::Range { low, high, .. } => 24 + bound_bytes(low) + bound_bytes(high),
        }
    }
}

pub fn bound_bytes(bound: &Bound<Bytes>) -> usize {
    match bound {
        Bound::Included(key) | Bound::Excluded(key) => key.len(),
        Bound::Unbounded => 0,
    }
}
