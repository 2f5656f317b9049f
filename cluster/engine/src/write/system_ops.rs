//! The leader's decisions about names, sessions and locks.

use std::collections::{BTreeSet, HashMap};

use tabularaft_schema::__private::LeanCollect;
use tabularaft_schema::{KeyFor, Record, Schema, SchemaChange};
use tabularaft_store::TableView;

use super::pending_effects::PendingEffects;
use super::rejection::{Rejection, not_applicable};
use crate::base::simulation;
use crate::base::simulation::Mutation;
use crate::system::lock_queue;
use crate::system::lock_token::FencingToken;
use crate::system::op::{LockChange, SessionChange, SystemOp, encoded};
use crate::system::read::{name_key, running_member};
use crate::system::records::{LockRecord, ServiceRecord, SessionRecord, singleton_lock};

/// Returns whether the operation has an effect.
pub(super) fn decide(pending: &mut PendingEffects, op: &SystemOp) -> Result<bool, Rejection> {
    match op {
        SystemOp::Put { table: name, value } => {
            let copy = existing(pending, name)?;
            let key = copy.def().key_of_record(value).map_err(|error| not_applicable(copy.def(), error))?;
            if name == ServiceRecord::TABLE {
                free_name(pending, copy, &decode(copy, value)?)?;
            }
            pending.put(copy, key.into_bytes().into(), value.clone()).map(|_| true)
        }
        SystemOp::Delete { table: name, key } => match table(pending, name)? {
            Some(copy) if pending.version(copy, key)?.is_some() => {
                pending.delete(copy, key.clone()).map(|()| true)
            }
            _ => Ok(false),
        },
        SystemOp::Session { id, version, change } => {
            let found = get::<SessionRecord>(pending, id)?;
            let found =
                found.filter(|(session, now)| !session.expired && version.is_none_or(|seen| seen == *now));
            let Some((session, _)) = found else { return Ok(false) };
            let (suspended, expired) = (*change != SessionChange::Resume, *change == SessionChange::Expire);
            put(pending, &SessionRecord { suspended, expired, ..session }).map(|()| true)
        }
        SystemOp::Lock { name, change, at_unix_ms } => change_lock(pending, name, *change, *at_unix_ms),
    }
}

/// Rejects a token unless it is that of the lock's holder, whose session has not expired.
pub(super) fn check_token(pending: &PendingEffects, token: &FencingToken) -> Result<(), Rejection> {
    match valid_token(pending, token.lock())?.as_ref() == Some(token)
        || simulation::has(Mutation::TokenUnchecked)
    {
        true => Ok(()),
        false => Err(Rejection::StaleToken { lock: token.lock().to_owned(), token: token.number() }),
    }
}

fn valid_token(pending: &PendingEffects, name: &str) -> Result<Option<FencingToken>, Rejection> {
    let Some((lock, _)) = get::<LockRecord>(pending, name)? else { return Ok(None) };
    let session = get::<SessionRecord>(pending, lock.holder.session)?;
    Ok(session.filter(|(session, _)| !session.expired).map(|_| FencingToken::of(&lock)))
}

/// Rejects a registration that conflicts with that of another node. One whose holder has ended is deleted instead.
fn free_name(pending: &mut PendingEffects, copy: &TableView, new: &ServiceRecord) -> Result<(), Rejection> {
    if let Some(token) = new.token {
        let lock = singleton_lock(&new.name);
        if valid_token(pending, &lock)?.is_none_or(|valid| valid.number() != token) {
            return Err(Rejection::StaleToken { lock, token });
        }
    }
    let prefix = name_key(&new.name).into_bytes().into();
    for (key, version) in pending.keys_with_prefix(copy, &prefix).collect::<Result<Vec<_>, _>>()? {
        let Some(row) = pending.row(copy, &key)? else { continue };
        let old: ServiceRecord = decode(copy, &row.value)?;
        if old.node == new.node || !(old.unique || new.unique) || simulation::has(Mutation::NamesUnchecked) {
            continue;
        }
        // A record that is not applied yet has just been written, so its owner runs.
        let applied = copy
            .get(&key)
            .map_err(|error| not_applicable(copy.def(), error))?
            .filter(|row| row.version() == version);
        let has_ended = applied
            .and_then(|row| row.owner())
            .is_some_and(|owner| running_member(pending.state.view, owner).is_none());
        let is_former_instance = old.token.is_some() && new.token.is_some();
        if !has_ended && !is_former_instance {
            return Err(Rejection::NameTaken {
                name: old.name,
                holder: old.node,
                since_unix_ms: old.since_unix_ms,
            });
        }
        pending.delete(copy, key)?;
    }
    Ok(())
}

fn change_lock(
    pending: &mut PendingEffects,
    name: &str,
    change: LockChange,
    at_unix_ms: u64,
) -> Result<bool, Rejection> {
    let before = get::<LockRecord>(pending, name)?.map(|(lock, _)| lock);
    let asking = if let LockChange::Acquire { ticket, .. } = &change { Some(ticket) } else { None };
    let tickets = before.iter().flat_map(|lock| lock.waiters.iter().chain([&lock.holder])).chain(asking);
    let mut sessions = HashMap::new();
    for id in tickets.map(|ticket| ticket.session).lean_collect::<BTreeSet<_>>() {
        sessions.extend(get::<SessionRecord>(pending, id)?.map(|(session, _)| (id, session)));
    }
    let grant = lock_queue::NextGrant { name, token: pending.next_version, at_unix_ms };
    match lock_queue::apply(before.clone(), change, &sessions, grant)? {
        after if after == before => return Ok(false),
        Some(after) => put(pending, &after)?,
        None => pending.delete(existing(pending, LockRecord::TABLE)?, name_key(name).into_bytes().into())?,
    }
    Ok(true)
}

fn table<'a>(pending: &PendingEffects<'a>, name: &str) -> Result<Option<&'a TableView>, Rejection> {
    let table = pending.state.view.schema().table(name).filter(|table| table.def.is_system());
    table.map(|table| pending.table(table.id)).transpose()
}

fn existing<'a>(pending: &PendingEffects<'a>, name: &str) -> Result<&'a TableView, Rejection> {
    table(pending, name)?.ok_or(Rejection::NoSuchTable(0))
}

/// The record with its version.
fn get<R: Record>(pending: &PendingEffects, key: impl KeyFor<R::Key>) -> Result<Option<(R, u64)>, Rejection> {
    let Some(copy) = table(pending, R::TABLE)? else { return Ok(None) };
    let row = pending.row(copy, &key.to_key().into_bytes().into())?;
    row.map(|row| Ok((decode(copy, &row.value)?, row.version))).transpose()
}

fn put<R: Record>(pending: &mut PendingEffects, record: &R) -> Result<(), Rejection> {
    pending.put(existing(pending, R::TABLE)?, record.key().into_bytes().into(), encoded(record)).map(drop)
}

fn decode<R: Record>(copy: &TableView, value: &[u8]) -> Result<R, Rejection> {
    R::decode(value).map_err(|error| not_applicable(copy.def(), error))
}

/// Services and locks depend on each node having their tables as they were created.
pub(super) fn check_system_tables(
    before: &Schema,
    change: &SchemaChange,
    after: &Schema,
) -> Result<(), Rejection> {
    let mut system = before.touched_by(change).into_iter().filter(|table| table.def.is_system());
    match system.find(|table| after.table_by_id(table.id) != Some(table)) {
        Some(table) => Err(Rejection::SystemTable { table: table.def.name.to_string() }),
        None => Ok(()),
    }
}
