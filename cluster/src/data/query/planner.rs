//! Chooses the access path that reads the fewest records.

use tabularaft_store::{IndexBounds, StoreError, TableView};

use super::candidates;
use super::compiled::{Compiled, index_of};
use super::plan::{Access, Chosen, Path};

/// The most entries that are counted for an estimate, which must cost less than it may save.
pub(super) const COUNTED_MAX: usize = 1_000;

/// The best access path for all records that meet the filter and have storage keys within the bounds.
pub(super) fn choose(copy: &TableView, filter: &Compiled, keys: &IndexBounds) -> Chosen {
    let mut best = candidates::scan(copy);
    for candidate in candidates::of_conditions(copy, filter).map(|candidate| candidate.counted(copy)) {
        let is_better = match (&candidate.path, &best.path) {
            (_, Path::Scan) => true,
            (_, Path::Keys(_)) => false,
            (Path::Keys(_), _) => true,
            _ => (candidate.rows, best.covered.len()) < (best.rows, candidate.covered.len()),
        };
        if is_better {
            best = candidate;
        }
    }

    let by_keys = candidates::within_keys(copy, keys).map(|by_keys| by_keys.counted(copy));
    by_keys.filter(|by_keys| by_keys.rows <= best.rows).unwrap_or(best)
}

impl Chosen {
    /// With an estimate of the records in its ranges.
    pub(super) fn counted(self, copy: &TableView) -> Self {
        let counted: usize = match (&self.path, &self.access) {
            (Path::KeyRanges(ranges), _) => ranges.iter().map(|range| count_keys(copy, range)).sum(),
            (Path::Index { index, ranges, .. }, Access::Index { condition: Some(_), .. }) => {
                let Some(index) = index_of(copy, index) else { return self };
                ranges.iter().map(|range| count_up_to(index.try_entries(range, false), COUNTED_MAX)).sum()
            }
            _ => return self,
        };
        Self { rows: counted as u64, rows_exact: counted < COUNTED_MAX, ..self }
    }
}

/// An estimate of the records between the bounds.
pub(super) fn count_keys(copy: &TableView, range: &IndexBounds) -> usize {
    count_up_to(copy.range(range.as_bytes(), false, None), COUNTED_MAX)
}

/// An estimate. What cannot be read counts as `max`: the query gets the error if it takes this path all the same.
pub(super) fn count_up_to<T>(items: impl Iterator<Item = Result<T, StoreError>>, max: usize) -> usize {
    items.take(max).try_fold(0, |count, item| item.map(|_| count + 1)).unwrap_or(max)
}
