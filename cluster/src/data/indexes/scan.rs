//! Reading records in the order of an index.

use std::ops::{Bound, RangeBounds};

use tabularaft_engine::base::debug::impl_debug;
use tabularaft_engine::error::ReadError;
use tabularaft_engine::replica::readable::decode;
use tabularaft_schema::{Key, Record, Value};
use tabularaft_store::key_of_storage_key;

use super::declared::entries;
use super::walk::{IndexWalk, Narrowing, Visit};
use crate::data::paging::PageLimits;
use crate::data::table::{Cursor, Page, Table};
use crate::data::transaction::Reading;

/// A scan through a secondary index: all records in the order of their values, unless narrowed. Several
/// bounds intersect. A record is
/// returned once for each of its values within the bounds.
///
/// Values may be given as anything that is a [`Value`]; numbers of any type will do for numeric fields, and `None`
/// finds the records that lack an optional value.
///
/// ```
/// # tokio::runtime::Runtime::new().unwrap().block_on(async {
/// # use serde::{Deserialize, Serialize};
/// # use tabularaft::{Node, Record};
/// # #[derive(Record, Serialize, Deserialize, Debug, PartialEq)]
/// # #[record(table = "player", copy = "ram", crate = "tabularaft::schema")]
/// # struct Player { #[key] name: String, #[index] score: u64 }
/// # let node = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
/// # node.create_table::<Player>().await?;
/// let players = node.table::<Player>()?;
/// for (name, score) in [("ann", 30), ("bob", 10), ("cid", 20)] {
///     players.insert(&Player { name: name.into(), score }).await?;
/// }
/// let by_score = players.index("score")?;
/// let best = by_score.scan().reverse().limit(2).records()?;
/// assert_eq!(best.iter().map(|player| player.score).collect::<Vec<_>>(), [30, 20]);
/// assert_eq!(by_score.scan().range(15..).count()?, 2);
/// # node.shutdown().await; Ok::<(), tabularaft::Error>(()) }).unwrap();
/// ```
#[must_use]
pub struct IndexScan<'t, R> {
    source: Source<'t, R>,
    walk: IndexWalk,
}

impl_debug!(IndexScan<'t, R>);

/// Where the records come from.
enum Source<'t, R> {
    /// The newest view at the time of the read.
    Table(&'t Table<R>),
    /// A view that is held, or a transaction.
    Reading(Reading<'t>),
}

impl<'t, R: Record> IndexScan<'t, R> {
    pub(crate) fn in_table(table: &'t Table<R>, index: &str) -> Self {
        Self::new(Source::Table(table), index)
    }

    pub(crate) fn in_reading(reading: Reading<'t>, index: &str) -> Self {
        Self::new(Source::Reading(reading), index)
    }

    fn new(source: Source<'t, R>, index: &str) -> Self {
        Self { source, walk: IndexWalk::all(index) }
    }

    /// Only records with this value.
    pub fn value(mut self, value: impl Into<Value>) -> Self {
        let value = value.into();
        self.walk.wanted.push(Narrowing::Values(Bound::Included(value.clone()), Bound::Included(value)));
        self
    }

    /// Only records with values in the range. As in a filter, `None` is neither less nor greater than a bound, so `..=now` finds
    /// the records whose optional due time has come.
    pub fn range<V: Into<Value> + Clone>(mut self, range: impl RangeBounds<V>) -> Self {
        let value = |bound: Bound<&V>| bound.map(|value| value.clone().into());
        self.walk.wanted.push(Narrowing::Values(value(range.start_bound()), value(range.end_bound())));
        self
    }

    /// Only records with text values that start with `prefix`.
    pub fn prefix(mut self, prefix: impl Into<String>) -> Self {
        self.walk.wanted.push(Narrowing::Prefix(prefix.into()));
        self
    }

    /// Only records that have a value in each field of the index.
    pub fn without_none(mut self) -> Self {
        self.walk.skips_none = true;
        self
    }

    /// From the highest value to the lowest.
    pub fn reverse(mut self) -> Self {
        self.walk.reverse = true;
        self
    }

    /// At most this many records.
    pub fn limit(mut self, records: usize) -> Self {
        self.walk.limit = records;
        self
    }

    /// The records.
    ///
    /// # Errors
    ///
    /// [`ReadError::Index`] if there is no such index, it is being built on this node, or a value is of another
    /// type; or a record cannot be read.
    pub fn records(self) -> Result<Vec<R>, ReadError> {
        let mut records = Vec::new();
        self.visit(&mut |copy, _, record| {
            records.push(decode(copy, record)?);
            Ok(())
        })?;
        Ok(records)
    }

    /// The first record.
    ///
    /// # Errors
    ///
    /// As [`IndexScan::records`].
    pub fn first(self) -> Result<Option<R>, ReadError> {
        let limit = self.walk.limit.min(1);
        Ok(self.limit(limit).records()?.pop())
    }

    /// The encoded keys of the records. The records themselves are not decoded.
    ///
    /// # Errors
    ///
    /// As [`IndexScan::records`].
    pub fn keys(self) -> Result<Vec<Key>, ReadError> {
        let mut keys = Vec::new();
        self.visit(&mut |copy, entry, _| {
            keys.push(Key::from_bytes(key_of_storage_key(copy.def(), entry.storage_key()).to_vec()));
            Ok(())
        })?;
        Ok(keys)
    }

    /// How many there are.
    ///
    /// # Errors
    ///
    /// As [`IndexScan::records`].
    pub fn count(self) -> Result<u64, ReadError> {
        self.read(|reading| self.walk.count(R::declaration(), reading, &|_, _| Ok(true)))
    }

    /// The distinct values, in order.
    ///
    /// # Errors
    ///
    /// As [`IndexScan::records`].
    pub fn values(self) -> Result<Vec<Value>, ReadError> {
        let mut values: Vec<(Vec<u8>, Value)> = Vec::new();
        let index = self.walk.index.clone();
        let only = self.walk.only_value().cloned();
        self.visit(&mut |copy, entry, _| {
            if values.last().is_some_and(|(last, _)| last == entry.value()) {
                return Ok(());
            }
            let value = entries(copy, R::declaration(), &index, only.as_ref())?
                .keys()
                .and_then(|keys| keys.readable(entry.value()));
            values.extend(value.map(|value| (entry.value().to_vec(), value)));
            Ok(())
        })?;
        Ok(values.into_iter().map(|(_, value)| value).collect())
    }

    /// Up to [`limit`](Self::limit) records after `cursor`, and where to continue. Each page reads the newest
    /// view, as [`Table::page`] does.
    ///
    /// # Errors
    ///
    /// As [`IndexScan::records`]; [`ReadError::Cursor`] for a cursor of another table or index.
    pub fn page(self, cursor: Option<&Cursor>) -> Result<Page<R>, ReadError> {
        self.read(|reading| {
            let limits = PageLimits::local(self.walk.limit);
            let Page { records, next } =
                self.walk.page(R::declaration(), reading, cursor, limits, &|_, _| Ok(true))?;
            let records = records.iter().map(|(_, record)| decode(reading.copy, record));
            Ok(Page { records: records.collect::<Result<_, _>>()?, next })
        })
    }

    fn visit(self, visit: Visit<'_>) -> Result<(), ReadError> {
        self.read(|reading| self.walk.for_each(R::declaration(), reading, visit))
    }

    fn read<T>(&self, read: impl FnOnce(Reading<'_>) -> Result<T, ReadError>) -> Result<T, ReadError> {
        match &self.source {
            Source::Table(table) => table.read(read),
            Source::Reading(reading) => read(*reading),
        }
    }
}
