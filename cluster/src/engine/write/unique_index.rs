//! Unique indexes: of two requests that want one value, the first one gets it.
//!
//! Checked after all operations of a request, so that a transaction may exchange two values.

use std::collections::BTreeMap;

use bytes::Bytes;
use tabularaft_schema::{IndexDef, IndexError, IndexKeys, IndexValues, SchemaChange, TableDef, TableName};
use tabularaft_store::os::activity::note_step;
use tabularaft_store::{Duplicates, IndexBounds, IndexState, IndexView, TableView, View, key_of_storage_key};

use super::index_changes::gather;
use super::overlay::Pending;
use super::pending_effects::PendingEffects;
use super::rejection::{DuplicateValue, Rejection, name, not_applicable};
use super::size::abridged;
use super::unique_claims::UniqueValue;

/// Values that are listed when an index cannot become unique.
pub(crate) const DUPLICATES_LISTED_MAX: usize = 10;

/// Checks the records as a request leaves them, and returns the values that they claim.
pub(super) fn claimed_values(pending: &PendingEffects) -> Result<BTreeMap<UniqueValue, Bytes>, Rejection> {
    let mut claims = BTreeMap::new();
    let mut values = IndexValues::default();
    for ((table, key), row) in &pending.rows {
        note_step();
        let (Some(row), Some(copy)) = (row, pending.state.view.table(*table)) else { continue };
        for (position, index) in copy.indexes().iter().enumerate().filter(|(_, index)| index.is_enforced()) {
            require_complete(copy, index)?;
            copy.index_values(index, &row.value, &mut values);
            for value in values.iter().filter(|value| !index.is_missing(value)) {
                let claimed = (*table, position, Bytes::copy_from_slice(value));
                let holder = claims.get(&claimed).cloned();
                if let Some(holder) = holder.or_else(|| holder_of(&claimed, pending, copy, index, key)) {
                    return Err(taken(copy, index, value, &holder));
                }
                claims.insert(claimed, key.clone());
            }
        }
    }
    Ok(claims)
}

/// Another record, untouched by this request, that has the value.
fn holder_of(
    claimed: &UniqueValue,
    pending: &PendingEffects,
    copy: &TableView,
    index: &IndexView,
    own: &Bytes,
) -> Option<Bytes> {
    let (value, overlay) = (&claimed.2, pending.state.overlay);
    let mut values = IndexValues::default();
    let mut has_value = |now: &Pending| {
        gather(copy, index, now.row.as_ref(), &mut values);
        values.contains(value)
    };
    let is_other = |key: &Bytes| key != own && pending.changed(copy.id(), key).is_none();
    for entry in index.entries(&IndexBounds::value(value), false) {
        let key = Bytes::copy_from_slice(entry.storage_key());
        if is_other(&key) && overlay.get(copy.id(), &key).is_none_or(&mut has_value) {
            return Some(key);
        }
    }
    let mut claimants = overlay.claims.of(claimed).filter(|key| is_other(key));
    claimants.find(|key| overlay.get(copy.id(), key).is_some_and(&mut has_value)).cloned()
}

/// Rejects a change of the schema that asks for an impossible index.
pub(super) fn check_index_change(view: &View, change: &SchemaChange) -> Result<(), Rejection> {
    match change {
        SchemaChange::CreateTable(def) => check_functions(def),
        SchemaChange::AddIndex { table, index } => match view.schema().table(table.as_str()) {
            Some(known) => check_function(&known.def, index),
            None => Ok(()),
        },
        SchemaChange::ActivateIndex { table, index } => check_activation(view, table, index),
        _ => Ok(()),
    }
}

/// An index may become active once the leader has all of its entries and, if it is unique, no value twice. Nothing
/// is in flight meanwhile, so no duplicate can appear between this check and the first write that is checked.
fn check_activation(view: &View, table: &TableName, index: &str) -> Result<(), Rejection> {
    let Some(copy) = view.table_named(table) else { return Ok(()) };
    let Some(index) = copy.indexes().iter().find(|known| known.def().name == index) else {
        return Ok(());
    };
    if copy.is_loading() {
        return Err(Rejection::TableLoading { table: table.to_string() });
    }
    require_complete(copy, index)?;
    if !index.def().unique {
        return Ok(());
    }
    refuse_duplicates(copy, index.def(), index.keys(), &index.duplicates(DUPLICATES_LISTED_MAX))
}

/// Rejects a change that would leave these values with more than one record, if there are any.
pub(crate) fn refuse_duplicates(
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

fn require_complete(copy: &TableView, index: &IndexView) -> Result<(), Rejection> {
    match index.state() {
        IndexState::Ready => Ok(()),
        IndexState::Unavailable { why } => {
            Err(not_applicable(copy.def(), format!("the leader cannot check the index: {why}")))
        }
        _ => Err(Rejection::IndexBuilding { table: name(copy), index: index.def().name.clone() }),
    }
}

/// Fails if this program lacks the function of an index.
pub(super) fn check_functions(def: &TableDef) -> Result<(), Rejection> {
    def.indexes.iter().try_for_each(|index| check_function(def, index))
}

fn check_function(def: &TableDef, index: &IndexDef) -> Result<(), Rejection> {
    match IndexKeys::new(def, index) {
        Err(error @ IndexError::NoSuchFunction { .. }) => Err(Rejection::Schema(error.to_string())),
        // Other errors are reported when the schema change is applied.
        _ => Ok(()),
    }
}

fn taken(copy: &TableView, index: &IndexView, value: &[u8], holder: &[u8]) -> Rejection {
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
