//! The reads of a remote table, in a transaction and outside of one.

use std::marker::PhantomData;
use std::ops::{Bound, RangeBounds};

use tabularaft_engine::base::debug::impl_debug;
use tabularaft_engine::error::ReadError;
use tabularaft_schema::{IndexHandle, KeyFor, KeyPrefix, Record, TableKind, TableName};
use tabularaft_store::IndexBounds;

use super::query::{RemoteIndex, RemoteQuery, Scanned};
use super::source::Source;
use crate::data::table::Versioned;
use crate::data::table::write::bytes;
use crate::node::example::example;

/// The reads of a [`RemoteTable`](super::RemoteTable) and a [`RemoteTxTable`](super::RemoteTxTable). They fail with
/// [`ReadError::Remote`] if no node serves them in time.
pub struct RemoteReader<R> {
    pub(super) source: Source,
    record: PhantomData<fn() -> R>,
}
impl_debug!(RemoteReader<R>);

impl<R> RemoteReader<R> {
    pub(super) fn new(source: Source) -> Self {
        Self { source, record: PhantomData }
    }
}

impl<R: Record> RemoteReader<R> {
    /// The name under which the table was opened. The handle stays with its table when that is renamed.
    pub fn name(&self) -> &TableName {
        &self.source.name
    }

    /// The record under the key; of a bag, the first one.
    ///
    #[doc = example!(
        "let users = node.client().table::<User>().await?;"
        r#"assert_eq!(users.get(1).await?.unwrap().name, "ann");"#
        "assert_eq!(users.get(2).await?, None);"
    )]
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn get(&self, key: impl KeyFor<R::Key>) -> Result<Option<R>, ReadError> {
        Ok(self.first_under(bytes(key.to_key())).await?.map(|found| found.record))
    }

    pub(super) async fn versioned(&self, key: bytes::Bytes) -> Result<Option<Versioned<R>>, ReadError> {
        self.source.check_unwritten(&key)?;
        self.first_under(key).await
    }

    async fn first_under(&self, key: bytes::Bytes) -> Result<Option<Versioned<R>>, ReadError> {
        let mut rows = self.source.rows(&[key]).await?;
        let Some((record, version)) = rows.found.pop().flatten() else { return Ok(None) };
        Ok(Some(Versioned { record: rows.table.shape.decode(&record)?, version }))
    }

    /// The record of each key, in their order. Up to 10,000 records or 1 MiB come from one view.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn get_many<K: KeyFor<R::Key>>(
        &self,
        keys: impl IntoIterator<Item = K>,
    ) -> Result<Vec<Option<R>>, ReadError> {
        let keys: Vec<_> = keys.into_iter().map(|key| bytes(key.to_key())).collect();
        let mut records = Vec::with_capacity(keys.len());
        while let Some(left) = keys.get(records.len()..).filter(|left| !left.is_empty()) {
            let rows = self.source.rows(left).await?;
            for row in rows.found {
                records.push(row.map(|(record, _)| rows.table.shape.decode(&record)).transpose()?);
            }
        }
        Ok(records)
    }

    /// All records under the key.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn get_all(&self, key: impl KeyFor<R::Key>) -> Result<Vec<R>, ReadError> {
        match R::declaration().def.kind {
            TableKind::Bag => {
                let key = key.to_key();
                self.source.check_within(&key).map_err(ReadError::Refused)?;
                self.query().within(IndexBounds::prefix(&key)).records().await
            }
            _ => Ok(self.get(key).await?.into_iter().collect()),
        }
    }

    /// Whether there is a record under the key.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn contains(&self, key: impl KeyFor<R::Key>) -> Result<bool, ReadError> {
        Ok(self.source.rows(&[bytes(key.to_key())]).await?.found.pop().flatten().is_some())
    }

    /// The record with the lowest key.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn first(&self) -> Result<Option<R>, ReadError> {
        self.query().first().await
    }

    /// The record with the highest key.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn last(&self) -> Result<Option<R>, ReadError> {
        self.query().reverse().first().await
    }

    /// The record with the lowest key above this one, which need not exist.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn next(&self, key: impl KeyFor<R::Key>) -> Result<Option<R>, ReadError> {
        self.range((Bound::Excluded(key), Bound::Unbounded)).first().await
    }

    /// The record with the highest key below this one, which need not exist.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn prev(&self, key: impl KeyFor<R::Key>) -> Result<Option<R>, ReadError> {
        self.range(..key).reverse().first().await
    }

    /// How many records there are.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn count(&self) -> Result<u64, ReadError> {
        self.query().count().await
    }

    /// Begins a query, which returns all records unless it is narrowed.
    pub fn query(&self) -> RemoteQuery<R> {
        RemoteQuery::all(Scanned::Table(self.source.clone()))
    }

    /// Begins a query of the records whose keys lie in the range.
    pub fn range<K: KeyFor<R::Key>>(&self, range: impl RangeBounds<K>) -> RemoteQuery<R> {
        self.query().range(range)
    }

    /// Begins a query of the records whose first key fields are exactly these.
    pub fn under(&self, fields: impl KeyPrefix<R::Key>) -> RemoteQuery<R> {
        self.query().under(fields)
    }

    /// Begins a query of the records whose first key field begins with this text. Fails if that field is not text.
    pub fn prefix(&self, prefix: &str) -> Result<RemoteQuery<R>, ReadError> {
        self.query().prefix(prefix)
    }

    /// A secondary index that the record type declares; [`Record::indexes`] has the handles.
    pub fn by<V>(&self, index: IndexHandle<R, V> /* from `R::indexes()` */) -> RemoteIndex<R, V> {
        RemoteIndex::new(Scanned::Table(self.source.clone()), index.name())
    }
}
