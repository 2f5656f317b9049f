//! The planner's access paths for a reader that needs the records in the order of their storage keys, page by page.

use tabularaft_schema::{Condition, Filter};
use tabularaft_store::{IndexBounds, IndexView, StoreError, StoredRecord, TableView};

use super::compiled::{Compiled, index_of};
use super::plan::{Chosen, Path};
use super::planner;

/// The entries of several values of an index are sorted for each page. With more than these the index is not used.
const SORTED_MAX: usize = 100_000;

pub(crate) type Found<'v> = Box<dyn Iterator<Item = Result<StoredRecord<'v>, StoreError>> + 'v>;

/// Where the records are that may meet a filter.
pub(crate) enum Candidates<'v> {
    Key(Vec<u8>),
    KeyRange(IndexBounds),
    /// An index lists the records of one value in key order.
    Value(&'v IndexView, Vec<u8>),
    Values(&'v IndexView, IndexBounds),
    All,
}

pub(crate) struct KeyOrderPlan<'v> {
    pub(crate) candidates: Candidates<'v>,
    /// How many they are; a lower bound unless `is_exact`.
    pub(crate) count: u64,
    pub(crate) is_exact: bool,
}

/// `conjuncts` have the present names and stored values.
pub(crate) fn plan(copy: &TableView, conjuncts: Vec<Filter>) -> KeyOrderPlan<'_> {
    let is_equality = |filter: &&Filter| matches!(filter, Filter::Test(_, Condition::Eq(_)));
    let equalities = conjuncts.iter().filter(is_equality).cloned().collect();
    let choose = |conjuncts| planner::choose(copy, &Compiled::of_stored(conjuncts, Vec::new()), None);
    // If the best range is too wide to be sorted, an equality may still have an index.
    let best = [conjuncts, equalities].into_iter().find_map(|some| in_key_order(copy, choose(some)));
    best.unwrap_or(KeyOrderPlan { candidates: Candidates::All, count: copy.len(), is_exact: true })
}

fn in_key_order(copy: &TableView, chosen: Chosen) -> Option<KeyOrderPlan<'_>> {
    let candidates = match chosen.path {
        Path::Scan => Candidates::All,
        Path::Keys(keys) => Candidates::Key(only(keys)?),
        Path::KeyRanges(ranges) => Candidates::KeyRange(only(ranges)?),
        Path::Index { index, ranges, .. } => of_index(index_of(copy, &index)?, only(ranges)?)?,
    };
    Some(KeyOrderPlan { candidates, count: chosen.rows, is_exact: chosen.rows_exact })
}

fn only<T>(mut all: Vec<T>) -> Option<T> {
    all.pop().filter(|_| all.is_empty())
}

fn of_index(index: &IndexView, range: IndexBounds) -> Option<Candidates<'_>> {
    let [first, last] = [false, true]
        .map(|reverse| index.entries(&range, reverse).next().map(|entry| entry.value().to_vec()));
    if let Some(value) = first.filter(|first| Some(first) == last.as_ref()) {
        return Some(Candidates::Value(index, value));
    }
    let is_narrow = index.entries(&range, false).nth(SORTED_MAX).is_none();
    is_narrow.then_some(Candidates::Values(index, range))
}

impl<'v> Candidates<'v> {
    /// Those with a storage key `within` the bounds. `None` for all records or a range of keys, which the caller reads.
    pub(crate) fn look_up(
        &self,
        copy: &'v TableView,
        within: &IndexBounds,
        reverse: bool,
    ) -> Result<Option<Found<'v>>, StoreError> {
        let mut keys: Vec<Vec<u8>> = match self {
            Self::All | Self::KeyRange(_) => return Ok(None),
            Self::Key(key) => {
                let mut found = copy.get_all(key)?;
                found.retain(|stored| within.contain(stored.key()));
                found.sort_by(|a, b| a.key().cmp(b.key()));
                return Ok(Some(directed(found.into_iter().map(Ok), reverse)));
            }
            Self::Value(index, value) => {
                let entries = index.entries(&IndexBounds::behind_prefix(value, within.as_bytes()), reverse);
                return Ok(Some(Box::new(entries.filter_map(|entry| stored_at(copy, entry.storage_key())))));
            }
            Self::Values(index, range) => {
                index.entries(range, false).map(|entry| entry.storage_key().to_vec()).collect()
            }
        };
        keys.retain(|key| within.contain(key));
        keys.sort_unstable();
        keys.dedup();
        Ok(Some(directed(keys.into_iter().filter_map(|key| stored_at(copy, &key)), reverse)))
    }
}

pub(crate) fn stored_at<'v>(
    copy: &'v TableView,
    storage_key: &[u8],
) -> Option<Result<StoredRecord<'v>, StoreError>> {
    copy.get_all(storage_key).map(|mut found| found.pop()).transpose()
}

pub(crate) fn directed<'v>(
    records: impl DoubleEndedIterator<Item = Result<StoredRecord<'v>, StoreError>> + 'v,
    reverse: bool,
) -> Found<'v> {
    if reverse { Box::new(records.rev()) } else { Box::new(records) }
}
