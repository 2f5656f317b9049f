//! Runs a query along the chosen access path.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use tabularaft_schema::__private::Declaration;
use tabularaft_schema::{Filter, TableKind};
use tabularaft_store::{IndexBounds, StoreError, StoredRecord, TableView};

use super::as_read::QueriedField;
use super::compiled::Compiled;
use super::first_records::FirstRecords;
use super::plan::{Chosen, Path, Plan};
use super::planner;
use crate::data::paging::directed;
use crate::data::transaction::{Passes, Reading, Span};
use crate::engine::error::ReadError;

/// What a query asks of a table, without the caller's closures.
#[derive(Debug, Clone)]
pub(crate) struct Wanted<'d> {
    /// The record type, in whose terms the rest is meant.
    pub(crate) own: &'d Declaration,
    pub(crate) filter: Filter,
    /// Bounds on the storage keys.
    pub(crate) keys: IndexBounds,
    pub(crate) order: Option<String>,
    pub(crate) reverse: bool,
    pub(crate) limit: Option<usize>,
}

/// An access path, and the conditions that are still to be checked on each record.
pub(crate) struct Prepared {
    pub(super) chosen: Chosen,
    pub(super) rest: Compiled,
    pub(super) keys: IndexBounds,
    /// The field by which the records have to be sorted.
    pub(super) sort: Option<QueriedField>,
    pub(super) reverse: bool,
}

/// Whether the visitor wants more records.
type Next = Result<ControlFlow<()>, ReadError>;
/// It gets a storage key and its record.
type Visit<'v> = &'v mut dyn FnMut(&[u8], &[u8]) -> Next;

impl<'d> Wanted<'d> {
    pub(super) fn all(own: &'d Declaration) -> Self {
        Self {
            own,
            filter: Filter::All(Vec::new()),
            keys: IndexBounds::ALL,
            order: None,
            reverse: false,
            limit: None,
        }
    }

    pub(super) fn prepare(&self, copy: &TableView) -> Result<Prepared, ReadError> {
        let filter = Compiled::new(copy, self.own, &self.filter)?;
        let order = self.order.as_ref().map(|field| order_path(copy, self.own, field)).transpose()?;
        let ordered = order.as_ref().map(|field| (field.name.as_str(), self.limit));
        let chosen = planner::choose_within(copy, &filter, &self.keys, ordered);
        let sort = order.filter(|field| !planner::is_in_order(copy, &chosen.path, &field.name));
        Ok(Prepared {
            rest: filter.without(&chosen.covered),
            chosen,
            keys: self.keys.clone(),
            sort,
            reverse: self.reverse,
        })
    }

    /// Counts the records without decoding them.
    pub(crate) fn count(&self, reading: Reading<'_>, passes: Passes<'_>) -> Result<u64, ReadError> {
        let limit = self.limit.unwrap_or(usize::MAX) as u64;
        let mut count = 0;
        let prepared = self.prepare(reading.copy)?;
        if limit > 0 {
            prepared.visit_unsorted(reading, &mut |key, record| {
                count += u64::from(passes(key, record)?);
                Ok(if count == limit { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
            })?;
        }
        Ok(count)
    }

    pub(super) fn plan(&self, copy: &TableView) -> Result<Plan, ReadError> {
        let Prepared { chosen, rest, sort, .. } = self.prepare(copy)?;
        Ok(Plan {
            table: copy.def().name.to_string(),
            access: chosen.access,
            rows: chosen.rows,
            rows_exact: chosen.rows_exact,
            rest: (!rest.conjuncts.is_empty()).then(|| rest.text(0..rest.conjuncts.len())),
            sort: sort.and(self.order.clone()),
            limit: self.limit,
        })
    }
}

pub(super) fn order_path(
    copy: &TableView,
    own: &Declaration,
    field: &str,
) -> Result<QueriedField, ReadError> {
    let table = &copy.def().name;
    match QueriedField::new(copy, own, field, None) {
        Ok(path) if path.of().has_order() => Ok(path),
        Ok(path) => Err(ReadError::Query(format!(
            "table {table}: `{field}` is of type {} and has no order",
            path.of()
        ))),
        Err(_) => Err(ReadError::Query(format!("table {table} has no field {field:?} to order by"))),
    }
}

impl Prepared {
    /// Gives the records that meet the filter and pass to `visit`, in the wanted order, until it has enough. It must have
    /// enough after `limit` records, since sorting keeps no more.
    pub(super) fn visit(
        &self,
        reading: Reading<'_>,
        limit: usize,
        passes: &dyn Fn(&[u8]) -> Result<bool, ReadError>,
        visit: &mut dyn FnMut(&[u8]) -> Next,
    ) -> Result<(), ReadError> {
        let Some(field) = &self.sort else {
            return self.visit_unsorted(reading, &mut |_, record| match passes(record)? {
                true => visit(record),
                false => Ok(ControlFlow::Continue(())),
            });
        };

        let mut first = FirstRecords::new(limit, self.reverse);
        self.visit_unsorted(reading, &mut |_, record| {
            let value = field.value_in(reading.copy, record)?;
            if first.may_take(&value) {
                match passes(record) {
                    Ok(true) => first.push(value, Ok(record.to_vec())),
                    Ok(false) => {}
                    // A record that the program cannot read fails the query only if the query gets as far.
                    Err(error) => first.push(value, Err(Box::new(error))),
                }
            }
            Ok(ControlFlow::Continue(()))
        })?;

        for record in first.into_sorted() {
            if visit(&record.map_err(|error| *error)?)?.is_break() {
                break;
            }
        }
        Ok(())
    }

    /// Gives the records that meet the filter to `visit` in the order of the access path, with their storage keys.
    pub(super) fn visit_unsorted(&self, reading: Reading<'_>, visit: Visit<'_>) -> Result<(), ReadError> {
        let mut filtered = |key: &[u8], record: &[u8]| match self.rest.passes(reading.copy, record) {
            true => visit(key, record),
            false => Ok(ControlFlow::Continue(())),
        };
        match reading.is_in_transaction() {
            true => self.walk_in_transaction(reading, &mut filtered),
            false => self.walk(reading.copy, self.reverse, &mut filtered),
        }
    }

    /// As [`visit_unsorted`](Self::visit_unsorted), in no particular order, and only this thread's share of the records.
    pub(super) fn visit_share(
        &self,
        copy: &TableView,
        share: Share,
        visit: &mut dyn FnMut(&[u8]) -> Result<(), ReadError>,
    ) -> Result<(), ReadError> {
        let mut number = 0;
        self.walk(copy, false, &mut |_, record| {
            let is_mine = share.has(number);
            number += 1;
            if is_mine && self.rest.passes(copy, record) {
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
                    .scan_index(index, &span, &mut |entry, record| once(entry.storage_key(), record))?,
                None => reading.scan(&span, &mut once)?,
            }
            if next.is_break() {
                break;
            }
        }
        Ok(())
    }

    fn walk(&self, copy: &TableView, reverse: bool, visit: Visit<'_>) -> Result<(), ReadError> {
        let mut give = |stored: Result<StoredRecord<'_>, StoreError>| {
            let stored = stored?;
            if !self.keys.contain(stored.key()) {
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
                    if !self.keys.contain(key) || (*repeats && !seen.insert(key.to_vec())) {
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
