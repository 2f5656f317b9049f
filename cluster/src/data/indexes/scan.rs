//! Reading records in the order of an index.

use std::ops::{Bound, ControlFlow, RangeBounds};

use tabularaft_schema::{IndexKeys, Key, Record, Value};
use tabularaft_store::maps::excludes_all;
use tabularaft_store::{IndexBounds, IndexEntry, IndexReadError, IndexView, TableView, key_of_storage_key};

use super::declared::{Entries, entries};
use crate::base::debug::impl_debug;
use crate::base::text::joined;
use crate::data::table::{Cursor, Page, Table};
use crate::data::transaction::{Reading, Span};
use crate::engine::error::ReadError;
use crate::engine::replica::readable::decode;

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
    index: String,
    /// All of these hold.
    wanted: Vec<Wanted>,
    reverse: bool,
    limit: usize,
}

impl_debug!(IndexScan<'t, R>);

/// Where the records come from.
enum Source<'t, R> {
    /// The newest view at the time of the read.
    Table(&'t Table<R>),
    /// A view that is held, or a transaction.
    Reading(Reading<'t>),
}

/// Which values are wanted.
#[derive(Debug, Clone)]
enum Wanted {
    Values(Bound<Value>, Bound<Value>),
    Prefix(String),
}

impl<'t, R: Record> IndexScan<'t, R> {
    pub(crate) fn in_table(table: &'t Table<R>, index: &str) -> Self {
        Self::new(Source::Table(table), index)
    }

    pub(crate) fn in_reading(reading: Reading<'t>, index: &str) -> Self {
        Self::new(Source::Reading(reading), index)
    }

    fn new(source: Source<'t, R>, index: &str) -> Self {
        let index = index.to_owned();
        Self { source, index, wanted: Vec::new(), reverse: false, limit: usize::MAX }
    }

    /// Only records with this value.
    pub fn value(mut self, value: impl Into<Value>) -> Self {
        let value = value.into();
        self.wanted.push(Wanted::Values(Bound::Included(value.clone()), Bound::Included(value)));
        self
    }

    /// Only records with values in the range.
    pub fn range<V: Into<Value> + Clone>(mut self, range: impl RangeBounds<V>) -> Self {
        let value = |bound: Bound<&V>| bound.map(|value| value.clone().into());
        self.wanted.push(Wanted::Values(value(range.start_bound()), value(range.end_bound())));
        self
    }

    /// Only records with text values that start with `prefix`.
    pub fn prefix(mut self, prefix: impl Into<String>) -> Self {
        self.wanted.push(Wanted::Prefix(prefix.into()));
        self
    }

    /// From the highest value to the lowest.
    pub fn reverse(mut self) -> Self {
        self.reverse = true;
        self
    }

    /// At most this many records.
    pub fn limit(mut self, records: usize) -> Self {
        self.limit = records;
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
        self.visit(None, &mut |copy, _, record| {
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
        Ok(self.limit(1).records()?.pop())
    }

    /// The encoded keys of the records. The records themselves are not decoded.
    ///
    /// # Errors
    ///
    /// As [`IndexScan::records`].
    pub fn keys(self) -> Result<Vec<Key>, ReadError> {
        let mut keys = Vec::new();
        self.visit(None, &mut |copy, entry, _| {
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
        let mut count = 0;
        self.visit(None, &mut |_, _, _| {
            count += 1;
            Ok(())
        })?;
        Ok(count)
    }

    /// The distinct values, in order.
    ///
    /// # Errors
    ///
    /// As [`IndexScan::records`].
    pub fn values(self) -> Result<Vec<Value>, ReadError> {
        let mut values: Vec<(Vec<u8>, Value)> = Vec::new();
        let index = self.index.clone();
        let only = self.only_value().cloned();
        self.visit(None, &mut |copy, entry, _| {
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
        let limit = self.limit.max(1);
        let (index, reversed) = (self.index.clone(), cursor.map_or(self.reverse, |cursor| cursor.reversed));
        let mut page = Page { records: Vec::new(), next: None };
        let mut last = Vec::new();
        let all = Self { limit: limit.saturating_add(1), reverse: reversed, ..self };
        all.visit(cursor, &mut |copy, entry, record| {
            if page.records.len() == limit {
                let (index, key) = (Some(index.clone()), std::mem::take(&mut last));
                page.next = Some(Cursor { table: copy.id(), reversed, index, key });
                return Ok(());
            }
            page.records.push(decode(copy, record)?);
            last = entry.to_bytes();
            Ok(())
        })?;
        Ok(page)
    }

    fn visit(self, after: Option<&Cursor>, visit: Visit<'_>) -> Result<(), ReadError> {
        match &self.source {
            Source::Table(table) => table.read(|copy| self.visit_in(Reading::of(copy), after, visit)),
            Source::Reading(reading) => self.visit_in(*reading, after, visit),
        }
    }

    fn visit_in(
        &self,
        reading: Reading<'_>,
        after: Option<&Cursor>,
        visit: Visit<'_>,
    ) -> Result<(), ReadError> {
        let entries = entries(reading.copy, R::declaration(), &self.index, self.only_value())?;
        let mut bounds = self.bounds(reading.copy, entries.keys())?;
        if let Some(cursor) = after {
            if cursor.table != reading.copy.id() || cursor.index.as_ref() != Some(&self.index) {
                return Err(ReadError::Cursor);
            }
            bounds = bounds.and(IndexBounds::ALL.after(&cursor.key, cursor.reversed));
        }
        let mut left = self.limit;
        if left == 0 || excludes_all(bounds.as_bytes()) {
            return Ok(());
        }
        let scanned;
        let index = match entries {
            Entries::Ready(index) => index,
            Entries::Scanned(def, keys) => {
                scanned = IndexView::scanned(reading.copy, def, keys, &bounds)?;
                &scanned
            }
        };
        let span = Span { bounds, reverse: self.reverse };
        reading.scan_index(index, &span, &mut |entry, record| {
            visit(reading.copy, entry, record)?;
            left -= 1;
            Ok(if left == 0 { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
        })
    }

    fn only_value(&self) -> Option<&Value> {
        match self.wanted.as_slice() {
            [Wanted::Values(Bound::Included(low), Bound::Included(high))] if low == high => Some(low),
            _ => None,
        }
    }

    fn bounds(&self, copy: &TableView, keys: Option<&IndexKeys>) -> Result<IndexBounds, ReadError> {
        let Some(keys) = keys else { return Ok(IndexBounds::ALL) };
        let mistyped = |found: &str| IndexReadError::Value {
            table: copy.def().name.clone(),
            index: self.index.clone(),
            expected: joined(keys.parts(), ", "),
            found: found.to_owned(),
        };
        let encode = |bound: &Bound<Value>| {
            let encoded = |value: &Value| keys.encode(value).ok_or_else(|| mistyped(value.kind_name()));
            Ok::<_, IndexReadError>(match bound {
                Bound::Included(value) => Bound::Included(encoded(value)?),
                Bound::Excluded(value) => Bound::Excluded(encoded(value)?),
                Bound::Unbounded => Bound::Unbounded,
            })
        };
        let narrowed = |bounds: IndexBounds, wanted: &Wanted| match wanted {
            Wanted::Prefix(prefix) => {
                let first = keys.parts().first().filter(|first| first.is_plain());
                let prefix = first.and_then(|first| first.stored().key_prefix_of_text(prefix));
                Ok(bounds.and(IndexBounds::prefix(
                    &keys.bound(prefix.ok_or_else(|| mistyped("a prefix of text"))?),
                )))
            }
            Wanted::Values(low, high) => {
                let (low, high) = (encode(low)?, encode(high)?);
                Ok(bounds.and(IndexBounds::values(
                    low.as_ref().map(Vec::as_slice),
                    high.as_ref().map(Vec::as_slice),
                )))
            }
        };
        self.wanted.iter().try_fold(IndexBounds::ALL, narrowed)
    }
}

/// Takes one record: the copy, the index entry that led to it, and its bytes.
type Visit<'v> = &'v mut dyn FnMut(&TableView, IndexEntry<'_>, &[u8]) -> Result<(), ReadError>;
