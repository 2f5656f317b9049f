//! Record versions: how the leader handles writes of programs whose records differ from the table's.

use std::sync::Arc;

use bytes::Bytes;
use tabularaft_schema::__private::Fit;
use tabularaft_schema::__private::shard_tables::PART_SUFFIX;
use tabularaft_schema::{Layout, TableId, TableKind, TableName};
use tabularaft_store::{OpResult, Row, TableView, bag_storage_key};

use super::bag_moves::{RecordMove, chain_bytes_max, move_record};
use super::overlay::PendingRow;
use super::pending_effects::PendingEffects;
use super::rejection::{Rejection, name, not_applicable};
use super::request::Rewritten;
use super::update::{Changed, Update};

/// Checks that the table can hold the records of a program with this layout.
pub(super) fn check_layout(copy: &TableView, layout: &Layout) -> Result<(), Rejection> {
    let (written, present) = (layout.version(), copy.layout().version());
    match copy.layout().fit(layout) {
        Ok(Fit::Exact | Fit::Converted) => Ok(()),
        Ok(Fit::Unexpanded) => Err(Rejection::NotExpanded { table: name(copy) }),
        Err(why) => Err(Rejection::RecordVersion { table: name(copy), written, present, why }),
    }
}

/// Until the contraction, refuses a new value that a former version cannot read, so that a rollback finds every record readable.
#[inline(always)]
pub(super) fn check_former_readers(
    pending: &PendingEffects,
    copy: &TableView,
    key: &Bytes,
    record: &[u8],
) -> Result<(), Rejection> {
    if copy.layout().has_narrow_readers() { refuse_unreadable(pending, copy, key, record) } else { Ok(()) }
}

#[cold]
fn refuse_unreadable(
    pending: &PendingEffects,
    copy: &TableView,
    key: &Bytes,
    record: &[u8],
) -> Result<(), Rejection> {
    if pending.is_copy() || pending.rules.is_local || copy.def().name.is_being_restored() {
        return Ok(());
    }
    let layout = copy.layout();
    let mut unreadable = layout.unreadable_fields(record);
    if unreadable.is_empty() {
        return Ok(());
    }

    // A field that is unreadable under this key already gets no worse.
    let stored_keys = match copy.def().kind {
        TableKind::Bag => {
            copy.prefix(key).flatten().map(|stored| Bytes::copy_from_slice(stored.key())).collect()
        }
        _ => vec![key.clone()],
    };
    for storage_key in stored_keys {
        if let Some(stored) = pending.state.row(copy, &storage_key)? {
            let before = layout.unreadable_fields(&stored.value);
            unreadable.retain(|field| !before.contains(field));
        }
    }

    let Some((version, field)) = unreadable.first() else { return Ok(()) };
    let name = &copy.def().name;
    let way_out = match name.ends_with(PART_SUFFIX) {
        true => "call `Shards::contract`".to_owned(),
        false => format!("call `contract` in the program, or run `store-admin table contract {name}`"),
    };
    let why = format!(
        "programs of record version {version} could not read this value of the field `{field}`, and may still use the table; once \
         they are gone for good, {way_out}"
    );
    Err(not_applicable(copy.def(), why))
}

/// The layout of the request's records, if they have to be converted.
fn other_layout<'a>(pending: &PendingEffects<'a>, copy: &TableView) -> Option<&'a Arc<Layout>> {
    pending.written_layout(copy.id()).filter(|layout| !layout.encodes_as(copy.layout()))
}

/// The record version of a request that has been on its way while the table was transformed; `None` if it is the table's.
///
/// After an expansion such a request is rejected, since its record would overwrite fields that it does not know. Its
/// sender repeats it with its layout.
fn former_version(pending: &PendingEffects, copy: &TableView) -> Result<Option<u32>, Rejection> {
    let (written, present) = (pending.written_version(copy.id()), copy.def().shape.version);
    match written {
        _ if written == present || pending.written_layout(copy.id()).is_some() => Ok(None),
        _ if written < copy.layout().oldest_version() => Ok(Some(written)),
        _ => Err(outdated(copy, written, "the table has changed while the write was in flight")),
    }
}

fn outdated(copy: &TableView, written: u32, why: impl ToString) -> Rejection {
    Rejection::RecordVersion {
        table: name(copy),
        written,
        present: copy.def().shape.version,
        why: why.to_string(),
    }
}

/// A record that the request brings, in the table's shape. Fields that its program does not have keep the values of the
/// record that it replaces under `key`.
pub(super) fn in_present_shape(
    pending: &PendingEffects,
    copy: &TableView,
    key: Option<&Bytes>,
    record: &Bytes,
) -> Result<Bytes, Rejection> {
    if let Some(layout) = other_layout(pending, copy) {
        let key = key.filter(|_| copy.def().kind != TableKind::Bag);
        let replaced = key.map(|key| pending.row(copy, key)).transpose()?.flatten();
        let converted = copy.layout().written(record, layout, replaced.as_ref().map(|row| &row.value[..]));
        return converted.map(Bytes::from).map_err(|error| not_applicable(copy.def(), error));
    }
    match (former_version(pending, copy)?, copy.upgrade()) {
        (None, _) => Ok(record.clone()),
        (Some(written), Some(upgrade)) => {
            upgrade.record(written, record).map(Bytes::from).map_err(|error| outdated(copy, written, error))
        }
        (Some(written), None) => {
            Err(outdated(copy, written, format!("records of version {written} are no longer known")))
        }
    }
}

/// Whether the stored record is the one that the request brings, in all the fields that its program has.
pub(super) fn is_record(
    pending: &PendingEffects,
    copy: &TableView,
    stored: Option<&PendingRow>,
    record: &Bytes,
) -> Result<bool, Rejection> {
    let Some(layout) = other_layout(pending, copy) else {
        let record = in_present_shape(pending, copy, None, record)?;
        return Ok(stored.is_some_and(|row| row.value == record));
    };
    Ok(stored
        .is_some_and(|row| layout.convert(&row.value, copy.layout()).is_ok_and(|read| read == record[..])))
}

/// The record after a change that the request brings.
pub(super) fn updated(
    pending: &PendingEffects,
    copy: &TableView,
    change: &Update,
    before: Option<&Bytes>,
) -> Result<Changed, Rejection> {
    let (def, table) = (copy.def(), copy.layout());
    match pending.written_layout(copy.id()) {
        // A function converts the record for its own type.
        _ if matches!(change, Update::Call { .. }) => change.apply(def, table, before),
        Some(layout) => change.apply_as(def, table, layout, before),
        None => in_present_terms(pending, copy, change)?.apply(def, table, before),
    }
}

/// The number, in the table's shape, of a field that the request names by its number in its own.
fn present_field(pending: &PendingEffects, copy: &TableView, field: u32) -> Result<u32, Rejection> {
    let Some(written) = former_version(pending, copy)? else { return Ok(field) };
    let table = pending.state.view.schema().table_by_id(copy.id());
    let former = table.and_then(|table| table.shape(written));
    let named = former.and_then(|former| former.fields.get(field as usize));
    let position = named.and_then(|field| copy.layout().field(&field.name));
    position
        .map(|(position, _)| position as u32)
        .ok_or_else(|| outdated(copy, written, "the field is no longer there"))
}

/// A change that the request brings, in terms of the table's shape.
fn in_present_terms(
    pending: &PendingEffects,
    copy: &TableView,
    change: &Update,
) -> Result<Update, Rejection> {
    let mut change = change.clone();
    if let Update::Combine { field, otherwise, .. } | Update::Append { field, otherwise, .. } = &mut change {
        *field = present_field(pending, copy, *field)?;
        if let Some(record) = otherwise {
            *record = in_present_shape(pending, copy, None, record)?;
        }
    }
    Ok(change)
}

/// The storage keys and versions of the records of a bag that are the one which the request brings. There are several
/// if they differ only in fields that its program does not have.
pub(super) fn bag_records(
    pending: &mut PendingEffects,
    copy: &TableView,
    key: &Bytes,
    record: &Bytes,
) -> Result<Vec<(Bytes, u64)>, Rejection> {
    let candidates = match other_layout(pending, copy) {
        Some(layout) => pending.bag_candidates(copy, key, layout, record)?,
        None => {
            let record = in_present_shape(pending, copy, None, record)?;
            if copy.upgrade().is_none() {
                let storage_key = bag_storage_key(key, &record);
                return Ok(pending
                    .version(copy, &storage_key)?
                    .map(|version| (storage_key, version))
                    .into_iter()
                    .collect());
            }
            pending.bag_candidates(copy, key, copy.layout(), &record)?
        }
    };
    let mut found = Vec::new();
    for storage_key in candidates {
        let row = pending.row(copy, &storage_key)?;
        if is_record(pending, copy, row.as_ref(), record)? {
            found.extend(row.map(|row| (storage_key, row.version)));
        }
    }
    Ok(found)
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
        // Another chain of moves might not fit into the entry. The next pass finds the records that are left.
        if pending.effect_bytes() > chain_bytes_max(pending) / 2 {
            break;
        }
        if pending.is_changed_since_view(table, &record.key) {
            continue;
        }
        let row = copy.get(&record.key).map_err(|error| not_applicable(copy.def(), error))?;
        let is_it = |row: &Row| row.version() == record.version && row.record_version() != record_version;
        let Some(row) = row.filter(is_it) else { continue };
        move_record(pending, copy, RecordMove::new(record.clone(), &row))?;
        count += 1;
    }
    Ok(OpResult::Count(count))
}

/// Whether the request names the table's present record version: what it says of former ones is valid only then.
pub(super) fn names_present_version(pending: &PendingEffects, table: &TableName) -> bool {
    let table = pending.state.view.schema().table(table.as_str());
    table.is_some_and(|table| pending.written_version(table.id) == table.def.shape.version)
}
