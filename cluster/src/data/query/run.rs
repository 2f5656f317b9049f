//! Runs a query along the chosen access path.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use tabularaft_engine::error::ReadError;
use tabularaft_schema::{TableKind, Value};
use tabularaft_store::{IndexBounds, StoreError, StoredRecord, TableView};

use super::compiled::Compiled;
use super::first_records::FirstRecords;
use super::order::Order;
use super::plan::{Chosen, Path};
use crate::data::paging::directed;
use crate::data::transaction::{Next, Reading, Span, visit_records};

/// An access path, and the conditions that are still to be checked on each record.
pub(crate) struct Prepared {
    pub(super) chosen: Chosen,
    pub(super) rest: Compiled,
    pub(super) keys: IndexBounds,
    /// `None` if the path has the wanted order.
    pub(super) sort: Option<Sort>,
    pub(super) reverse: bool,
}

/// How the records of a path have to be sorted.
pub(super) struct Sort {
    pub(super) order: Order,
    /// The records come in the order of this many of its fields. Each run of records that are equal in these fields is
    /// sorted by itself.
    pub(super) presorted: usize,
}

/// It gets a storage key and its record.
type Visit<'v> = &'v mut dyn FnMut(&[u8], &[u8]) -> Next;
/// Whether the caller wants a record.
pub(super) type RecordTest<'t> = &'t dyn Fn(&[u8]) -> Result<bool, ReadError>;
/// A record that the program cannot read fails the query only if the query gets as far.
type Sorted = FirstRecords<Result<Vec<u8>, Box<ReadError>>>;

impl Sort {
    /// Whether a record with these values begins another run than `run`, which then becomes the record's run.
    fn begins_run(&self, run: &mut Vec<Value>, values: &[Value]) -> bool {
        let (lead, _) = values.split_at(self.presorted);
        let begins = run != lead;
        if begins {
            lead.clone_into(run);
        }
        begins
    }
}

impl Prepared {
    /// Gives the records that meet the filter and pass to `visit`, in the wanted order, until it has enough. It must have
    /// enough after `limit` records, since sorting keeps no more.
    pub(super) fn visit(
        &self,
        reading: Reading<'_>,
        limit: usize,
        passes: RecordTest<'_>,
        visit: &mut dyn FnMut(&[u8]) -> Next,
    ) -> Result<(), ReadError> {
        let Some(sort) = &self.sort else {
            return self.visit_unsorted(reading, &mut |_, record| match passes(record)? {
                true => visit(record),
                false => Ok(ControlFlow::Continue(())),
            });
        };

        let mut first = Sorted::new(limit, self.reverse);
        let mut run = Vec::new();
        self.visit_unsorted(reading, &mut |key, record| {
            let values = sort.order.values_in(reading.copy, record)?;
            if sort.begins_run(&mut run, &values) && give_sorted(&mut first, visit)?.is_break() {
                return Ok(ControlFlow::Break(()));
            }

            if first.may_take(&values, key) {
                match passes(record) {
                    Ok(true) => first.push(values, key, Ok(record.to_vec())),
                    Ok(false) => {}
                    Err(error) => first.push(values, key, Err(Box::new(error))),
                }
            }
            Ok(ControlFlow::Continue(()))
        })?;
        give_sorted(&mut first, visit).map(drop)
    }

    /// How many records the query looks at until it has the first `needed`; `None` if they are more than `max`, or if
    /// the query has to sort all of its records.
    pub(super) fn records_looked_at(&self, copy: &TableView, needed: usize, max: usize) -> Option<u64> {
        if self.sort.as_ref().is_some_and(|sort| sort.presorted == 0) {
            return None;
        }

        let mut looked_at = 0;
        let mut found = 0;
        let mut run = Vec::new();
        let walked = self.walk(copy, &IndexBounds::ALL, self.reverse, &mut |key, record| {
            looked_at += 1;
            let mut has_enough = false;
            if self.keys.contain(key) && self.rest.passes(copy, record) {
                found += 1;
                has_enough = match &self.sort {
                    Some(sort) => {
                        sort.begins_run(&mut run, &sort.order.values_in(copy, record)?) && found > needed
                    }
                    None => found >= needed,
                };
            }
            Ok(if has_enough || looked_at > max { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
        });
        (walked.is_ok() && looked_at <= max).then_some(looked_at as u64)
    }

    /// Gives the records that meet the filter to `visit` in the order of the access path, with their storage keys.
    pub(super) fn visit_unsorted(&self, reading: Reading<'_>, visit: Visit<'_>) -> Result<(), ReadError> {
        let mut filtered = |key: &[u8], record: &[u8]| match self.rest.passes(reading.copy, record) {
            true => visit(key, record),
            false => Ok(ControlFlow::Continue(())),
        };
        self.visit_path(reading, &mut filtered)
    }

    /// As [`visit_unsorted`](Self::visit_unsorted), also with the records that fail the rest of the filter.
    pub(super) fn visit_path(&self, reading: Reading<'_>, visit: Visit<'_>) -> Result<(), ReadError> {
        match reading.is_in_transaction() {
            true => self.walk_in_transaction(reading, visit),
            false => {
                reading.filtered(visit, |visit| self.walk(reading.copy, &self.keys, self.reverse, visit))
            }
        }
    }

    /// As [`visit_unsorted`](Self::visit_unsorted), in no particular order, and only this thread's share of the records.
    pub(super) fn visit_share(
        &self,
        reading: Reading<'_>,
        share: Share,
        visit: &mut dyn FnMut(&[u8]) -> Result<(), ReadError>,
    ) -> Result<(), ReadError> {
        let mut number = 0;
        self.visit_path(reading, &mut |_, record| {
            let is_mine = share.has(number);
            number += 1;
            if is_mine && self.rest.passes(reading.copy, record) {
                visit(record)?;
            }
            Ok(ControlFlow::Continue(()))
        })
    }

    /// Merges the transaction's own writes, and notes what is read.
    fn walk_in_transaction(&self, reading: Reading<'_>, visit: Visit<'_>) -> Result<(), ReadError> {
        let (ranges, index) = match &self.chosen.path {
            Path::Keys(keys) if reading.copy.def().kind != TableKind::Bag => {
                for key in directed(keys, self.reverse).filter(|key| self.keys.contain(key)) {
                    let Some(record) = reading.record(&key.clone().into(), <[u8]>::to_vec)? else { continue };
                    if visit(key, &record)?.is_break() {
                        break;
                    }
                }
                return reading.check_size();
            }
            Path::Keys(keys) => (keys.iter().map(|key| IndexBounds::prefix(key)).collect(), None),
            Path::Scan => (vec![self.keys.clone()], None),
            Path::KeyRanges(ranges) => (ranges.clone(), None),
            Path::Index { index, ranges, .. } => (ranges.clone(), Some(reading.copy.index(index)?)),
        };
        let mut seen = BTreeSet::new();
        for bounds in directed(&ranges, self.reverse) {
            let mut next = ControlFlow::Continue(());
            let mut once = |key: &[u8], record: &[u8]| {
                if self.keys.contain(key) && (index.is_none() || seen.insert(key.to_vec())) {
                    next = visit(key, record)?;
                }
                Ok(next)
            };
            let span = Span { bounds: bounds.clone(), reverse: self.reverse };
            match index {
                Some(index) => reading
                    .scan_index(index, &span, 1, &mut |entry, record| once(entry.storage_key(), record))?,
                None => reading.scan(&span, &mut once)?,
            }
            if next.is_break() {
                break;
            }
        }
        Ok(())
    }

    fn walk(
        &self,
        copy: &TableView,
        within: &IndexBounds,
        reverse: bool,
        visit: Visit<'_>,
    ) -> Result<(), ReadError> {
        if self.chosen.path == Path::Scan && !reverse {
            return visit_records(copy, visit, |each| copy.visit_rows(within.as_bytes(), each));
        }

        let mut give = |stored: Result<StoredRecord<'_>, StoreError>| {
            let stored = stored?;
            if !within.contain(stored.key()) {
                return Ok(ControlFlow::Continue(()));
            }
            visit(stored.key(), &copy.record_bytes(&stored)?)
        };
        match &self.chosen.path {
            Path::Scan => until_enough(copy.range(tabularaft_store::ALL_KEYS, reverse, None), &mut give),
            Path::Keys(keys) if copy.def().kind == TableKind::Bag => {
                let ranges = directed(keys, reverse).map(|key| IndexBounds::prefix(key));
                until_enough(ranges.flat_map(|range| copy.range(range.as_bytes(), reverse, None)), &mut give)
            }
            Path::Keys(keys) => {
                let found = directed(keys, reverse).map(|key| copy.get_all(key).map(|mut found| found.pop()));
                until_enough(found.filter_map(Result::transpose), &mut give)
            }
            Path::KeyRanges(ranges) => {
                let ranges = directed(ranges, reverse);
                until_enough(ranges.flat_map(|range| copy.range(range.as_bytes(), reverse, None)), &mut give)
            }
            Path::Index { index, ranges, repeats, .. } => {
                let index = copy.index(index)?;
                let mut seen = BTreeSet::new();
                for entry in directed(ranges, reverse).flat_map(|range| index.try_entries(range, reverse)) {
                    let entry = entry?;
                    let key = entry.storage_key();
                    if !within.contain(key) || (*repeats && !seen.insert(key.to_vec())) {
                        continue;
                    }
                    let next = copy.get_with(key, |row| {
                        let record = copy.record_of(row)?;
                        visit(key, &record)
                    });
                    let Some(next) = next?.transpose()? else { continue };
                    if next.is_break() {
                        break;
                    }
                }
                Ok(())
            }
        }
    }
}

/// Empties `first` into `visit`.
fn give_sorted(first: &mut Sorted, visit: &mut dyn FnMut(&[u8]) -> Next) -> Next {
    for record in first.take_sorted() {
        if visit(&record.map_err(|error| *error)?)?.is_break() {
            return Ok(ControlFlow::Break(()));
        }
    }
    Ok(ControlFlow::Continue(()))
}

fn until_enough<'v>(
    stored: impl Iterator<Item = Result<StoredRecord<'v>, StoreError>>,
    give: &mut dyn FnMut(Result<StoredRecord<'v>, StoreError>) -> Next,
) -> Result<(), ReadError> {
    for stored in stored {
        if give(stored)?.is_break() {
            break;
        }
    }
    Ok(())
}

/// One thread's share of the records: the threads take runs of records in turn, so that all have about the same
/// work.
#[derive(Debug, Clone, Copy)]
pub(super) struct Share {
    pub(super) thread: u64,
    pub(super) threads: u64,
}

const RUN_RECORDS: u64 = 256;

impl Share {
    fn has(self, number: u64) -> bool {
        (number / RUN_RECORDS) % self.threads == self.thread
    }
}
