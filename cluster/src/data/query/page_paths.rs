//! Follows an access path for one page: seeks to the cursor, and offers the records to the pager in the best order that the
//! path has.

use std::ops::Bound;

use tabularaft_schema::{Condition, Filter, IndexOn, TableKind};
use tabularaft_store::{IndexBounds, IndexView, TableView};

use super::as_read::QueriedField;
use super::compiled::{Compiled, index_of};
use super::plan::{Chosen, Path};
use super::planner;
use super::run::Prepared;
use crate::data::paging::{Arrival, Pager, directed};
use crate::data::transaction::{Passes, Reading};
use crate::engine::error::ReadError;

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
        let mut chosen = planner::choose_within(copy, &filter, &keys, None);
        if is_too_wide(reading, &chosen) {
            // An equality may have another index.
            let is_equality = |filter: &&Filter| matches!(filter, Filter::Test(_, Condition::Eq(_)));
            let equalities = filter.conjuncts.iter().filter(is_equality).cloned().collect();
            let equalities = Compiled::of_stored(equalities, Vec::new());
            chosen = Chosen { covered: Vec::new(), ..planner::choose_within(copy, &equalities, &keys, None) };
            if is_too_wide(reading, &chosen) {
                chosen = planner::scan(copy);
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
        let prepared = Self::in_key_order(Reading::of(copy), filter, keys, reverse);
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
        self.fill_ordered(pager, None, passes)
    }

    /// Fills a page in the order of a field, by which the pager must order its records too.
    pub(super) fn fill_ordered(
        &self,
        pager: &mut Pager<'_>,
        order: Option<&QueriedField>,
        passes: Passes<'_>,
    ) -> Result<(), ReadError> {
        let reading = pager.reading();
        let copy = reading.copy;
        if self.sort.is_some() {
            return self.visit_unsorted(reading, &mut |key, record| {
                pager.offer(Arrival::Unordered, key, record, passes)
            });
        }

        let passes = |key: &[u8], record: &[u8]| {
            Ok(self.keys.contain(key) && self.rest.passes(copy, record) && passes(key, record)?)
        };
        // A path of keys is in the order of the first key field, so its storage keys are in the order of the places.
        match (&self.chosen.path, order) {
            (Path::Scan, _) => pager.read_keys(self.keys.clone(), &passes),
            (Path::Keys(keys), _) if copy.def().kind != TableKind::Bag => {
                pager.read_listed(keys, self.keys.clone(), &passes)
            }
            (Path::Keys(keys), _) => directed(keys, self.reverse).try_for_each(|key| {
                pager.read_keys(IndexBounds::prefix(key).and(self.keys.clone()), &passes)
            }),
            (Path::KeyRanges(ranges), _) => directed(ranges, self.reverse)
                .try_for_each(|range| pager.read_keys(range.clone().and(self.keys.clone()), &passes)),
            (Path::Index { index, ranges, .. }, Some(order)) => {
                self.fill_by_values(pager, copy.index(index)?, ranges, order, &passes)
            }
            (Path::Index { index, ranges, .. }, None) => {
                self.fill_by_keys(pager, copy.index(index)?, ranges, &passes)
            }
        }
    }

    /// Through an index, for a page in key order.
    fn fill_by_keys(
        &self,
        pager: &mut Pager<'_>,
        index: &IndexView,
        ranges: &[IndexBounds],
        passes: Passes<'_>,
    ) -> Result<(), ReadError> {
        if has_single_values(index, &self.chosen.path) {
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

    /// Through an index that lists the records in the order of the page's field.
    fn fill_by_values(
        &self,
        pager: &mut Pager<'_>,
        index: &IndexView,
        ranges: &[IndexBounds],
        order: &QueriedField,
        passes: Passes<'_>,
    ) -> Result<(), ReadError> {
        // Further fields of the index would come between the value and the key.
        let is_by_place = index.def().on.paths().last() == Some(&order.name);
        let arrival = if is_by_place { Arrival::ByPlace } else { Arrival::ByValue };

        for range in directed(ranges, self.reverse) {
            let mut left = range.clone();
            if is_by_place && let Some(value) = self.entry_value_at_cursor(pager, index, range, order)? {
                left = left.and(pager.seek(&value));
            }
            pager.read_through_index(index, left, arrival, passes)?;
        }
        Ok(())
    }

    /// The value under which the index lists the records that have the cursor's value, if that is easy to find.
    fn entry_value_at_cursor(
        &self,
        pager: &Pager<'_>,
        index: &IndexView,
        range: &IndexBounds,
        order: &QueriedField,
    ) -> Result<Option<Vec<u8>>, ReadError> {
        let Some(resume) = pager.resume() else { return Ok(None) };
        if matches!(index.def().on, IndexOn::Field(_)) && index.value_type() == Some(&order.of().stored()) {
            return Ok(Some(resume.value().to_vec()));
        }

        // The planner has let the range begin with the cursor's value.
        let copy = pager.reading().copy;
        let Some(first) = index.try_entries(range, self.reverse).next().transpose()? else { return Ok(None) };
        let record = Reading::of(copy).record(&first.storage_key().to_vec().into(), <[u8]>::to_vec)?;
        let value = record.map(|record| order.key_in(copy, &record)).transpose()?;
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
    !has_single_values(index, &chosen.path) && planner::count_up_to(entries, sorted_max + 1) > sorted_max
}

/// Whether each range of the path can hold only one value of the index.
fn has_single_values(index: &IndexView, path: &Path) -> bool {
    let Path::Index { ranges, order, .. } = path else { return false };
    if matches!(index.def().on, IndexOn::Fields(_)) {
        // No field is left to order the entries if all are equal to values.
        return order.is_none();
    }

    ranges.iter().all(|range| {
        let Bound::Included(low) = &range.low else { return false };
        let split = index.value_type().and_then(|value_type| value_type.split_key(low));
        split.is_some_and(|(_, rest)| rest.is_empty()) && IndexBounds::value(low) == *range
    })
}
