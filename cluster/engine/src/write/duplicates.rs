//! How rejections name the values and the records of a unique index.

use tabularaft_schema::__private::Declaration;
use tabularaft_schema::{IndexDef, IndexHandle, IndexKeys, Layout, Record, TableDef, TableId, Value};
use tabularaft_store::{Duplicates, IndexView, TableView, View, key_of_storage_key};

use super::rejection::{DuplicateValue, Rejection, name};
use super::size::abridged;

/// Values that are listed when an index cannot become unique.
pub const DUPLICATES_LISTED_MAX: usize = 10;

/// Rejects a change that would leave these values with more than one record, if there are any.
pub fn refuse_duplicates(
    copy: &TableView,
    index: &IndexDef,
    keys: Option<&IndexKeys>,
    found: &Duplicates,
) -> Result<(), Rejection> {
    if found.count == 0 {
        return Ok(());
    }
    let listed = |(value, holders): &(Vec<u8>, Vec<Vec<u8>>)| DuplicateValue {
        value: value_text(keys, value),
        keys: holders.iter().map(|key| key_text(copy, key)).collect(),
    };
    Err(Rejection::Duplicates {
        table: name(copy),
        index: index.name.clone(),
        values: found.count,
        first: found.first.iter().map(listed).collect(),
    })
}

/// The rejection of a write that wants the value of the record under the storage key `holder`.
pub(super) fn taken(copy: &TableView, index: &IndexView, value: &[u8], holder: &[u8]) -> Rejection {
    Rejection::UniqueViolation {
        table: copy.def().name.clone(),
        index: index.def().name.clone(),
        value: value_text(index.keys(), value),
        key: key_text(copy, holder),
        record: checksum(&copy.def().name),
        has_none: index
            .keys()
            .and_then(|keys| keys.decode(value))
            .is_some_and(|parts| parts.iter().any(Value::is_null)),
    }
}

impl Rejection {
    /// Whether another record has the value that the write wanted in this unique index.
    pub fn violates<R: Record, V>(&self, index: IndexHandle<R, V>) -> bool {
        matches!(self, Self::UniqueViolation { record, index: name, .. } if *record == checksum(R::TABLE) && name == index.name())
    }

    /// A unique violation in this table, as a writer of this record type knows the index. Versions of a type may call one index by
    /// different names.
    #[doc(hidden)]
    #[must_use]
    pub fn in_terms_of(mut self, own: &Declaration, def: &TableDef, layout: &Layout) -> Self {
        if let Self::UniqueViolation { table, index, record, .. } = &mut self
            && def.name == *table
        {
            let on = def.index(index).map(|index| index.on.clone());
            let same = own
                .def
                .indexes
                .iter()
                .filter(|declared| on.is_some() && declared.on.renamed(&own.layout, layout) == on);
            if let Some(declared) = same.min_by_key(|declared| !declared.unique) {
                index.clone_from(&declared.name);
            }
            *record = checksum(&own.def.name);
        }
        self
    }

    /// As [`in_terms_of`](Self::in_terms_of), for a table of a view.
    #[doc(hidden)]
    #[must_use]
    pub fn in_view_of(self, own: &Declaration, view: &View, table: TableId) -> Self {
        match view.schema().table_by_id(table) {
            Some(table) => self.in_terms_of(own, &table.def, &view.schema().layout(table)),
            None => self,
        }
    }
}

fn checksum(table: &str) -> u32 {
    crc32c::crc32c(table.as_bytes())
}

/// The value as JSON, for messages.
fn value_text(keys: Option<&IndexKeys>, value: &[u8]) -> String {
    let decoded = keys.and_then(|keys| keys.readable(value));
    let json = decoded.and_then(|value| value.to_json().ok());
    abridged(json.map_or_else(|| value.escape_ascii().to_string(), |json| json.to_string()))
}

/// The key of a storage key as JSON, for messages.
fn key_text(copy: &TableView, storage_key: &[u8]) -> String {
    let key = key_of_storage_key(copy.def(), storage_key);
    let json = copy.layout().key_to_json(copy.def(), key);
    abridged(json.map_or_else(|_| key.escape_ascii().to_string(), |json| json.to_string()))
}
