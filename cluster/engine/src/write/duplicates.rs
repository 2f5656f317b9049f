//! How rejections name the values and the records of a unique index.

use tabularaft_schema::{IndexDef, IndexKeys};
use tabularaft_store::{Duplicates, IndexView, TableView, key_of_storage_key};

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
        table: name(copy),
        index: index.def().name.clone(),
        value: value_text(index.keys(), value),
        key: key_text(copy, holder),
    }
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
