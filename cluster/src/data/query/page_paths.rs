//! Follows an access path for one page: seeks to the cursor, and offers the records to the pager in the best order that the
//! path has.

use std::ops::Bound;

use tabularaft_engine::error::ReadError;
use tabularaft_schema::{Condition, Filter, IndexOn, TableKind};
use tabularaft_store::{IndexBounds, IndexView, TableView};

use super::compiled::{Compiled, index_of};
use super::order::Order;
use super::plan::{Chosen, Path};
use super::run::Prepared;
use super::{candidates, planner};
use crate::data::paging::{Arrival, Pager, directed};
use crate::data::transaction::{Passes, Reading};

/// For a page in key order, the entries of a range of values have to be sorted. With more entries the index is not used.
const SORTED_MAX: usize = 100_000;
/// The same in a transaction, for which each entry counts as a read.
const SORTED_IN_TRANSACTION_MAX: usize = 10_000;

/// What the access path of a scan is, for `store-admin scan --explain`.
pub(crate) struct PathSummary {
    pub(crate) by_key: bool,
    pub(crate) index: Option<String>,
    /// How many records are read; a lower bound unless `is_exact`.
    pub(crate) records: u64,
    pub(crate) is_exact: bool,
}

impl Prepared {
    /// The best path for pages in key order.
    pub(super) fn in_key_order(
        reading: Reading<'_>,
        filter: Compiled,
        keys: IndexBounds,
        reverse: bool,
    ) -> Self {
        let copy = reading.copy;
        let mut chosen = planner::choose(copy, &filter, &keys);
        if is_too_wide(reading, &chosen) {
            // An equality may have another index.
            let is_equality = |filter: &&Filter| matches!(filter, Filter::Test(_, Condition::Eq(_)));
            let equalities = filter.conjuncts.iter().filter(is_equality).cloned().collect();
            let equalities = Compiled::of_stored(equalities, Vec::new());
            chosen = Chosen { covered: Vec::new(), ..planner::choose(copy, &equalities, &keys) };
            if is_too_wide(reading, &chosen) {
                chosen = candidates::scan(copy);
            }
        }
        Self { rest: filter.without(&chosen.covered), chosen, keys, sort: None, reverse }
    }

    /// The same for a caller that checks each record itself. `conjuncts` have the present names and stored values.
    pub(crate) fn of_stored(
        copy: &TableView,
        conjuncts: Vec<Filter>,
        keys: IndexBounds,
        reverse: bool,
    ) -> Self {
        let filter = Compiled::of_stored(conjuncts, Vec::new());
        let prepared = Self::in_key_order(Reading::as_stored(copy), filter, keys, reverse);
        Self { rest: Compiled::of_stored(Vec::new(), Vec::new()), ..prepared }
    }

    /// Whether neither keys nor an index narrow the search.
    pub(crate) fn is_scan(&self) -> bool {
        self.chosen.path == Path::Scan
    }

    pub(crate) fn summary(&self, copy: &TableView) -> PathSummary {
        let Chosen { path, rows, rows_exact, .. } = &self.chosen;
        let summary = PathSummary { by_key: false, index: None, records: *rows, is_exact: *rows_exact };
        match path {
            Path::Keys(keys) => {
                let under =
                    |key: &Vec<u8>| copy.in_key_order(under_key(copy, key).as_bytes(), false, None).count();
                PathSummary { by_key: true, records: keys.iter().map(under).sum::<usize>() as u64, ..summary }
            }
            Path::KeyRanges(_) => PathSummary { by_key: true, ..summary },
            Path::Index { index, .. } => PathSummary { index: Some(index.clone()), ..summary },
            Path::Scan => summary,
        }
    }

    /// Fills a page in key order.
    pub(crate) fn fill(&self, pager: &mut Pager<'_>, passes: Passes<'_>) -> Result<(), ReadError> {
        let copy = pager.reading().copy;
        let passes = |key: &[u8], record: &[u8]| self.is_wanted(copy, key, record, passes);
        match &self.chosen.path {
            Path::Scan => pager.read_keys(self.keys.clone(), &passes),
            Path::Keys(keys) if copy.def().kind != TableKind::Bag => {
                pager.read_listed(keys, self.keys.clone(), &passes)
            }
            Path::Keys(keys) => directed(keys, self.reverse).try_for_each(|key| {
                pager.read_keys(IndexBounds::prefix(key).and(self.keys.clone()), &passes)
            }),
            Path::KeyRanges(ranges) => directed(ranges, self.reverse)
                .try_for_each(|range| pager.read_keys(range.clone().and(self.keys.clone()), &passes)),
            Path::Index { index, ranges, .. } => {
                self.fill_by_keys(pager, copy.index(index)?, ranges, &passes)
            }
        }
    }

    /// Fills a page in an order of fields, by which the pager must order its records too.
    pub(super) fn fill_ordered(
        &self,
        pager: &mut Pager<'_>,
        order: &Order,
        passes: Passes<'_>,
    ) -> Result<(), ReadError> {
        let reading = pager.reading();
        let copy = reading.copy;
        let is_wanted = |key: &[u8], record: &[u8]| self.is_wanted(copy, key, record, passes);
        let index = match &self.chosen.path {
            Path::Index { index, ranges, .. } => Some((copy.index(index)?, ranges)),
            _ => None,
        };

        match (&self.sort, index) {
            (Some(sort), _) if sort.presorted == 0 => self.visit_unsorted(reading, &mut |key, record| {
                pager.offer(Arrival::Unordered, key, record, passes)
            }),
            (Some(sort), _) => self.visit_path(reading, &mut |key, record| {
                let bytes = order.key_in(copy, record, sort.presorted)?.len();
                pager.offer(Arrival::ByLead { bytes }, key, record, &is_wanted)
            }),
            (None, Some((index, ranges))) if ends_with_order(index, order) => {
                self.fill_by_values(pager, index, ranges, order, &is_wanted)
            }
            (None, index)
                if order.is_key_order(copy.def())
                    && index.is_none_or(|(index, _)| has_single_values(index, &self.chosen)) =>
            {
                self.fill(pager, passes)
            }
            // The cursor gives no place on this path, so only the filter skips earlier pages.
            (None, _) => self.visit_path(reading, &mut |key, record| {
                pager.offer(Arrival::ByPlace, key, record, &is_wanted)
            }),
        }
    }

    fn is_wanted(
        &self,
        copy: &TableView,
        key: &[u8],
        record: &[u8],
        passes: Passes<'_>,
    ) -> Result<bool, ReadError> {
        Ok(self.keys.contain(key) && self.rest.passes(copy, record) && passes(key, record)?)
    }

    /// Through an index, for a page in key order.
    fn fill_by_keys(
        &self,
        pager: &mut Pager<'_>,
        index: &IndexView,
        ranges: &[IndexBounds],
        passes: Passes<'_>,
    ) -> Result<(), ReadError> {
        if has_single_values(index, &self.chosen) {
            // An index lists the records of one value in key order.
            let keys = self.keys.clone().and(pager.seek(&[]));
            for range in directed(ranges, self.reverse) {
                // Without a stored entry, only a transaction's own writes can be in the range.
                let first = index.try_entries(range, false).next().transpose()?;
                let left = first.map(|entry| IndexBounds::behind_prefix(entry.value(), keys.as_bytes()));
                pager.begin_run();
                pager.read_through_index(
                    index,
                    left.unwrap_or_else(|| range.clone()),
                    Arrival::ByPlace,
                    passes,
                )?;
            }
            return Ok(());
        }

        if pager.reading().is_in_transaction() {
            return ranges.iter().try_for_each(|range| {
                pager.read_through_index(index, range.clone(), Arrival::Unordered, passes)
            });
        }

        let mut keys = Vec::new();
        for entry in ranges.iter().flat_map(|range| index.try_entries(range, false)) {
            keys.push(entry?.storage_key().to_vec());
        }
        keys.sort_unstable();
        keys.dedup();
        pager.read_listed(&keys, self.keys.clone(), passes)
    }

    /// Through an index that lists the records in the order of the page's places.
    fn fill_by_values(
        &self,
        pager: &mut Pager<'_>,
        index: &IndexView,
        ranges: &[IndexBounds],
        order: &Order,
        passes: Passes<'_>,
    ) -> Result<(), ReadError> {
        for range in directed(ranges, self.reverse) {
            let mut left = range.clone();
            if let Some(value) = self.entry_value_at_cursor(pager, index, range, order)? {
                left = left.and(pager.seek(&value));
            }
            pager.read_through_index(index, left, Arrival::ByPlace, passes)?;
        }
        Ok(())
    }

    /// The value under which the index lists the records that have the cursor's value, if that is easy to find.
    fn entry_value_at_cursor(
        &self,
        pager: &Pager<'_>,
        index: &IndexView,
        range: &IndexBounds,
        order: &Order,
    ) -> Result<Option<Vec<u8>>, ReadError> {
        let Some(resume) = pager.resume() else { return Ok(None) };
        if matches!(index.def().on, IndexOn::Field(_)) && index.value_type() == order.stored_types().first() {
            return Ok(Some(resume.value().to_vec()));
        }

        // The planner has let the range begin with the cursor's value.
        let copy = pager.reading().copy;
        let Some(first) = index.try_entries(range, self.reverse).next().transpose()? else { return Ok(None) };
        let record = Reading::as_stored(copy).record(&first.storage_key().to_vec().into(), <[u8]>::to_vec)?;
        let value = record.map(|record| order.key_in(copy, &record, usize::MAX)).transpose()?;
        Ok((value.as_deref() == Some(resume.value())).then(|| first.value().to_vec()))
    }
}

fn under_key(copy: &TableView, key: &[u8]) -> IndexBounds {
    match copy.def().kind {
        TableKind::Bag => IndexBounds::prefix(key),
        _ => IndexBounds { low: Bound::Included(key.to_vec()), high: Bound::Included(key.to_vec()) },
    }
}

/// Whether the path has more entries than a page in key order may sort.
fn is_too_wide(reading: Reading<'_>, chosen: &Chosen) -> bool {
    let Path::Index { index, ranges, .. } = &chosen.path else { return false };
    let Some(index) = index_of(reading.copy, index) else { return false };
    let sorted_max = if reading.is_in_transaction() { SORTED_IN_TRANSACTION_MAX } else { SORTED_MAX };
    let entries = ranges.iter().flat_map(|range| index.try_entries(range, false));
    !has_single_values(index, chosen) && planner::count_up_to(entries, sorted_max + 1) > sorted_max
}

/// Whether an entry of the index has the values of the order directly before its storage key.
fn ends_with_order(index: &IndexView, order: &Order) -> bool {
    let names: Vec<String> = order.names().cloned().collect();
    !matches!(index.def().on, IndexOn::Each(_)) && index.def().on.paths().ends_with(&names)
}

/// Whether each range of the path can hold only one value of the index.
fn has_single_values(index: &IndexView, chosen: &Chosen) -> bool {
    let Path::Index { ranges, .. } = &chosen.path else { return false };
    if matches!(index.def().on, IndexOn::Fields(_)) {
        // No field is left to order the entries if all are equal to values.
        return chosen.order.as_ref().is_some_and(|order| order.fields.is_empty());
    }

    let Some(value_type) = index.value_type() else { return false };
    ranges.iter().all(|range| candidates::only_value(value_type, range).is_some())
}
