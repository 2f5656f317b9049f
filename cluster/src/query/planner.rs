//! Chooses the access path that reads the fewest records.

use std::borrow::Cow;

use tabularaft_schema::{FieldType, IndexOn};
use tabularaft_store::{IndexBounds, IndexView, TableView};

use super::compiled::{Compiled, index_of};
use super::filter::{Condition, Filter, Subject};
use super::plan::{Access, Chosen, Path};
use super::ranges;

/// The most entries that are counted for an estimate, which must cost less than it may save.
const COUNTED_MAX: usize = 1_000;
/// An index is used for its order alone if the limit is at most this: each record costs a look-up.
const ORDERED_LIMIT_MAX: usize = 10_000;

/// The best access path. `order`: the field by which the records are to be ordered, and the limit.
pub(super) fn choose(copy: &TableView, filter: &Compiled, order: Option<(&str, Option<usize>)>) -> Chosen {
    let conjuncts = filter.filter.conjuncts();
    let mut best = scan(copy);
    for candidate in by_key(copy, &conjuncts).into_iter().chain(by_indexes(copy, &conjuncts)) {
        let is_better = match (&candidate.path, &best.path) {
            (_, Path::Scan) => true,
            (_, Path::Keys(_)) => false,
            (Path::Keys(_), _) => true,
            _ => candidate.rows < best.rows,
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
        Path::Index { index, .. } => {
            let on = index_of(copy, index).map(|known| &known.def().on);
            matches!(on, Some(IndexOn::Field(of)) if of == field)
        }
        Path::Keys(_) | Path::KeyRanges(_) => is_first_key_field(copy, field),
        Path::Scan => copy.is_ordered() && is_first_key_field(copy, field),
    }
}

fn is_first_key_field(copy: &TableView, field: &str) -> bool {
    copy.def().key.first().is_some_and(|first| first == field)
}

fn scan(copy: &TableView) -> Chosen {
    Chosen { path: Path::Scan, access: Access::Scan, rows: copy.len(), rows_exact: true, covered: Vec::new() }
}

/// The whole index over this field, which lists all records in its order, if there is one.
fn in_order(copy: &TableView, field: &str) -> Option<Chosen> {
    let is_it = |index: &&IndexView| matches!(&index.def().on, IndexOn::Field(of) if of == field);
    let index = copy.indexes().iter().filter(|index| index.is_ready()).find(is_it)?;
    let name = index.def().name.clone();
    let path = Path::Index { index: name.clone(), ranges: vec![IndexBounds::ALL], repeats: false };
    Some(Chosen { path, access: Access::Index { index: name, condition: None }, ..scan(copy) })
}

/// By the key: its first fields equal to values, and perhaps a range of the next one.
fn by_key(copy: &TableView, conjuncts: &[&Filter]) -> Option<Chosen> {
    let (mut prefix, mut covered, mut conditions) = (Vec::new(), Vec::new(), Vec::new());
    let mut ranged = None;
    let mut whole = true;
    for field in copy.def().key_fields() {
        let tests = tests_of(conjuncts, &Subject::Field(field.name.clone()));
        let equal = tests.iter().find_map(|(position, condition)| match condition.as_ref() {
            Condition::Eq(value) => Some((*position, value)),
            _ => None,
        });
        if let Some((position, value)) = equal {
            prefix.extend(field.field_type.key_of_value(value).ok()?.into_bytes());
            covered.push(position);
            conditions.push(conjuncts.get(position)?.to_string());
            continue;
        }
        whole = false;
        ranged = ranges_of(&field.field_type, &tests);
        break;
    }
    if let Some((ranges, positions)) = ranged {
        // So far one condition is covered for each key field of the prefix.
        let is_last = covered.len() + 1 == copy.def().key.len();
        conditions.extend(
            positions.iter().filter_map(|position| conjuncts.get(*position)).map(ToString::to_string),
        );
        covered.extend(positions);
        let keys: Option<Vec<_>> = ranges.iter().map(|range| exact_key(&prefix, range)).collect();
        if let Some(keys) = keys.filter(|_| is_last) {
            return Some(keys_chosen(keys, conditions, covered));
        }
        let ranges =
            ranges.iter().map(|range| IndexBounds::behind_prefix(&prefix, range.as_bytes())).collect();
        return key_ranges(copy, ranges, conditions, covered);
    }
    match (whole, prefix.is_empty()) {
        (true, _) => Some(keys_chosen(vec![prefix], conditions, covered)),
        (false, true) => None,
        (false, false) => key_ranges(copy, vec![IndexBounds::prefix(&prefix)], conditions, covered),
    }
}

/// The one key of a range that holds only one.
fn exact_key(prefix: &[u8], range: &IndexBounds) -> Option<Vec<u8>> {
    let std::ops::Bound::Included(low) = &range.low else { return None };
    (IndexBounds::value(low) == *range).then(|| [prefix, low].concat())
}

fn keys_chosen(keys: Vec<Vec<u8>>, conditions: Vec<String>, covered: Vec<usize>) -> Chosen {
    Chosen {
        rows: keys.len() as u64,
        rows_exact: true,
        access: Access::Key { condition: conditions.join(" and ") },
        path: Path::Keys(keys),
        covered,
    }
}

/// `None` for a set in memory, which has no order in which a range could be found.
fn key_ranges(
    copy: &TableView,
    ranges: Vec<IndexBounds>,
    conditions: Vec<String>,
    covered: Vec<usize>,
) -> Option<Chosen> {
    if !copy.is_ordered() {
        return None;
    }
    let counted: usize =
        ranges.iter().map(|range| copy.range(range.as_bytes(), false, Some(COUNTED_MAX)).count()).sum();
    Some(Chosen {
        path: Path::KeyRanges(ranges),
        access: Access::KeyRange { condition: conditions.join(" and ") },
        rows: counted as u64,
        rows_exact: counted < COUNTED_MAX,
        covered,
    })
}

fn by_indexes(copy: &TableView, conjuncts: &[&Filter]) -> Vec<Chosen> {
    let ready = copy.indexes().iter().filter(|index| index.is_ready());
    ready.filter_map(|index| by_index(index, conjuncts)).collect()
}

fn by_index(index: &IndexView, conjuncts: &[&Filter]) -> Option<Chosen> {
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
    let counted: usize =
        ranges.iter().map(|range| index.entries(range, false).take(COUNTED_MAX).count()).sum();
    let one_value = matches!(ranges.as_slice(), [only] if exact_key(&[], only).is_some());
    let conditions: Vec<_> =
        covered.iter().filter_map(|position| conjuncts.get(*position)).map(ToString::to_string).collect();
    Some(Chosen {
        path: Path::Index { index: name.clone(), ranges, repeats: !single && !one_value },
        access: Access::Index { index: name.clone(), condition: Some(conditions.join(" and ")) },
        rows: counted as u64,
        rows_exact: counted < COUNTED_MAX,
        covered,
    })
}

/// The conditions on this subject that all records have to meet, with their places among the conjuncts.
fn tests_of<'f>(conjuncts: &[&'f Filter], of: &Subject) -> Vec<(usize, Cow<'f, Condition>)> {
    let test = |(position, filter): (usize, &&'f Filter)| match filter {
        Filter::Test(subject, condition) if subject == of => Some((position, Cow::Borrowed(condition))),
        _ => None,
    };
    conjuncts.iter().enumerate().filter_map(test).collect()
}

/// The items that the list in this field has to hold.
fn items_of<'f>(conjuncts: &[&'f Filter], field: &str) -> Vec<(usize, Cow<'f, Condition>)> {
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
    let tightest = ranged.into_iter().flat_map(|(_, ranges)| ranges).reduce(ranges::both)?;
    Some((vec![tightest], positions))
}
