//! Queries and scans of a remote table. The node that holds it plans and runs them.

use std::marker::PhantomData;
use std::ops::{Bound, Deref, RangeBounds};

use tabularaft_schema::{Filter, IndexHandle, KeyFor, KeyPrefix, Record, ValueFor, by_index};
use tabularaft_store::IndexBounds;

use super::failure::Failure;
use super::message::{Found, Shape, What};
use super::selection::{Path, Selection, Term, Values};
use super::source::{Fetched, Source};
use crate::base::debug::impl_debug;
use crate::data::table::{Cursor, Page, Placed, key_bounds};
use crate::engine::error::ReadError;

/// Records of a remote table in an order. They travel in pages, each from the newest view of a node, so a record that stays as it
/// is comes exactly once.
#[must_use]
pub struct RemoteScan<R> {
    source: Source,
    path: Path,
    reverse: bool,
    limit: usize,
    record: PhantomData<fn() -> R>,
}
impl_debug!(RemoteScan<R>, path);

impl<R: Record> RemoteScan<R> {
    fn new(source: Source, path: Path) -> Self {
        Self { source, path, reverse: false, limit: usize::MAX, record: PhantomData }
    }

    /// In reverse order.
    pub fn reverse(self) -> Self {
        Self { reverse: true, ..self }
    }

    /// At most this many records.
    pub fn limit(self, limit: usize) -> Self {
        Self { limit, ..self }
    }

    /// The records.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn records(&self) -> Result<Vec<R>, ReadError> {
        let mut records = Vec::new();
        let mut cursor = None;
        while records.len() < self.limit {
            let page = self.page(cursor.as_ref(), self.limit - records.len()).await?;
            records.extend(page.records);
            let Some(next) = page.next else { break };
            cursor = Some(next);
        }
        Ok(records)
    }

    /// The first record.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn first(&self) -> Result<Option<R>, ReadError> {
        Ok(self.page(None, 1).await?.records.pop().filter(|_| self.limit > 0))
    }

    /// Up to `limit` records after `cursor`, and the cursor of the next page, which works on every node. A page has at most 10,000
    /// records, and about 1 MiB. The scan's own limit is ignored.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn page(&self, cursor: Option<&Cursor>, limit: usize) -> Result<Page<R>, ReadError> {
        let Fetched { found, table, .. } = self.stored_page(cursor, limit).await?;
        let records = found.records.iter().map(|(_, record)| table.shape.decode(record));
        Ok(Page { records: records.collect::<Result<_, _>>()?, next: found.next })
    }

    /// How many records there are. None of them travels.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn count(&self) -> Result<u64, ReadError> {
        match self.source.read(What::Count(self.selection(self.limit))).await?.found {
            Found::Count(count) => Ok(count),
            _ => Err(Failure::unexpected().into()),
        }
    }

    pub(super) async fn stored_page(
        &self,
        cursor: Option<&Cursor>,
        limit: usize,
    ) -> Result<Fetched<Page<Placed>>, Failure> {
        match self.source.read(What::Page(self.selection(limit), cursor.cloned())).await? {
            Fetched { found: Found::Page(found), table, at } => Ok(Fetched { found, table, at }),
            _ => Err(Failure::unexpected()),
        }
    }

    fn selection(&self, limit: usize) -> Selection {
        let path = serde_json::to_string(&self.path).expect("it has plain values");
        Selection { own: Shape::of(&self.source.own), path, reverse: self.reverse, limit }
    }
}

/// A [`Query`](crate::Query) of a remote table. Its records come in the order of their keys, unless it has another.
#[must_use]
pub struct RemoteQuery<R>(RemoteScan<R>);
impl_debug!(RemoteQuery<R>);

impl<R: Record> RemoteQuery<R> {
    pub(super) fn all(source: Source) -> Self {
        Self(RemoteScan::new(
            source,
            Path::Planned { filters: Vec::new(), keys: IndexBounds::ALL, order: None },
        ))
    }

    pub(super) fn within(mut self, bounds: IndexBounds) -> Self {
        if let Path::Planned { keys, .. } = &mut self.0.path {
            *keys = bounds.and(keys.clone());
        }
        self
    }

    /// Only records that meet this filter and those set before.
    pub fn filter(mut self, filter: Filter) -> Self {
        if let Path::Planned { filters, .. } = &mut self.0.path {
            filters.push(filter.into());
        }
        self
    }

    /// Only records whose keys lie in the range.
    pub fn range<K: KeyFor<R::Key>>(self, range: impl RangeBounds<K>) -> Self {
        self.within(key_bounds::<R::Key, K>(&range))
    }

    /// Only records whose first key fields are exactly these.
    pub fn under(self, fields: impl KeyPrefix<R::Key>) -> Self {
        self.within(IndexBounds::prefix(&fields.to_prefix()))
    }

    /// Only records that have this value in an index.
    pub fn by<V>(self, index: IndexHandle<R, V>, value: impl ValueFor<V>) -> Self {
        self.filter(by_index(index.name()).eq(value.into_value()))
    }

    /// In the order of this field, whose type must be one that a key may have.
    pub fn order_by(mut self, field: impl Into<String>) -> Self {
        if let Path::Planned { order, .. } = &mut self.0.path {
            *order = Some(field.into());
        }
        self
    }

    /// In reverse order.
    pub fn reverse(self) -> Self {
        Self(self.0.reverse())
    }

    /// At most this many records.
    pub fn limit(self, records: usize) -> Self {
        Self(self.0.limit(records))
    }
}

impl<R> Deref for RemoteQuery<R> {
    type Target = RemoteScan<R>;

    fn deref(&self) -> &RemoteScan<R> {
        &self.0
    }
}

/// A [`TypedIndex`](crate::TypedIndex) of a remote table.
#[must_use]
pub struct RemoteIndex<R, V> {
    source: Source,
    name: String,
    types: PhantomData<fn(V) -> R>,
}
impl_debug!(RemoteIndex<R, V>, name);

impl<R: Record, V> RemoteIndex<R, V> {
    pub(super) fn new(source: Source, name: &str) -> Self {
        Self { source, name: name.to_owned(), types: PhantomData }
    }

    /// All records with this value.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn get(self, value: impl ValueFor<V>) -> Result<Vec<R>, ReadError> {
        self.value(value).records().await
    }

    /// The first record with this value: of a unique index, the only one.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn first_of(self, value: impl ValueFor<V>) -> Result<Option<R>, ReadError> {
        self.value(value).first().await
    }

    /// Begins a scan of the records with this value.
    pub fn value(self, value: impl ValueFor<V>) -> RemoteScan<R> {
        let bound = Bound::Included(Term::from(value.into_value()));
        self.of(Values::Between(bound.clone(), bound))
    }

    /// Begins a scan of the records with values in the range.
    pub fn range<Q: ValueFor<V> + Clone>(self, range: impl RangeBounds<Q>) -> RemoteScan<R> {
        let term = |value: &Q| Term::from(value.clone().into_value());
        self.of(Values::Between(range.start_bound().map(term), range.end_bound().map(term)))
    }

    /// Begins a scan of the records whose values begin with this text.
    pub fn prefix(self, prefix: impl Into<String>) -> RemoteScan<R> {
        self.of(Values::Prefix(prefix.into()))
    }

    /// Begins a scan of all records, in the order of their values.
    pub fn scan(self) -> RemoteScan<R> {
        self.of(Values::Between(Bound::Unbounded, Bound::Unbounded))
    }

    fn of(self, values: Values) -> RemoteScan<R> {
        RemoteScan::new(self.source, Path::Index { name: self.name, values })
    }
}
