//! How a query reads the parts of a sharded table as one.

use bytes::Bytes;
use futures::future::BoxFuture;

use super::selection::Selection;
use super::shape::Shape;
use crate::engine::error::ReadError;

/// A stored record.
#[derive(Debug, Clone)]
pub struct Row {
    /// Its place in the order of a scan; in the order of the keys, its storage key.
    pub place: Vec<u8>,
    /// Its bytes.
    pub record: Bytes,
    /// Their shape.
    pub shape: Shape,
}

/// A page of them.
#[derive(Debug)]
pub struct Rows {
    /// The records.
    pub rows: Vec<Row>,
    /// The place of the last one, if more follow.
    pub next: Option<Vec<u8>>,
}

/// The records of several tables as one.
pub trait Merged: Send + Sync {
    /// The page after a place.
    fn page(&self, selection: Selection, after: Option<Vec<u8>>) -> BoxFuture<'_, Result<Rows, ReadError>>;
    /// How many records there are.
    fn count(&self, selection: Selection) -> BoxFuture<'_, Result<u64, ReadError>>;
}
