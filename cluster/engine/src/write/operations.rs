//! The effects and the result of each operation of a request.

use std::collections::BTreeSet;

use bytes::Bytes;
use tabularaft_schema::{SchemaChange, TableId, TableKind, TableName};
use tabularaft_store::{
    Effect, Incarnation, LogIndex, MemberChange, OpResult, TableView, View, bag_storage_key, feature_level,
};

use super::bag_moves::make_room;
use super::pending_effects::PendingEffects;
use super::quota::check_values;
use super::record_version::{
    bag_records, check_former_readers, in_present_shape, is_record, names_present_version, rewrite, updated,
};
use super::rejection::{Rejection, name, not_applicable};
use super::request::Op;
use super::reshape::{declare, reshape};
use super::size::{KEY_BYTES_MAX, check_schema};
use super::unique_index::check_index_change;
use super::update::{Changed, Update};

pub(super) fn operate(pending: &mut PendingEffects, op: &Op) -> Result<OpResult, Rejection> {
    match op {
        Op::Put { table, key, value } => put(pending, *table, key, value),
        Op::Edit { table, key, value, former } => edit(pending, *table, key, value, former.as_ref()),
        Op::InsertNew { table, key, value } => {
            require_absent(pending, *table, key)?;
            put(pending, *table, key, value)
        }
        Op::Delete { table, key } => delete(pending, *table, key),
        Op::DeleteObject { table, key, value } => delete_object(pending, *table, key, value),
        Op::Update { table, key, change } => update(pending, *table, key, change),
        Op::Clear { table } => {
            let copy = pending.writable(*table)?;
            pending.clear(copy);
            Ok(OpResult::Count(copy.len()))
        }
        Op::Restart { table } => {
            let copy = pending.state.view.table(*table).ok_or(Rejection::NoSuchTable(table.0))?;
            if copy.is_loading() {
                pending.clear(copy);
            }
            Ok(OpResult::HadEffect(copy.is_loading()))
        }
        Op::Schema(change) => change_schema(pending, change).and_then(|result| within_level(pending, result)),
        Op::Member(change) => change_members(pending, change),
        Op::System(op) => super::system_ops::decide(pending, op).map(OpResult::HadEffect),
        Op::Nothing => Ok(OpResult::Done),
        Op::Barrier { token } => {
            pending.push(Effect::Barrier { token: *token });
            Ok(OpResult::Done)
        }
        Op::Clock { at_ms, upto, after_ms } => {
            let follows = pending.state.view.logged_ms() == *after_ms;
            if follows {
                pending.push(Effect::Clock { at_ms: *at_ms, upto: *upto });
            }
            Ok(OpResult::HadEffect(follows))
        }
        Op::Transform { table, shape, checked } => {
            let change = SchemaChange::Transform { table: table.clone(), shape: shape.clone() };
            reshape(pending, table, Effect::Schema(change), Some(*checked))
        }
        Op::Declare { def, layout } => {
            declare(pending, def, layout).and_then(|result| within_level(pending, result))
        }
        Op::Reshape { change, checked } => {
            let result = reshape(pending, change.table(), Effect::Layout(change.clone()), Some(*checked))?;
            within_level(pending, result)
        }
        Op::Rewrite { table, record_version, records } => rewrite(pending, *table, *record_version, records),
        Op::DeleteIfUnchanged { table, records } => delete_if_unchanged(pending, *table, records),
    }
}

fn put(
    pending: &mut PendingEffects,
    table: TableId,
    key: &Bytes,
    value: &Bytes,
) -> Result<OpResult, Rejection> {
    let copy = pending.writable(table)?;
    let stored = in_present_shape(pending, copy, Some(key), value)?;
    check_size(pending, copy, key, &stored)?;
    check_former_readers(pending, copy, key, &stored)?;
    if copy.def().kind != TableKind::Bag {
        return pending.put(copy, key.clone(), stored).map(OpResult::Version);
    }

    let equal = bag_records(pending, copy, key, value)?;
    let version = match equal.first() {
        Some(_) if is_renewed_by_writes(copy) => renew_in_bag(pending, copy, key, &equal)?,
        Some((_, version)) => *version,
        None => {
            let storage_key = bag_storage_key(key, &stored);
            make_room(pending, copy, &storage_key)?;
            pending.put(copy, storage_key, stored)?
        }
    };
    Ok(OpResult::Version(version))
}

fn edit(
    pending: &mut PendingEffects,
    table: TableId,
    key: &Bytes,
    value: &Bytes,
    former: Option<&Bytes>,
) -> Result<OpResult, Rejection> {
    let owner = match former {
        Some(former) => pending.former_owners.get(&(table, bag_storage_key(key, former))).copied(),
        None => pending.row(pending.writable(table)?, key)?.and_then(|row| row.owner),
    };
    on_behalf_of(owner, pending, |pending| put(pending, table, key, value))
}

/// Without an owner, the record is new and becomes the sender's.
fn on_behalf_of<T>(
    owner: Option<Incarnation>,
    pending: &mut PendingEffects,
    write: impl FnOnce(&mut PendingEffects) -> T,
) -> T {
    let sender = pending.owner;
    pending.owner = owner.unwrap_or(sender);
    let written = write(pending);
    pending.owner = sender;
    written
}

/// Whether a write matters although the record stays equal: the write restarts the record's time to live, or makes the
/// writer its owner.
fn is_renewed_by_writes(copy: &TableView) -> bool {
    let options = &copy.def().options;
    options.owned || options.ttl_ms.is_some()
}

/// Writes the stored records again, with the fields that the writer does not have. Returns the last version.
fn renew_in_bag(
    pending: &mut PendingEffects,
    copy: &TableView,
    key: &Bytes,
    equal: &[(Bytes, u64)],
) -> Result<u64, Rejection> {
    // All are read first, because a record of a former version leaves its storage key and may push another one away.
    let mut records = BTreeSet::new();
    for (storage_key, _) in equal {
        records.extend(pending.row(copy, storage_key)?.map(|row| row.value));
    }
    for (storage_key, _) in equal {
        make_room(pending, copy, storage_key)?;
    }

    let mut version = 0;
    for record in records {
        version = pending.put(copy, bag_storage_key(key, &record), record)?;
    }
    Ok(version)
}

fn require_absent(pending: &PendingEffects, table: TableId, key: &Bytes) -> Result<(), Rejection> {
    let copy = pending.writable(table)?;
    let version = match copy.def().kind {
        TableKind::Bag => pending.keys_with_prefix(copy, key).next().transpose()?.map(|(_, version)| version),
        _ => pending.version(copy, key)?,
    };
    version.map_or(Ok(()), |version| Err(Rejection::KeyExists { table: name(copy), version }))
}

fn delete(pending: &mut PendingEffects, table: TableId, key: &Bytes) -> Result<OpResult, Rejection> {
    let copy = pending.writable(table)?;
    if copy.def().kind != TableKind::Bag {
        let is_there = pending.version(copy, key)?.is_some();
        if is_there {
            pending.delete(copy, key.clone())?;
        }
        return Ok(OpResult::Count(u64::from(is_there)));
    }
    if !pending.rules.is_local {
        return pending.delete_key(copy, key).map(OpResult::Count);
    }
    // Local content is in no log entry, where the size of its deletion would matter.
    let records: Vec<(Bytes, u64)> = pending.keys_with_prefix(copy, key).collect::<Result<_, _>>()?;
    let count = records.len() as u64;
    records.into_iter().try_for_each(|(record, _)| pending.delete(copy, record))?;
    Ok(OpResult::Count(count))
}

/// Deletes the records that still have the given versions.
fn delete_if_unchanged(
    pending: &mut PendingEffects,
    table: TableId,
    records: &[(Bytes, u64)],
) -> Result<OpResult, Rejection> {
    let copy = pending.table(table)?;
    let mut count = 0;
    for (key, version) in records {
        if pending.version(copy, key)? == Some(*version) {
            pending.delete(copy, key.clone())?;
            count += 1;
        }
    }
    Ok(OpResult::Count(count))
}

fn delete_object(
    pending: &mut PendingEffects,
    table: TableId,
    key: &Bytes,
    value: &Bytes,
) -> Result<OpResult, Rejection> {
    let copy = pending.writable(table)?;
    let found: Vec<Bytes> = match copy.def().kind {
        TableKind::Bag => {
            bag_records(pending, copy, key, value)?.into_iter().map(|(storage_key, _)| storage_key).collect()
        }
        _ => is_record(pending, copy, pending.row(copy, key)?.as_ref(), value)?
            .then(|| key.clone())
            .into_iter()
            .collect(),
    };
    if let Some(storage_key) = found.first().filter(|_| copy.def().options.owned) {
        let owner = pending.row(copy, storage_key)?.and_then(|row| row.owner);
        pending.former_owners.extend(owner.map(|owner| ((table, bag_storage_key(key, value)), owner)));
    }

    let count = found.len() as u64;
    found.into_iter().try_for_each(|storage_key| pending.delete(copy, storage_key))?;
    Ok(OpResult::Count(count))
}

fn update(
    pending: &mut PendingEffects,
    table: TableId,
    key: &Bytes,
    change: &Update,
) -> Result<OpResult, Rejection> {
    let copy = pending.writable(table)?;
    let (before, owner) = pending.row(copy, key)?.map_or((None, None), |row| (Some(row.value), row.owner));
    let Changed { after, is_kept, result } = updated(pending, copy, change, before.as_ref())?;
    match after {
        _ if is_kept => {}
        after if after == before && copy.def().options.ttl_ms.is_none() => {}
        Some(record) => {
            let made = copy.def().key_of_record(&record);
            if made.map_err(|error| not_applicable(copy.def(), error))?.as_bytes() != &key[..] {
                return Err(not_applicable(copy.def(), "the change makes a record with another key"));
            }
            check_size(pending, copy, key, &record)?;
            check_former_readers(pending, copy, key, &record)?;
            on_behalf_of(owner, pending, |pending| pending.put(copy, key.clone(), record))?;
        }
        None => drop(delete(pending, table, key)?),
    }
    Ok(result)
}

fn change_schema(pending: &mut PendingEffects, change: &SchemaChange) -> Result<OpResult, Rejection> {
    let view = pending.state.view;
    let effect = Effect::Schema(change.clone());
    check_index_change(pending, change)?;
    super::copy_rules::check(view, change)?;
    match change {
        SchemaChange::Transform { table, .. } => return reshape(pending, table, effect, Some(0)),
        // The store's own tables are read-only for callers, and have their own rule below.
        SchemaChange::DropTable(table) if table.check_not_reserved().is_ok() && is_read_only(view, table) => {
            return Err(Rejection::ReadOnly { table: table.to_string() });
        }
        SchemaChange::ForgetFormerShapes { table } if !names_present_version(pending, table) => {
            return Ok(OpResult::HadEffect(false));
        }
        _ => {}
    }
    match view.schema().apply(change) {
        Ok(None) => Ok(OpResult::HadEffect(false)),
        Ok(Some(next)) => {
            check_schema(&next)?;
            super::system_ops::check_system_tables(view.schema(), change, &next)?;
            pending.push(effect);
            Ok(OpResult::HadEffect(true))
        }
        Err(error) => Err(Rejection::Schema(error.to_string())),
    }
}

fn is_read_only(view: &View, table: &TableName) -> bool {
    view.schema().table(table.as_str()).is_some_and(|table| table.def.options.read_only)
}

/// Refuses a change of the schema that some member may not understand.
fn within_level(pending: &PendingEffects, result: OpResult) -> Result<OpResult, Rejection> {
    if pending.effects.iter().any(Effect::has_nulls_distinct) {
        let allowed = pending
            .state
            .view
            .system()
            .require_level(feature_level::NULLS_DISTINCT, "the option `nulls_distinct`");
        allowed.map_err(|error| Rejection::Schema(error.to_string()))?;
    }
    Ok(result)
}

fn change_members(pending: &mut PendingEffects, change: &MemberChange) -> Result<OpResult, Rejection> {
    // The index only dates the change, so any will do for the check.
    let system = pending.system.as_ref().unwrap_or(pending.state.view.system());
    let changed = system.apply(change, LogIndex(0)).map_err(|error| Rejection::Member(error.to_string()))?;

    // The applier jumps with this change. It would take a write below the jump for a rewrite, and hide it from subscribers.
    pending.next_version = pending.next_version.max(changed.versions_begin() + 1);
    pending.system = Some(changed);
    pending.push(Effect::Member(change.clone()));
    Ok(OpResult::Done)
}

fn check_size(
    pending: &PendingEffects,
    copy: &TableView,
    key: &Bytes,
    value: &Bytes,
) -> Result<(), Rejection> {
    if key.len() > KEY_BYTES_MAX {
        let (bytes, limit) = (key.len() as u64, KEY_BYTES_MAX as u64);
        return Err(Rejection::KeyTooLarge { table: name(copy), bytes, limit });
    }
    let limit = copy.def().options.record_bytes_max.map_or(pending.rules.record_bytes_max, u64::from);
    let bytes = (key.len() + value.len()) as u64;
    if bytes <= limit {
        return check_values(copy, value);
    }
    Err(Rejection::RecordTooLarge { table: name(copy), bytes, limit })
}
