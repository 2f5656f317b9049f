//! Which index of a table a program means. While versions of a record type differ, so may what they call by one name.

use tabularaft_schema::__private::{Declaration, LogicalType};
use tabularaft_schema::{IndexDef, IndexKeys, IndexOn, Value};
use tabularaft_store::maps::excludes_all;
use tabularaft_store::{IndexBounds, IndexView, TableView};

use crate::engine::error::ReadError;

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

    /// Calls `read` with an index that has the entries within the bounds, unless the bounds can hold no entry.
    pub(super) fn read(
        self,
        copy: &TableView,
        bounds: &IndexBounds,
        read: impl FnOnce(&IndexView) -> Result<(), ReadError>,
    ) -> Result<(), ReadError> {
        match self {
            _ if excludes_all(bounds.as_bytes()) => Ok(()),
            Self::Ready(index) => read(index),
            Self::Scanned(def, keys) => read(&IndexView::scanned(copy, def, keys, bounds)?),
        }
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
