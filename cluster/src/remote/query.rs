//! Queries and scans of a remote table. The node that holds it plans and runs them.

use std::marker::PhantomData;
use std::ops::{Bound, Deref, RangeBounds};
use std::sync::Arc;

use tabularaft_engine::base::debug::impl_debug;
use tabularaft_engine::error::ReadError;
use tabularaft_schema::{Filter, IndexHandle, KeyFor, KeyPrefix, Record, TableId, ValueFor, by_index};
use tabularaft_store::IndexBounds;

use super::message::What;
use super::selection::{Path, Selection, Term, Values, prefix_bounds};
use super::shape::Shape;
use super::source::{Fetched, Source};
use super::untyped::UntypedTable;
use crate::data::query::then_by;
use crate::data::table::{Allowance, Cursor, Page, key_bounds};
use crate::node::example::example;

/// How often a read of several pages begins again because the struct of its bag has changed.
pub(super) const RESTARTS_MAX: u32 = 3;

pub(super) enum Scanned {
    Table(Source),
    Shards(Arc<dyn UntypedTable>),
}

/// Records of a remote table in an order. They travel in pages, each from the newest view of a node, so a record that stays as it
/// is comes exactly once.
#[must_use]
pub struct RemoteScan<R> {
    source: Scanned,
    path: Path,
    keys: IndexBounds,
    reverse: bool,
    /// This handle skips the records itself, since no shard knows how many of them the other shards have.
    offset: usize,
    limit: usize,
    record: PhantomData<fn() -> R>,
}
impl_debug!(RemoteScan<R>, path);

impl<R: Record> RemoteScan<R> {
    fn new(source: Scanned, path: Path) -> Self {
        let partition = if let Scanned::Table(table) = &source { table.within.as_deref() } else { None };
        let keys = partition.map_or(IndexBounds::ALL, IndexBounds::prefix);
        Self { source, path, keys, reverse: false, offset: 0, limit: usize::MAX, record: PhantomData }
    }

    /// In reverse order.
    pub fn reverse(self) -> Self {
        Self { reverse: true, ..self }
    }

    /// At most this many records.
    pub fn limit(self, limit: usize) -> Self {
        Self { limit, ..self }
    }

    /// Only records that have a value in each field of the scanned index. See
    /// [`IndexScan::without_none`](crate::table::IndexScan::without_none).
    pub fn without_none(mut self) -> Self {
        if let Path::Index { skips_none, .. } = &mut self.path {
            *skips_none = true;
        }
        self
    }

    /// Reads all records of the scan, in as many requests as that takes.
    ///
    #[doc = example!(
        "let remote = node.remote_table::<User>().await?;"
        "let first_ten = remote.query().limit(10).records().await?;"
        "assert!(first_ten.len() <= 10);"
    )]
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn records(&self) -> Result<Vec<R>, ReadError> {
        self.first_records(self.limit).await
    }

    /// Reads the first record of the scan. The node stops at that record if keys or an index give the scan's order.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn first(&self) -> Result<Option<R>, ReadError> {
        Ok(self.first_records(self.limit.min(1)).await?.pop())
    }

    /// Up to `limit` records after `cursor`, and the cursor of the next page, which works on every node. A page has at most 10,000
    /// records, and about 1 MiB. A page of a filter that few records pass may also end early, so only a missing cursor marks
    /// the last page. The scan's own limit is that of all pages together. A query's offset moves the beginning of the page
    /// without a cursor.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn page(&self, cursor: Option<&Cursor>, limit: usize) -> Result<Page<R>, ReadError> {
        let allowance = Allowance::after(cursor, Some(self.limit).filter(|limit| *limit < usize::MAX));
        let Some(limit) = allowance.records(limit) else {
            return Ok(Page { records: Vec::new(), next: None });
        };
        let mut page =
            Page { records: Vec::new(), next: cursor.map(|cursor| Cursor { given: 0, ..cursor.clone() }) };
        let mut to_skip = if cursor.is_none() { self.offset } else { 0 };
        while to_skip > 0 {
            page = self.fetch(self.selection(to_skip, false), page.next.as_ref()).await?;
            if page.next.is_none() {
                return Ok(Page { records: Vec::new(), next: None });
            }
            to_skip = to_skip.saturating_sub(page.records.len());
        }

        page = self.fetch(self.selection(limit, false), page.next.as_ref()).await?;
        // A node examines a bounded number of records for one request.
        while page.records.is_empty() && page.next.is_some() {
            page = self.fetch(self.selection(limit, false), page.next.as_ref()).await?;
        }
        Ok(allowance.charged(page))
    }

    /// How many records there are. None of them travels.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn count(&self) -> Result<u64, ReadError> {
        let selection = self.selection(self.limit.saturating_add(self.offset), true);
        let count = match &self.source {
            Scanned::Table(source) => source.count(selection).await?,
            Scanned::Shards(shards) => shards.count(selection).await?,
        };
        Ok(count.saturating_sub(self.offset as u64))
    }

    /// Fails unless the record type can read each record.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    #[doc(hidden)]
    pub async fn try_all(&self) -> Result<(), ReadError> {
        let mut next = self.page(None, usize::MAX).await?.next;
        while next.is_some() {
            next = self.page(next.as_ref(), usize::MAX).await?.next;
        }
        Ok(())
    }

    async fn first_records(&self, limit: usize) -> Result<Vec<R>, ReadError> {
        let mut records = Vec::new();
        let mut cursor = None;
        let mut restarts = 0;
        let mut to_skip = self.offset;
        while records.len() < limit {
            let missing = (limit - records.len()).saturating_add(to_skip);
            let page = match self.fetch(self.selection(missing, true), cursor.as_ref()).await {
                // The caller has seen no record yet, so beginning again repeats none.
                Err(ReadError::Cursor) if restarts < RESTARTS_MAX => {
                    restarts += 1;
                    records.clear();
                    cursor = None;
                    to_skip = self.offset;
                    continue;
                }
                page => page?,
            };
            let skipped = to_skip.min(page.records.len());
            to_skip -= skipped;
            records.extend(page.records.into_iter().skip(skipped));
            let Some(next) = page.next else { break };
            cursor = Some(next);
        }
        Ok(records)
    }

    /// The page of one request, which may be empty although more records follow.
    async fn fetch(&self, selection: Selection, cursor: Option<&Cursor>) -> Result<Page<R>, ReadError> {
        let Fetched { found, table, .. } = match &self.source {
            Scanned::Table(source) => source.page(What::Page(selection, cursor.cloned())).await?,
            Scanned::Shards(shards) => return self.merged_page(&**shards, selection, cursor).await,
        };
        let records = found.records.iter().map(|(_, record)| table.shape.decode(record));
        Ok(Page { records: records.collect::<Result<_, _>>()?, next: found.next })
    }

    /// Each shard has its own id for the table, so the cursor names none.
    async fn merged_page(
        &self,
        shards: &dyn UntypedTable,
        selection: Selection,
        cursor: Option<&Cursor>,
    ) -> Result<Page<R>, ReadError> {
        // Persistent: programs may store their cursors.
        let order = match &self.path {
            Path::Planned { order, .. } => match order.as_deref().unwrap_or_default() {
                fields @ ([] | [_]) => format!("by {:?}", fields.first()),
                fields => format!("by {fields:?}"),
            },
            Path::Index { name, .. } => name.clone(),
        };
        let index = Some(format!("{:x}", crc32c::crc32c(format!("{} {order}", R::TABLE).as_bytes())));
        let at =
            |key| Cursor { table: TableId(0), reversed: self.reverse, index: index.clone(), key, given: 0 };
        if cursor.is_some_and(|cursor| *cursor != at(cursor.key.clone())) {
            return Err(ReadError::Cursor);
        }
        let page = shards.page(selection, cursor.map(|cursor| cursor.key.clone())).await?;
        let records = page.rows.iter().map(|row| row.shape.decode(&row.record));
        Ok(Page { records: records.collect::<Result<_, _>>()?, next: page.next.map(at) })
    }

    fn selection(&self, limit: usize, stops_at_limit: bool) -> Selection {
        Selection {
            reverse: self.reverse,
            limit,
            stops_at_limit,
            ..Selection::along(Shape::of(R::declaration()), &self.path, self.keys.clone())
        }
    }
}

/// A [`Query`](crate::Query) of a remote table. Its records come in the order of their keys, unless it has another.
#[must_use]
pub struct RemoteQuery<R>(RemoteScan<R>);
impl_debug!(RemoteQuery<R>);

impl<R: Record> RemoteQuery<R> {
    pub(super) fn all(source: Scanned) -> Self {
        Self(RemoteScan::new(source, Path::ALL))
    }

    pub(super) fn within(mut self, bounds: IndexBounds) -> Self {
        self.0.keys = self.0.keys.and(bounds);
        self
    }

    /// Only records that meet this filter and those set before.
    pub fn filter(mut self, filter: Filter /* no closure: use `R::fields()` */) -> Self {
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

    /// Only records whose first key field begins with this text. Fails if that field is not text.
    pub fn prefix(self, prefix: &str) -> Result<Self, ReadError> {
        Ok(self.within(prefix_bounds::<R>(prefix)?))
    }

    /// As [`prefix`](Self::prefix), for text that is never read as a JSON array of key fields.
    pub fn text_prefix(self, prefix: &str) -> Result<Self, ReadError> {
        let own = R::declaration();
        Ok(self.within(IndexBounds::prefix(&own.layout.text_prefix(&own.def, prefix)?)))
    }

    /// Only records that have this value in an index.
    #[rustfmt::skip] // The compiler's error for a wrong argument shows only the line with the name.
    pub fn by<V>(self, index: IndexHandle<R, V> /* `R::indexes()` */, value: impl ValueFor<V>) -> Self {
        self.filter(by_index(index.name()).eq(value.into_value()))
    }

    /// In the order of this field, whose type must be one that a key may have, and then of the key. The call replaces an
    /// earlier order.
    pub fn order_by(self, field: impl Into<String>) -> Self {
        self.ordered_by(vec![field.into()])
    }

    /// Records that are equal in the order so far come in the order of this field.
    pub fn then_by(self, field: impl Into<String>) -> Self {
        let so_far = if let Path::Planned { order, .. } = &self.0.path { order.clone() } else { None };
        self.ordered_by(then_by(so_far, &R::declaration().def, field.into()))
    }

    /// In the order of the keys, as a remote query is without an order. The call replaces an earlier order.
    pub fn in_key_order(self) -> Self {
        self.ordered_by(Vec::new())
    }

    fn ordered_by(mut self, fields: Vec<String>) -> Self {
        if let Path::Planned { order, .. } = &mut self.0.path {
            *order = Some(fields);
        }
        self
    }

    /// Without the first records. These records travel too, so use [`page`](RemoteScan::page) with a cursor to go far.
    pub fn offset(self, records: usize) -> Self {
        Self(RemoteScan { offset: records, ..self.0 })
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

/// A [`TypedIndex`](crate::table::TypedIndex) of a remote table.
#[must_use]
pub struct RemoteIndex<R, V> {
    source: Scanned,
    name: String,
    types: PhantomData<fn(V) -> R>,
}
impl_debug!(RemoteIndex<R, V>, name);

impl<R: Record, V> RemoteIndex<R, V> {
    pub(super) fn new(source: Scanned, name: &str) -> Self {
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

    /// Begins a scan of the records with values in the range. A range without a lower bound includes `None`, unless
    /// [`RemoteScan::without_none`] follows.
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
        RemoteScan::new(self.source, Path::Index { name: self.name, values, skips_none: false })
    }
}
