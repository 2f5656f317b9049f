//! Record versions: how the leader handles writes of earlier ones, and how a table gets a new one.

use bytes::Bytes;
use tabularaft_schema::{RecordShape, SchemaChange, TableId, TableName, Upgrade};
use tabularaft_store::{Effect, OpResult, Row, TableView, bag_storage_key};

use super::pending_effects::PendingEffects;
use super::rejection::{Rejection, name, not_applicable};
use super::request::Rewritten;
use super::size::check_schema;
use super::update::Update;
use crate::tables::transform_check::check_records;

/// A record that the request brings, in the table's shape: the request may have been on its way while the table was
/// transformed.
pub(super) fn in_present_shape(
    pending: &PendingEffects,
    copy: &TableView,
    record: &Bytes,
) -> Result<Bytes, Rejection> {
    let (written, present) = (pending.written_version(copy.id()), copy.def().shape.version);
    if written == present {
        return Ok(record.clone());
    }
    let refused = |why: String| Rejection::RecordVersion { table: name(copy), written, present, why };
    match copy.upgrade() {
        Some(upgrade) if written < present => {
            upgrade.record(written, record).map(Bytes::from).map_err(|error| refused(error.to_string()))
        }
        _ => Err(refused(format!("records of version {written} are no longer known"))),
    }
}

/// The number, in the table's shape, of a field that the request names by its number in its own.
fn present_field(pending: &PendingEffects, copy: &TableView, field: u32) -> Result<u32, Rejection> {
    let (written, shape) = (pending.written_version(copy.id()), &copy.def().shape);
    if written == shape.version {
        return Ok(field);
    }
    let table = pending.state.view.schema().table_by_id(copy.id());
    let former = table.and_then(|table| table.shape(written));
    let named = former.and_then(|former| former.fields.get(field as usize));
    let position = named.and_then(|field| shape.position(&field.name));
    position.map(|position| position as u32).ok_or_else(|| Rejection::RecordVersion {
        table: name(copy),
        written,
        present: shape.version,
        why: "the field is no longer there".to_owned(),
    })
}

/// A change that the request brings, in terms of the table's shape.
pub(super) fn in_present_terms(
    pending: &PendingEffects,
    copy: &TableView,
    change: &Update,
) -> Result<Update, Rejection> {
    let mut change = change.clone();
    if let Update::Combine { field, otherwise, .. } | Update::Append { field, otherwise, .. } = &mut change {
        *field = present_field(pending, copy, *field)?;
        if let Some(record) = otherwise {
            *record = in_present_shape(pending, copy, record)?;
        }
    }
    Ok(change)
}

/// The storage key under which a bag holds this record, in whichever form, and its version.
pub(super) fn bag_record(
    pending: &PendingEffects,
    copy: &TableView,
    key: &Bytes,
    record: &Bytes,
) -> Result<Option<(Bytes, u64)>, Rejection> {
    let storage_key = bag_storage_key(key, record);
    if let Some(version) = pending.version(copy, &storage_key)? {
        return Ok(Some((storage_key, version)));
    }
    let Some(upgrade) = copy.upgrade() else { return Ok(None) };
    for stored in copy.prefix(key) {
        let stored = stored.map_err(|error| not_applicable(copy, error))?;
        if stored.record_version() == copy.def().shape.version {
            continue;
        }
        let form = upgrade.record(stored.record_version(), stored.value());
        if form.map_err(|error| not_applicable(copy, error))? == record[..] {
            let storage_key = Bytes::copy_from_slice(stored.key());
            return Ok(pending.version(copy, &storage_key)?.map(|version| (storage_key, version)));
        }
    }
    Ok(None)
}

/// Records that were written or deleted meanwhile are left alone.
pub(super) fn rewrite(
    pending: &mut PendingEffects,
    table: TableId,
    record_version: u32,
    records: &[Rewritten],
) -> Result<OpResult, Rejection> {
    let copy = pending.table(table)?;
    if copy.def().shape.version != record_version {
        return Ok(OpResult::Count(0));
    }
    let mut count = 0;
    for record in records {
        if pending.is_changed_since_view(table, &record.key) {
            continue;
        }
        let row = copy.get(&record.key).map_err(|error| not_applicable(copy, error))?;
        let is_it = |row: &Row| row.version() == record.version && row.record_version() != record_version;
        let Some(row) = row.filter(is_it) else { continue };
        let is_there = record.to != record.key && pending.version(copy, &record.to)?.is_some();
        pending.rewrite(copy, record, row.value().len(), row.owner(), is_there);
        count += 1;
    }
    Ok(OpResult::Count(count))
}

/// All records with versions up to `checked` are known to fit the shape; later ones are checked here, while
/// nothing is in flight.
pub(super) fn transform(
    pending: &mut PendingEffects,
    table: &TableName,
    shape: &RecordShape,
    checked: u64,
) -> Result<OpResult, Rejection> {
    let change = SchemaChange::Transform { table: table.clone(), shape: shape.clone() };
    let refused = |error: &dyn std::fmt::Display| Rejection::Schema(error.to_string());
    let next = match pending.state.view.schema().apply(&change) {
        Ok(Some(next)) => next,
        Ok(None) => return Ok(OpResult::HadEffect(false)),
        Err(error) => return Err(refused(&error)),
    };
    check_schema(&next)?;
    super::system_ops::check_system_tables(pending.state.view.schema(), &change, &next)?;
    let next = next.table(table.as_str()).ok_or_else(|| refused(&"the table is not there"))?;
    let upgrade = Upgrade::of(next);
    upgrade.check().map_err(|error| refused(&error))?;
    check_records(pending.table(next.id)?, &next.def, &upgrade, checked, &|_| {})?;
    pending.push(Effect::Schema(change));
    Ok(OpResult::HadEffect(true))
}

/// Whether the request names the table's present record version: what it says of former ones is valid only then.
pub(super) fn names_present_version(pending: &PendingEffects, table: &TableName) -> bool {
    let table = pending.state.view.schema().table(table.as_str());
    table.is_some_and(|table| pending.written_version(table.id) == table.def.shape.version)
}
