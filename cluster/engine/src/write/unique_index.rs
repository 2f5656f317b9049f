//! Unique indexes: of two requests that want one value, the first one gets it.
//!
//! Checked after all operations of a request, so that a transaction may exchange two values.

use std::collections::BTreeMap;

use bytes::Bytes;
use tabularaft_schema::{IndexDef, IndexError, IndexKeys, IndexValues, SchemaChange, TableDef, TableName};
use tabularaft_store::os::activity::note_step;
use tabularaft_store::{Effect, IndexBounds, IndexState, IndexView, TableView};

use super::due::expires;
use super::duplicates::taken;
use super::hot::row_lock_table::RecordKey;
use super::index_changes::gather;
use super::overlay::Pending;
use super::pending_effects::PendingEffects;
use super::rejection::{Rejection, name, not_applicable};
use super::unique_claims::UniqueValue;

/// Checks the records as a request leaves them, and returns the values that they claim. After a violation in a table whose
/// records expire, `holders` has all records in the way, since they may be due.
pub(super) fn claimed_values(
    pending: &PendingEffects,
    holders: &mut Vec<RecordKey>,
) -> Result<BTreeMap<UniqueValue, Bytes>, Rejection> {
    let mut claims = BTreeMap::new();
    let mut violation = None;
    let mut values = IndexValues::default();
    for ((table, key), row) in &pending.rows {
        note_step();
        let (Some(row), Some(copy)) = (row, pending.state.view.table(*table)) else { continue };
        for (position, index) in copy.indexes().iter().enumerate().filter(|(_, index)| index.is_enforced()) {
            require_complete(copy, index)?;
            copy.index_values(index, &row.value, &mut values);
            for value in values.iter().filter(|value| !index.is_missing(value)) {
                let claimed = (*table, position, Bytes::copy_from_slice(value));
                let holder = match claims.get(&claimed) {
                    Some(holder) => Some(Bytes::clone(holder)),
                    None => holder_of(&claimed, pending, copy, index, key)?,
                };
                if let Some(holder) = holder {
                    if !expires(copy) {
                        return Err(taken(copy, index, value, &holder));
                    }
                    violation.get_or_insert_with(|| taken(copy, index, value, &holder));
                    holders.push((*table, holder));
                }
                claims.insert(claimed, key.clone());
            }
        }
    }
    violation.map_or(Ok(claims), Err)
}

/// Another record, untouched by this request, that has the value.
fn holder_of(
    claimed: &UniqueValue,
    pending: &PendingEffects,
    copy: &TableView,
    index: &IndexView,
    own: &Bytes,
) -> Result<Option<Bytes>, Rejection> {
    let (value, overlay) = (&claimed.2, pending.state.overlay);
    let mut values = IndexValues::default();
    let mut has_value = |now: &Pending| {
        gather(copy, index, now.row.as_ref(), &mut values);
        values.contains(value)
    };
    let is_other = |key: &Bytes| key != own && pending.changed(copy.id(), key).is_none();
    for entry in index.try_entries(&IndexBounds::value(value), false) {
        let entry = entry.map_err(|error| not_applicable(copy.def(), error))?;
        let key = Bytes::copy_from_slice(entry.storage_key());
        if is_other(&key) && overlay.get(copy.id(), &key).is_none_or(&mut has_value) {
            return Ok(Some(key));
        }
    }
    let mut claimants = overlay.claims.of(claimed).filter(|key| is_other(key));
    Ok(claimants.find(|key| overlay.get(copy.id(), key).is_some_and(&mut has_value)).cloned())
}

/// Rejects a change of the schema that asks for an impossible index.
pub(super) fn check_index_change(
    pending: &mut PendingEffects,
    change: &SchemaChange,
) -> Result<(), Rejection> {
    let view = pending.state.view;
    match change {
        SchemaChange::CreateTable(def) => check_functions(def),
        SchemaChange::AddIndex { table, index } => match view.schema().table(table.as_str()) {
            Some(known) => check_function(&known.def, index),
            None => Ok(()),
        },
        SchemaChange::ActivateIndex { table, index } => check_activation(pending, change, table, index),
        _ => Ok(()),
    }
}

/// An index may become active once the leader has all of its entries and, if it is unique, no value twice.
fn check_activation(
    pending: &mut PendingEffects,
    change: &SchemaChange,
    table: &TableName,
    index: &str,
) -> Result<(), Rejection> {
    let view = pending.state.view;
    let Some(copy) = view.table_named(table) else { return Ok(()) };
    let Some(index) = copy.indexes().iter().find(|known| known.def().name == index) else {
        return Ok(());
    };
    if copy.is_loading() {
        return Err(Rejection::TableLoading { table: table.to_string() });
    }
    require_complete(copy, index)?;
    if !index.def().unique || index.is_active() {
        return Ok(());
    }
    pending.require_check(copy, &Effect::Schema(change.clone()), 0)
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
