//! Decides which stored item each item of a written list or set replaces.
//!
//! An item that the writer has left unchanged replaces itself, wherever it has moved. A changed one is recognised only
//! by its `#[key]` fields, since an edit and a replacement look alike.

use std::collections::{BTreeMap, VecDeque};

use super::logical_type::{LogicalType, Named};
use super::marks::Mark;
use crate::error::RecordError;
use crate::record::value::Value;

/// The type of a value in the writer's program and in the table.
#[derive(Clone, Copy)]
pub(super) struct Types<'t> {
    pub(super) program: &'t LogicalType,
    pub(super) table: &'t LogicalType,
}

impl<'t> Types<'t> {
    pub(super) fn required(self) -> Self {
        Self { program: self.program.required(), table: self.table.required() }
    }

    pub(super) fn of(program: &'t Named, table: &'t Named) -> Self {
        Self { program: &program.of, table: &table.of }
    }
}

/// Stored values, or the JSON inside a tagged enum.
pub(super) trait Form: Clone + PartialEq {
    /// This value of the table as the program reads it; `None` if the program cannot.
    fn read(&self, types: Types<'_>) -> Option<Self>;
    /// This value of the program as a new one in the table.
    fn fresh(&self, types: Types<'_>) -> Result<Self, RecordError>;
    /// This value of the program in the place of a stored one, whose unknown fields it keeps.
    fn over(&self, stored: &Self, types: Types<'_>) -> Result<Self, RecordError>;
    /// The `#[key]` fields of this value of the program.
    fn key(&self, types: Types<'_>) -> Option<Vec<Value>>;
    /// Equal for two values of the program that mean the same.
    fn identity(&self, types: Types<'_>) -> Value;
    /// Whether this value of the table, which the program reads as `read`, has an unknown field that is not at its default.
    fn hides(&self, read: &Self, types: Types<'_>) -> bool;

    /// Whether the `#[key]` fields show that two values of the program are different things.
    fn is_other_than(&self, other: &Self, types: Types<'_>) -> bool {
        self.key(types).zip(other.key(types)).is_some_and(|(ours, theirs)| ours != theirs)
    }
}

/// The program's fields that identify a struct, with their places; `None` unless it has all of them.
pub(super) fn key_fields<'p>(program: &'p [Named], table: &[Named]) -> Option<Vec<(usize, &'p Named)>> {
    let marked = if table.iter().any(|field| field.is(Mark::Key)) { table } else { program };
    let keys = marked.iter().filter(|field| field.is(Mark::Key));
    let known: Option<Vec<_>> = keys.map(|field| field.counterpart(marked, program)).collect();
    known.filter(|known| !known.is_empty())
}

/// A stored item, and what the writer reads of it.
struct Seen<'s, F> {
    stored: &'s F,
    read: F,
}

/// The items of the table after a write. An item of a set stands for all that the writer cannot tell from it.
pub(super) fn overwrite_items<F: Form>(
    written: &[F],
    stored: &[F],
    types: Types<'_>,
    is_set: bool,
) -> Result<Vec<F>, RecordError> {
    let mut alike: BTreeMap<Value, VecDeque<Seen<'_, F>>> = BTreeMap::new();
    let mut has_unreadable = false;
    for stored in stored {
        match stored.read(types) {
            Some(read) => alike.entry(read.identity(types)).or_default().push_back(Seen { stored, read }),
            None => has_unreadable = true,
        }
    }
    let mut places: BTreeMap<Value, Vec<usize>> = BTreeMap::new();
    for (place, item) in written.iter().enumerate() {
        places.entry(item.identity(types)).or_default().push(place);
    }

    let mut result: BTreeMap<usize, Vec<F>> = BTreeMap::new();
    for (identity, places) in places {
        let Some(same) = alike.get_mut(&identity) else { continue };
        let differ = same.iter().zip(same.iter().skip(1)).any(|(one, next)| one.stored != next.stored);
        if !is_set && places.len() < same.len() && differ {
            return Err(in_doubt());
        }
        for place in places.into_iter().take(same.len()) {
            let count = if is_set { same.len() } else { 1 };
            result.insert(place, same.drain(..count).map(|seen| seen.stored.clone()).collect());
        }
    }

    let changed: Vec<_> =
        written.iter().enumerate().filter(|(place, _)| !result.contains_key(place)).collect();
    if has_unreadable && !changed.is_empty() {
        return Err(in_doubt());
    }
    let gone = grouped(alike.into_values().flatten(), |seen| seen.read.key(types));
    for (key, changed) in grouped(changed, |(_, item)| item.key(types)) {
        let replaced = match gone.get(&key).map_or(&[][..], Vec::as_slice) {
            [only] if key.is_some() && changed.len() == 1 => Some(only.stored),
            gone if gone.iter().any(|seen| seen.stored.hides(&seen.read, types)) => return Err(in_doubt()),
            _ => None,
        };
        for (place, item) in changed {
            let item = replaced.map_or_else(|| item.fresh(types), |stored| item.over(stored, types));
            result.insert(place, vec![item.map_err(|error| error.within_item(place))?]);
        }
    }
    Ok(result.into_values().flatten().collect())
}

fn grouped<T, K: Ord>(all: impl IntoIterator<Item = T>, key: impl Fn(&T) -> K) -> BTreeMap<K, Vec<T>> {
    let mut groups: BTreeMap<K, Vec<T>> = BTreeMap::new();
    for one in all {
        groups.entry(key(&one)).or_default().push(one);
    }
    groups
}

pub(super) fn in_doubt() -> RecordError {
    let problem = "its items have values in fields that this record version does not have, and the write does not \
                   show which item keeps them; mark the fields that identify an item with #[key] in the newest \
                   version, or remove and add items in separate writes";
    RecordError::Refused { field: String::new(), problem: problem.to_owned() }
}
