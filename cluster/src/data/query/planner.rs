//! Chooses the access path that reads the fewest records.

use std::borrow::Cow;

use tabularaft_schema::__private::LogicalType;
use tabularaft_schema::{Condition, FieldType, Filter, IndexOn, Subject};
use tabularaft_store::{IndexBounds, IndexView, StoreError, TableView};

use super::compiled::Compiled;
use super::plan::{Access, Chosen, Path};
use super::ranges;

/// The most entries that are counted for an estimate, which must cost less than it may save.
const COUNTED_MAX: usize = 1_000;
/// An index is used for its order alone if the limit is at most this: each record costs a look-up.
const ORDERED_LIMIT_MAX: usize = 10_000;

/// As [`choose`], for a query that also has bounds on its storage keys.
pub(super) fn choose_within(
    copy: &TableView,
    filter: &Compiled,
    keys: &IndexBounds,
    order: Option<(&str, Option<usize>)>,
) -> Chosen {
    let chosen = choose(copy, filter, order);
    if *keys == IndexBounds::ALL {
        return chosen;
    }
    let by_keys = key_ranges(copy, vec![keys.clone()], "the given keys".to_owned(), Vec::new());
    by_keys.filter(|by_keys| by_keys.rows <= chosen.rows).unwrap_or(chosen)
}

/// The best access path. `order`: the field by which the records are to be ordered, and the limit.
fn choose(copy: &TableView, filter: &Compiled, order: Option<(&str, Option<usize>)>) -> Chosen {
    let mut best = scan(copy);
    for candidate in by_key(copy, filter).into_iter().chain(by_indexes(copy, filter)) {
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
    match (&best.path, order) {
        (Path::Scan, Some((field, Some(limit)))) if limit <= ORDERED_LIMIT_MAX => {
            in_order(copy, field).unwrap_or(best)
        }
        _ => best,
    }
}

/// Whether this access path returns records in the order of this field.
pub(super) fn is_in_order(copy: &TableView, path: &Path, field: &str) -> bool {
    match path {
        Path::Index { order, .. } => order.as_deref() == Some(field),
        Path::Keys(_) | Path::KeyRanges(_) => is_first_key_field(copy, field),
        Path::Scan => copy.is_ordered() && is_first_key_field(copy, field),
    }
}

fn is_first_key_field(copy: &TableView, field: &str) -> bool {
    copy.def().key.first().is_some_and(|first| first == field)
}

pub(super) fn scan(copy: &TableView) -> Chosen {
    Chosen { path: Path::Scan, access: Access::Scan, rows: copy.len(), rows_exact: true, covered: Vec::new() }
}

/// The whole index over this field, which lists all records in its order, if there is one.
fn in_order(copy: &TableView, field: &str) -> Option<Chosen> {
    let is_it = |index: &&IndexView| order_of(index).as_deref() == Some(field);
    let index = copy.indexes().iter().filter(|index| index.is_ready()).find(is_it)?;
    let name = index.def().name.clone();
    let path = Path::Index {
        index: name.clone(),
        ranges: vec![IndexBounds::ALL],
        repeats: false,
        order: order_of(index),
    };
    Some(Chosen { path, access: Access::Index { index: name, condition: None }, ..scan(copy) })
}

/// The field in whose order an index lists each record once.
fn order_of(index: &IndexView) -> Option<String> {
    index.def().on.paths().first().filter(|_| !matches!(index.def().on, IndexOn::Each(_))).cloned()
}

/// What the conditions say about fields that are encoded one after the other, as those of a key are.
#[derive(Default)]
struct Leading {
    /// The encodings of the first fields, which are equal to values.
    prefix: Vec<u8>,
    equal: usize,
    /// The ranges of the next field, if it has any.
    ranges: Option<Vec<IndexBounds>>,
    covered: Vec<usize>,
}

impl Leading {
    fn of<'f>(fields: impl Iterator<Item = (&'f String, FieldType)>, conjuncts: &[Filter]) -> Option<Self> {
        let mut leading = Self::default();
        for (name, field_type) in fields {
            let tests = tests_of(conjuncts, &Subject::Field(name.clone()));
            let equal = tests.iter().find_map(|(position, condition)| match condition.as_ref() {
                Condition::Eq(value) => Some((*position, value)),
                _ => None,
            });
            let Some((position, value)) = equal else {
                let (ranges, positions) = ranges_of(&field_type, &tests).unzip();
                leading.ranges = ranges;
                leading.covered.extend(positions.into_iter().flatten());
                break;
            };
            leading.prefix.extend(field_type.key_of_value(value).ok()?.into_bytes());
            leading.covered.push(position);
            leading.equal += 1;
        }
        (!leading.covered.is_empty()).then_some(leading)
    }

    fn bounds(&self) -> Vec<IndexBounds> {
        let ranges = self.ranges.as_deref().unwrap_or(const { &[IndexBounds::ALL] });
        ranges.iter().map(|range| IndexBounds::behind_prefix(&self.prefix, range.as_bytes())).collect()
    }
}

/// By the key: its first fields equal to values, and perhaps a range of the next one.
fn by_key(copy: &TableView, filter: &Compiled) -> Option<Chosen> {
    let fields = copy.def().key_fields().map(|field| (&field.name, field.field_type.clone()));
    let leading = Leading::of(fields, &filter.conjuncts)?;
    let keys = match (copy.def().key.len() - leading.equal, &leading.ranges) {
        (0, _) => Some(vec![leading.prefix.clone()]),
        (1, Some(ranges)) => ranges.iter().map(|range| exact_key(&leading.prefix, range)).collect(),
        _ => None,
    };
    let condition = filter.text(leading.covered.iter().copied());
    match keys {
        Some(keys) => Some(keys_chosen(keys, condition, leading.covered)),
        None => key_ranges(copy, leading.bounds(), condition, leading.covered),
    }
}

/// The one key of a range that holds only one.
fn exact_key(prefix: &[u8], range: &IndexBounds) -> Option<Vec<u8>> {
    let std::ops::Bound::Included(low) = &range.low else { return None };
    (IndexBounds::value(low) == *range).then(|| [prefix, low].concat())
}

fn keys_chosen(keys: Vec<Vec<u8>>, condition: String, covered: Vec<usize>) -> Chosen {
    Chosen {
        rows: keys.len() as u64,
        rows_exact: true,
        access: Access::Key { condition },
        path: Path::Keys(keys),
        covered,
    }
}

/// `None` for a set in memory, which has no order in which a range could be found.
fn key_ranges(
    copy: &TableView,
    ranges: Vec<IndexBounds>,
    condition: String,
    covered: Vec<usize>,
) -> Option<Chosen> {
    if !copy.is_ordered() {
        return None;
    }
    let counted: usize =
        ranges.iter().map(|range| count_up_to(copy.range(range.as_bytes(), false, None), COUNTED_MAX)).sum();
    Some(Chosen {
        path: Path::KeyRanges(ranges),
        access: Access::KeyRange { condition },
        rows: counted as u64,
        rows_exact: counted < COUNTED_MAX,
        covered,
    })
}

/// An estimate. What cannot be read counts as `max`: the query gets the error if it takes this path all the same.
pub(super) fn count_up_to<T>(items: impl Iterator<Item = Result<T, StoreError>>, max: usize) -> usize {
    items.take(max).try_fold(0, |count, item| item.map(|_| count + 1)).unwrap_or(max)
}

fn by_indexes(copy: &TableView, filter: &Compiled) -> Vec<Chosen> {
    let ready = copy.indexes().iter().filter(|index| index.is_ready());
    let chosen = |index: &IndexView| {
        let (ranges, covered, repeats, order) = match &index.def().on {
            IndexOn::Fields(paths) => by_paths(index, paths, &filter.conjuncts)?,
            _ => by_values(index, &filter.conjuncts)?,
        };
        let counted: usize =
            ranges.iter().map(|range| count_up_to(index.try_entries(range, false), COUNTED_MAX)).sum();
        let (name, condition) = (&index.def().name, Some(filter.text(covered.iter().copied())));
        Some(Chosen {
            path: Path::Index { index: name.clone(), ranges, repeats, order },
            access: Access::Index { index: name.clone(), condition },
            rows: counted as u64,
            rows_exact: counted < COUNTED_MAX,
            covered,
        })
    };
    ready.filter_map(chosen).collect()
}

/// Ranges of an index, the conjuncts that they cover, whether a record may repeat, and the field that orders them.
type Entries = (Vec<IndexBounds>, Vec<usize>, bool, Option<String>);

fn by_paths(index: &IndexView, paths: &[String], conjuncts: &[Filter]) -> Option<Entries> {
    let keys = index.keys()?;
    let leading = Leading::of(paths.iter().zip(keys.parts().iter().map(LogicalType::stored)), conjuncts)?;
    let of_entries = |IndexBounds { low, high }| IndexBounds {
        low: low.map(|low| keys.bound(low)),
        high: high.map(|high| keys.bound(high)),
    };
    let ranges = leading.bounds().into_iter().map(of_entries).collect();
    Some((ranges, leading.covered, false, paths.get(leading.equal).cloned()))
}

fn by_values(index: &IndexView, conjuncts: &[Filter]) -> Option<Entries> {
    let name = &index.def().name;
    let value_type = index.value_type()?;
    let of_index = tests_of(conjuncts, &Subject::Index(name.clone()));
    let tests = match &index.def().on {
        IndexOn::Field(field) => tests_of(conjuncts, &Subject::Field(field.clone())),
        // The index lists a record under each item of its list.
        IndexOn::Each(field) => items_of(conjuncts, field),
        _ => Vec::new(),
    };
    let single = matches!(index.def().on, IndexOn::Field(_));
    // A record with several values may meet two conditions with two of them, which no single range expresses.
    let mut tests = [tests, of_index].concat();
    if !single {
        tests.truncate(1);
    }
    let (ranges, covered) = ranges_of(value_type, &tests)?;
    let one_value = matches!(ranges.as_slice(), [only] if exact_key(&[], only).is_some());
    Some((ranges, covered, !single && !one_value, order_of(index)))
}

/// The conditions on this subject that all records have to meet, with their places among the conjuncts.
fn tests_of<'f>(conjuncts: &'f [Filter], of: &Subject) -> Vec<(usize, Cow<'f, Condition>)> {
    let test = |(position, filter): (usize, &'f Filter)| match filter {
        Filter::Test(subject, condition) if subject == of => Some((position, Cow::Borrowed(condition))),
        _ => None,
    };
    conjuncts.iter().enumerate().filter_map(test).collect()
}

/// The items that the list in this field has to hold.
fn items_of<'f>(conjuncts: &'f [Filter], field: &str) -> Vec<(usize, Cow<'f, Condition>)> {
    let tests = tests_of(conjuncts, &Subject::Field(field.to_owned()));
    let item = |(position, condition): (usize, Cow<'f, Condition>)| match condition.as_ref() {
        Condition::Contains(item) => Some((position, Cow::Owned(Condition::Eq(item.clone())))),
        _ => None,
    };
    tests.into_iter().filter_map(item).collect()
}

/// The ranges of the tightest conditions, and the positions of the conditions that they cover.
fn ranges_of(
    value_type: &FieldType,
    tests: &[(usize, Cow<'_, Condition>)],
) -> Option<(Vec<IndexBounds>, Vec<usize>)> {
    let ranged: Vec<_> = tests
        .iter()
        .filter_map(|(position, test)| Some((*position, ranges::of(value_type, test)?)))
        .collect();
    let several = ranged.iter().find(|(_, ranges)| ranges.len() != 1);
    if let Some((position, ranges)) = several {
        return Some((ranges.clone(), vec![*position]));
    }
    let positions: Vec<_> = ranged.iter().map(|(position, _)| *position).collect();
    let tightest = ranged.into_iter().flat_map(|(_, ranges)| ranges).reduce(IndexBounds::and)?;
    Some((vec![tightest], positions))
}
