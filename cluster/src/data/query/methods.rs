//! Narrowing a query and reading its records.

use std::ops::{ControlFlow, RangeBounds};

use tabularaft_engine::error::ReadError;
use tabularaft_engine::replica::readable::decode;
use tabularaft_schema::{Filter, IndexHandle, KeyFor, KeyPrefix, Record, ValueFor, by_index};
use tabularaft_store::{IndexBounds, TableView};

use super::builder::{Query, ReadQuery};
use super::order::then_by;
use super::plan::Plan;
use super::wanted::Wanted;
use crate::data::paging::PageLimits;
use crate::data::table::{Allowance, Cursor, Page, key_bounds};

/// There are two types, because a `Query` can be sent to other threads and a transaction cannot.
macro_rules! query_methods {
    () => {
        /// Only records that meet this filter and those set before.
        pub fn filter(mut self, filter: Filter /* for a closure, call `filter_fn` */) -> Self {
            let before = std::mem::replace(&mut self.wanted.filter, Filter::All(Vec::new()));
            self.wanted.filter = before.and(filter);
            self
        }

        /// Only records whose keys lie in the range.
        pub fn range<K: KeyFor<R::Key>>(mut self, range: impl RangeBounds<K>) -> Self {
            self.wanted.keys = self.wanted.keys.and(key_bounds::<R::Key, K>(&range));
            self
        }

        /// Only records whose first key fields are exactly these, such as `("kitchen",)` of the key `(room, number)`.
        pub fn under(mut self, fields: impl KeyPrefix<R::Key>) -> Self {
            self.wanted.keys = self.wanted.keys.and(IndexBounds::prefix(&fields.to_prefix()));
            self
        }

        /// Only records that have this value in an index.
        #[rustfmt::skip] // The compiler's error for a wrong argument shows only the line with the name.
        pub fn by<V>(self, index: IndexHandle<R, V> /* `R::indexes()` */, value: impl ValueFor<V>) -> Self {
            self.filter(by_index(index.name()).eq(value.into_value()))
        }

        /// Only records for which the closure holds. It is called last, for records that meet all other conditions,
        /// and does not affect the access path.
        pub fn filter_fn(mut self, test: impl Fn(&R) -> bool + Send + Sync + 't) -> Self {
            self.tests.push(Box::new(test));
            self
        }

        /// In the order of this field, and then of the key. `None` comes before all values. The call replaces an earlier
        /// order; [`then_by`](Self::then_by) adds a field. Without an order, the records come as the access path has them.
        ///
        /// If neither the keys nor an index give this order, the query reads all matching records. It holds up to twice its
        /// [`limit`](Self::limit) of them in memory, and all of them if it has no limit.
        pub fn order_by(mut self, field: impl Into<String>) -> Self {
            self.wanted.order = Some(vec![field.into()]);
            self
        }

        /// Records that are equal in the order so far come in the order of this field.
        pub fn then_by(mut self, field: impl Into<String>) -> Self {
            self.wanted.order = Some(then_by(self.wanted.order.take(), &self.wanted.own.def, field.into()));
            self
        }

        /// In the order of the keys, whichever access path the query takes. The call replaces an earlier order.
        pub fn in_key_order(mut self) -> Self {
            self.wanted.order = Some(Vec::new());
            self
        }

        /// In reverse order, for all fields of the order and for the key. A second call changes nothing.
        pub fn reverse(mut self) -> Self {
            self.wanted.reverse = true;
            self
        }

        /// Without the first records. A query that has no order gets the order of the keys. The query reads the records that
        /// it skips, so use [`page`](Self::page) with a cursor to go far.
        pub fn offset(mut self, records: usize) -> Self {
            self.wanted.offset = Some(records);
            self
        }

        /// At most this many records. The call replaces an earlier limit.
        pub fn limit(mut self, records: usize) -> Self {
            self.wanted.limit = Some(records);
            self
        }

        /// The plan of the query, without running it.
        ///
        /// # Errors
        ///
        /// As [`Query::records`].
        pub fn explain(&self) -> Result<Plan, ReadError> {
            self.read(|reading| self.wanted.plan(reading.copy, !self.tests.is_empty()))
        }

        /// The records.
        ///
        /// # Errors
        ///
        /// [`ReadError::Query`] if a field does not exist or a value is of another type; else as [`Table::get`](crate::Table::get).
        pub fn records(&self) -> Result<Vec<R>, ReadError> {
            self.fold(Vec::new(), |mut records, record| {
                records.push(record);
                records
            })
        }

        /// The first record.
        ///
        /// # Errors
        ///
        /// As [`Query::records`].
        pub fn first(&self) -> Result<Option<R>, ReadError> {
            let mut first = None;
            let only_first =
                Wanted { limit: Some(self.wanted.limit.unwrap_or(1).min(1)), ..self.wanted.clone() };
            self.visit(&only_first, &mut |record| {
                first = Some(record);
                ControlFlow::Break(())
            })?;
            Ok(first)
        }

        /// Up to `limit` records after `cursor`, and the cursor of the next page. They come in the order of
        /// [`order_by`](Self::order_by), and then of their keys. The query's own limit is that of all pages together. The
        /// [`offset`](Self::offset) moves the beginning of the first page, which is the page without a cursor.
        ///
        /// # Errors
        ///
        /// As [`Query::records`]; [`ReadError::Cursor`] for a cursor of another table or another order.
        pub fn page(&self, cursor: Option<&Cursor>, limit: usize) -> Result<Page<R>, ReadError> {
            let allowance = Allowance::after(cursor, self.wanted.limit);
            let Some(limit) = allowance.records(limit) else { return Ok(Page { records: Vec::new(), next: None }) };
            self.read(|reading| {
                let passes = |_: &[u8], record: &[u8]| self.passes_tests(reading.copy, record);
                let skipped = self.wanted.offset.filter(|_| cursor.is_none()).unwrap_or(0);
                let limits = PageLimits::local(limit.saturating_add(skipped));

                let Page { records, next } = self.wanted.page(reading, cursor, limits, &passes)?;
                let records = records.iter().skip(skipped).map(|(_, record)| decode(reading.copy, record));
                Ok(allowance.charged(Page { records: records.collect::<Result<_, _>>()?, next }))
            })
        }

        /// How many records there are.
        ///
        /// # Errors
        ///
        /// As [`Query::records`].
        pub fn count(&self) -> Result<u64, ReadError> {
            self.read(|reading| {
                self.wanted.count(reading, &|_, record| self.passes_tests(reading.copy, record))
            })
        }

        /// Calls `each` with every record.
        ///
        /// # Errors
        ///
        /// As [`Query::records`].
        pub fn for_each(&self, mut each: impl FnMut(R)) -> Result<(), ReadError> {
            self.visit(&self.wanted, &mut |record| {
                each(record);
                ControlFlow::Continue(())
            })
        }

        /// Folds all records into one value.
        ///
        /// # Errors
        ///
        /// As [`Query::records`].
        pub fn fold<A>(&self, start: A, mut fold: impl FnMut(A, R) -> A) -> Result<A, ReadError> {
            let mut folded = Some(start);
            self.for_each(|record| folded = folded.take().map(|folded| fold(folded, record)))?;
            Ok(folded.expect("it is put back after each record"))
        }

        pub(super) fn passes(&self, record: &R) -> bool {
            self.tests.iter().all(|test| test(record))
        }

        pub(super) fn passes_tests(&self, copy: &TableView, record: &[u8]) -> Result<bool, ReadError> {
            Ok(self.tests.is_empty() || self.passes(&decode(copy, record)?))
        }

        fn visit(
            &self,
            wanted: &Wanted<'_>,
            visit: &mut dyn FnMut(R) -> ControlFlow<()>,
        ) -> Result<(), ReadError> {
            let Some(mut window) = wanted.window() else { return Ok(()) };
            self.read(|reading| {
                let copy = reading.copy;
                let prepared = wanted.prepare(copy)?;
                if prepared.sort.is_some() || self.tests.is_empty() {
                    let passes = |record: &[u8]| self.passes_tests(copy, record);
                    return wanted.visit(&prepared, reading, &passes, &mut |it| Ok(visit(decode(copy, it)?)));
                }

                // Here a record is decoded only once, for the tests and for the caller.
                prepared.visit_unsorted(reading, &mut |_, record| {
                    let record = decode(copy, record)?;
                    if !self.passes(&record) {
                        return Ok(ControlFlow::Continue(()));
                    }
                    window.offer(|| Ok(visit(record)))
                })
            })
        }
    };
}

impl<'t, R: Record> Query<'t, R> {
    query_methods!();
}

impl<'t, R: Record> ReadQuery<'t, R> {
    query_methods!();
}
