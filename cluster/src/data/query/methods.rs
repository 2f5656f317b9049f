//! Narrowing a query and reading its records.

use std::ops::{ControlFlow, RangeBounds};

use tabularaft_schema::{Filter, IndexHandle, KeyFor, KeyPrefix, Record, ValueFor, by_index};
use tabularaft_store::{IndexBounds, TableView};

use super::builder::{Query, ReadQuery};
use super::plan::Plan;
use super::run::Wanted;
use crate::data::paging::PageLimits;
use crate::data::table::{Cursor, Page, key_bounds};
use crate::engine::error::ReadError;
use crate::engine::replica::readable::decode;

/// There are two types, because a `Query` can be sent to other threads and a transaction cannot.
macro_rules! query_methods {
    () => {
        /// Only records that meet this filter and those set before.
        pub fn filter(mut self, filter: Filter) -> Self {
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
        pub fn by<V>(self, index: IndexHandle<R, V>, value: impl ValueFor<V>) -> Self {
            self.filter(by_index(index.name()).eq(value.into_value()))
        }

        /// Only records for which the closure holds. It is called last, for records that meet all other conditions,
        /// and does not affect the access path.
        pub fn filter_fn(mut self, test: impl Fn(&R) -> bool + Send + Sync + 't) -> Self {
            self.tests.push(Box::new(test));
            self
        }

        /// In the order of this field. Without it the order depends on the access path.
        ///
        /// If neither the keys nor an index give this order, the query reads all matching records. It holds up to twice its
        /// [`limit`](Self::limit) of them in memory, and all of them if it has no limit.
        pub fn order_by(mut self, field: impl Into<String>) -> Self {
            self.wanted.order = Some(field.into());
            self
        }

        /// In reverse order.
        pub fn reverse(mut self) -> Self {
            self.wanted.reverse = true;
            self
        }

        /// At most this many records.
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
            self.read(|reading| self.wanted.plan(reading.copy))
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
        /// [`order_by`](Self::order_by), and then of their keys. The query's own limit is ignored.
        ///
        /// # Errors
        ///
        /// As [`Query::records`]; [`ReadError::Cursor`] for a cursor of another table or another order.
        pub fn page(&self, cursor: Option<&Cursor>, limit: usize) -> Result<Page<R>, ReadError> {
            self.read(|reading| {
                let passes = |_: &[u8], record: &[u8]| self.passes_tests(reading.copy, record);
                let Page { records, next } =
                    self.wanted.page(reading, cursor, PageLimits::local(limit), &passes)?;
                let records = records.iter().map(|(_, record)| decode(reading.copy, record));
                Ok(Page { records: records.collect::<Result<_, _>>()?, next })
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
            let limit = wanted.limit.unwrap_or(usize::MAX);
            if limit == 0 {
                return Ok(());
            }
            let mut left = limit;
            let mut give = |record: R| {
                left -= 1;
                let next = visit(record);
                if left == 0 { ControlFlow::Break(()) } else { next }
            };

            self.read(|reading| {
                let copy = reading.copy;
                let prepared = wanted.prepare(copy)?;
                if prepared.sort.is_some() {
                    let passes = |record: &[u8]| self.passes_tests(copy, record);
                    return prepared
                        .visit(reading, limit, &passes, &mut |record| Ok(give(decode(copy, record)?)));
                }

                // Here a record is decoded only once, for the tests and for the caller.
                prepared.visit_unsorted(reading, &mut |_, record| {
                    let record = decode(copy, record)?;
                    Ok(if self.passes(&record) { give(record) } else { ControlFlow::Continue(()) })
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
