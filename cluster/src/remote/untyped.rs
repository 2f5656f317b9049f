//! The one interface to records as bytes. A shard's part, a whole sharded table and the table of a node that
//! `store-admin` is connected to implement it.

use bytes::Bytes;
use futures::future::BoxFuture;
use tabularaft_engine::error::{ReadError, WriteError};
use tabularaft_store::IndexBounds;

use super::selection::Selection;
use super::shape::Shape;

/// A stored record.
#[derive(Debug, Clone)]
pub struct Row {
    /// Its place in the order of a scan; in the order of the keys, its storage key. Empty if the table's cursors are
    /// not places.
    pub place: Vec<u8>,
    /// Its bytes.
    pub record: Bytes,
    /// Their shape.
    pub shape: Shape,
}

/// A page of records.
#[derive(Debug)]
pub struct Rows {
    /// The records.
    pub rows: Vec<Row>,
    /// The cursor of the next page. Only `None` ends a scan: an empty page may have a cursor too.
    pub next: Option<Vec<u8>>,
}

/// Writes that a node makes atomically.
#[derive(Debug, Clone)]
pub enum Writes {
    /// Inserts records that have this shape.
    Put(Shape, Vec<Bytes>),
    /// As `Put`, for the records of a backup.
    Restore(Shape, Vec<Bytes>),
    /// Deletes all records under these keys.
    Delete(Vec<Bytes>),
    /// Deletes exactly these records, which have this shape.
    DeleteRecords(Shape, Vec<Bytes>),
}

/// A table without a record type. Its reads fail with `R`, and its writes with `W`.
pub trait UntypedTable<R = ReadError, W = WriteError>: Send + Sync {
    /// The shape in which the table was last seen.
    fn shape(&self) -> Shape;

    /// The page after a cursor.
    fn page(&self, selection: Selection, after: Option<Vec<u8>>) -> BoxFuture<'_, Result<Rows, R>>;

    /// How many records the selection has.
    fn count(&self, selection: Selection) -> BoxFuture<'_, Result<u64, R>>;

    /// Makes the writes, and returns how many records they inserted or deleted.
    fn write(&self, writes: Writes) -> BoxFuture<'_, Result<u64, W>>;

    /// All records under a key.
    fn get(&self, key: Bytes) -> BoxFuture<'_, Result<Vec<Row>, R>>
    where
        R: 'static,
        W: 'static,
    {
        Box::pin(async move {
            let selection = Selection::of_keys(self.shape(), IndexBounds::prefix(&key));
            let mut page = self.page(selection.clone(), None).await?;
            let mut rows = page.rows;
            while page.next.is_some() {
                page = self.page(selection.clone(), page.next).await?;
                rows.extend(page.rows);
            }
            Ok(rows)
        })
    }

    /// Frees what a node keeps for a scan that stops at this cursor. Most tables keep nothing.
    fn release(&self, _cursor: Vec<u8>) -> BoxFuture<'_, ()> {
        Box::pin(async {})
    }
}
