//! The access paths that a table offers for a filter. They are not counted yet: see [`Chosen::counted`].

use std::borrow::Cow;
use std::ops::Bound;

use tabularaft_schema::__private::LogicalType;
use tabularaft_schema::{Condition, FieldType, Filter, IndexOn, Subject, TableDef};
use tabularaft_store::{IndexBounds, IndexView, TableView};

use super::compiled::Compiled;
use super::order::PathOrder;
use super::plan::{Access, Chosen, Path};
use super::ranges;

pub(super) fn scan(copy: &TableView) -> Chosen {
    let order = copy.is_ordered().then(PathOrder::default);
    Chosen { rows: copy.len(), rows_exact: true, ..Chosen::new(Path::Scan, Access::Scan, Vec::new(), order) }
}

/// The paths that the conditions narrow: by the key first, and then through indexes.
pub(super) fn of_conditions(copy: &TableView, filter: &Compiled) -> impl Iterator<Item = Chosen> {
    let by_indexes = ready_indexes(copy).filter_map(|index| by_index(index, filter));
    by_key(copy, filter).into_iter().chain(by_indexes)
}

/// The path between the bounds that a query has on its storage keys.
pub(super) fn within_keys(copy: &TableView, keys: &IndexBounds) -> Option<Chosen> {
    if *keys == IndexBounds::ALL {
        return None;
    }
    let order = PathOrder::of(&copy.def().key, fixed_key_fields(copy.def(), keys).len());
    key_ranges(copy, vec![keys.clone()], "the given keys".to_owned(), Vec::new(), order)
}

/// The indexes that list each record once, and so give all records an order.
pub(super) fn whole_indexes(copy: &TableView) -> impl Iterator<Item = Chosen> {
    ready_indexes(copy).filter_map(|index| {
        let name = index.def().name.clone();
        let order = Some(PathOrder::of(ordering_fields(index)?, 0));
        let path = Path::Index { index: name.clone(), ranges: vec![IndexBounds::ALL], repeats: false };
        Some(Chosen { path, access: Access::Index { index: name, condition: None }, order, ..scan(copy) })
    })
}

/// The encodings of the first key fields that all keys between the bounds have in common.
pub(super) fn fixed_key_fields<'k>(def: &TableDef, keys: &'k IndexBounds) -> Vec<&'k [u8]> {
    let (Bound::Included(low) | Bound::Excluded(low)) = &keys.low else { return Vec::new() };
    let mut fields = Vec::new();
    let mut left = low.as_slice();
    for field in def.key_fields() {
        let Some((value, rest)) = field.field_type.split_key(left) else { break };
        let (prefix, _) = low.split_at(low.len() - rest.len());
        if keys.clone().and(IndexBounds::prefix(prefix)) != *keys {
            break;
        }
        fields.push(value);
        left = rest;
    }
    fields
}

fn ready_indexes(copy: &TableView) -> impl Iterator<Item = &IndexView> {
    copy.indexes().iter().filter(|index| index.is_ready())
}

/// The fields in whose order an index lists each record once.
fn ordering_fields(index: &IndexView) -> Option<&[String]> {
    match &index.def().on {
        IndexOn::Field(field) => Some(std::slice::from_ref(field)),
        IndexOn::Fields(paths) => Some(paths),
        _ => None,
    }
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
                // Both zeros make a range.
                Condition::Eq(value) if !value.is_float_zero() => Some((*position, value)),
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
    let def = copy.def();
    let fields = def.key_fields().map(|field| (&field.name, field.field_type.clone()));
    let leading = Leading::of(fields, &filter.conjuncts)?;
    let keys = match (def.key.len() - leading.equal, &leading.ranges) {
        (0, _) => Some(vec![leading.prefix.clone()]),
        (1, Some(ranges)) => {
            let last = &def.key_fields().last()?.field_type;
            ranges.iter().map(|range| Some([&leading.prefix, only_value(last, range)?].concat())).collect()
        }
        _ => None,
    };

    let condition = filter.text(leading.covered.iter().copied());
    let order = PathOrder::of(&def.key, leading.equal);
    let Some(keys) = keys else {
        return key_ranges(copy, leading.bounds(), condition, leading.covered, order);
    };
    Some(Chosen {
        rows: keys.len() as u64,
        rows_exact: true,
        ..Chosen::new(Path::Keys(keys), Access::Key { condition }, leading.covered, Some(order))
    })
}

/// The encoded value of a range that holds only this value. The range of a text's prefix looks alike, but begins with
/// no whole value.
pub(super) fn only_value<'r>(value_type: &FieldType, range: &'r IndexBounds) -> Option<&'r [u8]> {
    let Bound::Included(low) = &range.low else { return None };
    let (value, rest) = value_type.split_key(low)?;
    (rest.is_empty() && IndexBounds::value(value) == *range).then_some(value)
}

/// `None` for a set in memory, which has no order in which a range could be found.
fn key_ranges(
    copy: &TableView,
    ranges: Vec<IndexBounds>,
    condition: String,
    covered: Vec<usize>,
    order: PathOrder,
) -> Option<Chosen> {
    let access = Access::KeyRange { condition };
    copy.is_ordered().then(|| Chosen::new(Path::KeyRanges(ranges), access, covered, Some(order)))
}

/// Ranges of an index.
struct Entries {
    ranges: Vec<IndexBounds>,
    /// The conjuncts that the ranges cover.
    covered: Vec<usize>,
    /// `None` if a record may have several entries in the ranges.
    order: Option<PathOrder>,
}

fn by_index(index: &IndexView, filter: &Compiled) -> Option<Chosen> {
    let Entries { ranges, covered, order } = match &index.def().on {
        IndexOn::Fields(paths) => by_paths(index, paths, &filter.conjuncts)?,
        _ => by_values(index, &filter.conjuncts)?,
    };

    let name = &index.def().name;
    let path = Path::Index { index: name.clone(), ranges, repeats: order.is_none() };
    let access = Access::Index { index: name.clone(), condition: Some(filter.text(covered.iter().copied())) };
    Some(Chosen::new(path, access, covered, order))
}

fn by_paths(index: &IndexView, paths: &[String], conjuncts: &[Filter]) -> Option<Entries> {
    let keys = index.keys()?;
    let leading = Leading::of(paths.iter().zip(keys.parts().iter().map(LogicalType::stored)), conjuncts)?;
    let of_entries = |IndexBounds { low, high }| IndexBounds {
        low: low.map(|low| keys.bound(low)),
        high: high.map(|high| keys.bound(high)),
    };
    let ranges = leading.bounds().into_iter().map(of_entries).collect();
    Some(Entries { ranges, order: Some(PathOrder::of(paths, leading.equal)), covered: leading.covered })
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

    let has_one_value = matches!(ranges.as_slice(), [only] if only_value(value_type, only).is_some());
    let order = match ordering_fields(index) {
        Some(fields) => Some(PathOrder::of(fields, usize::from(has_one_value))),
        None => has_one_value.then(PathOrder::default),
    };
    Some(Entries { ranges, covered, order })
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
