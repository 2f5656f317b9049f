//! Which index of a table a program means. While versions of a record type differ, so may what they call by one name.

use tabularaft_engine::error::ReadError;
use tabularaft_schema::__private::{Declaration, LogicalType};
use tabularaft_schema::{IndexDef, IndexKeys, IndexOn, Value};
use tabularaft_store::maps::excludes_all;
use tabularaft_store::{IndexView, TableView};

use crate::data::transaction::{Next, Span};

/// How many entries one scan of the table makes for a read that has no index. It holds up to twice as many.
const SCANNED_ENTRIES_MIN: usize = 64;
const SCANNED_ENTRIES_MAX: usize = 1_000_000;

/// Where the entries of an index come from.
pub(crate) enum Entries<'c> {
    Ready(&'c IndexView),
    /// From all records, since the table has no index that holds them now.
    Scanned(&'c IndexDef, IndexKeys),
}

impl Entries<'_> {
    pub(crate) fn keys(&self) -> Option<&IndexKeys> {
        match self {
            Self::Ready(index) => index.keys(),
            Self::Scanned(_, keys) => Some(keys),
        }
    }

    /// Calls `read` with an index and a part of the span that the index has, in order, until `read` has enough.
    /// `expected` is the number of entries that will probably be enough.
    pub(super) fn read(
        self,
        copy: &TableView,
        span: &Span,
        expected: usize,
        mut read: impl FnMut(&IndexView, &Span) -> Next,
    ) -> Result<(), ReadError> {
        match self {
            _ if excludes_all(span.bounds.as_bytes()) => Ok(()),
            Self::Ready(index) => read(index, span).map(drop),
            Self::Scanned(def, keys) => read_scanned(copy, def, &keys, span, expected, &mut read),
        }
    }
}

/// Each part costs a scan of the table. That is slow, but the whole index may not fit into memory.
fn read_scanned(
    copy: &TableView,
    def: &IndexDef,
    keys: &IndexKeys,
    span: &Span,
    expected: usize,
    read: &mut dyn FnMut(&IndexView, &Span) -> Next,
) -> Result<(), ReadError> {
    let reverse = span.reverse;
    let mut left = span.bounds.clone();
    // A page looks at one more entry, to learn if it is the last page.
    let mut wanted = expected.saturating_add(1).clamp(SCANNED_ENTRIES_MIN, SCANNED_ENTRIES_MAX);
    loop {
        let (index, last) = IndexView::scanned_part(copy, def, keys.clone(), &left, reverse, wanted)?;
        let Some(last) = last else { return read(&index, &Span { bounds: left, reverse }).map(drop) };
        if read(&index, &Span { bounds: left.clone().up_to(&last, reverse), reverse })?.is_break() {
            return Ok(());
        }

        left = left.after(&last, reverse);
        wanted = SCANNED_ENTRIES_MAX;
    }
}

/// The program's own definition of an index, unless the table's index of this name is certain to mean the same.
pub(crate) fn differing<'d>(copy: &TableView, own: &'d Declaration, name: &str) -> Option<&'d IndexDef> {
    let declared = own.def.index(name)?;
    let is_same = copy.def().index(name).is_none_or(|index| index.on == declared.on);
    (!is_same || !copy.layout().encodes_as(&own.layout)).then_some(declared)
}

/// The table's index over the same values as a declared one; a ready one if there are several.
pub(crate) fn in_table<'c>(
    copy: &'c TableView,
    own: &Declaration,
    declared: &IndexDef,
) -> Option<&'c IndexView> {
    let on = declared.on.renamed(&own.layout, copy.layout())?;
    copy.indexes().iter().filter(|index| index.def().on == on).min_by_key(|index| !index.is_ready())
}

/// The entries of the index that a program calls by this name. `value` is the only one that it looks for.
pub(crate) fn entries<'c>(
    copy: &'c TableView,
    own: &'c Declaration,
    name: &str,
    value: Option<&Value>,
) -> Result<Entries<'c>, ReadError> {
    let mut name = name;
    if let Some(declared) = differing(copy, own, name) {
        let keys = IndexKeys::of_program(own, declared, copy.layout())
            .map_err(|error| ReadError::Query(error.to_string()))?;
        match in_table(copy, own, declared).filter(|index| reads_alike(&keys, index, value)) {
            Some(index) => name = &index.def().name,
            None => return Ok(Entries::Scanned(declared, keys)),
        }
    }
    copy.index(name).map(Entries::Ready).or_else(|error| {
        // A deployment or a restore must not take an index away from a running program.
        let is_declared =
            |index: &IndexView| own.def.indexes.iter().any(|declared| index.def().stands_for(declared));
        let index = copy.indexes().iter().find(|index| index.def().name == name);
        let index = index.filter(|index| index.is_rebuilt() || (!index.is_active() && is_declared(index)));
        index.and_then(|index| Some(Entries::Scanned(index.def(), index.keys()?.clone()))).ok_or(error.into())
    })
}

/// Whether the table's index has the records where the program looks for them, although its enums may differ.
fn reads_alike(own: &IndexKeys, index: &IndexView, value: Option<&Value>) -> bool {
    let stored: &[LogicalType] = index.keys().map_or(&[], IndexKeys::parts);
    let mut parts = own.parts().iter().zip(stored);
    let values = match (value, &index.def().on) {
        (None, _) => {
            return !parts.any(|(ours, theirs)| ours.sorts_unlike(theirs) || ours.sees_part_of(theirs));
        }
        (Some(Value::List(values)), IndexOn::Fields(_)) => values.as_slice(),
        (Some(value), _) => std::slice::from_ref(value),
    };
    !parts.zip(values).any(|((ours, theirs), value)| ours.stands_for_several(value, theirs))
}

#[cfg(test)]
mod tests {
    use std::ops::{Bound, ControlFlow};
    use std::sync::Arc;

    use tabularaft_schema::{FieldType, TableDef, TableId};
    use tabularaft_store::{Batch, Effect, IndexBounds, Position, Store, StoreOptions};

    use super::*;

    const TABLE: TableId = TableId(1);

    fn scores() -> Arc<TableView> {
        let def = TableDef::builder("scores").unwrap().field("id", FieldType::U64);
        let def = def.field("score", FieldType::U64).key("id").index("score").build().unwrap();
        let puts = (1..=900_u64).map(|id| Effect::Put {
            table: TABLE,
            key: id.to_be_bytes().to_vec().into(),
            value: postcard::to_stdvec(&(id, id % 50)).unwrap().into(),
            version: id,
            owner: None,
        });

        let store = Store::open(StoreOptions::new("n1@localhost".parse().unwrap())).unwrap();
        for (index, effects) in (1..).zip([vec![Effect::Schema(def.into())], puts.collect()]) {
            let entry = Batch { term: 1, effects, ..Batch::default() }.encode(true);
            let mut writer = store.writer();
            writer.apply(Position::new(1, index), &entry).unwrap();
            writer.publish();
        }
        Arc::clone(store.view().table(TABLE).unwrap())
    }

    fn entries_in(index: &IndexView, span: &Span) -> Vec<Vec<u8>> {
        index.try_entries(&span.bounds, span.reverse).map(|entry| entry.unwrap().to_bytes()).collect()
    }

    #[test]
    fn a_read_without_an_index_makes_only_the_entries_that_it_expects_and_continues_if_it_needs_more() {
        let copy = scores();
        let index = copy.index("score").unwrap();
        let bounds = IndexBounds::values(Bound::Included(&3_u64.to_be_bytes()), Bound::Unbounded);
        for reverse in [false, true] {
            let span = Span { bounds: bounds.clone(), reverse };
            let parts = |next: ControlFlow<()>| {
                let mut parts = Vec::new();
                let scanned = Entries::Scanned(index.def(), index.keys().unwrap().clone());
                let read = scanned.read(&copy, &span, 1, |index, part| {
                    parts.push((index.len(), entries_in(index, part)));
                    Ok(next)
                });
                read.map(|()| parts).unwrap()
            };

            let first = parts(ControlFlow::Break(()));
            assert!(matches!(first[..], [(held, _)] if held < 2 * SCANNED_ENTRIES_MIN));
            let all = parts(ControlFlow::Continue(())).into_iter().flat_map(|(_, entries)| entries);
            assert_eq!(all.collect::<Vec<_>>(), entries_in(index, &span));
        }
    }
}
