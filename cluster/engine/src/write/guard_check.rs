//! Checking the guards of a request against what has been decided so far.

use std::ops::{Bound, RangeBounds};

use bytes::Bytes;
use tabularaft_schema::{IndexValues, TableId};
use tabularaft_store::TableView;
use tabularaft_store::os::activity::note_step;

use super::as_checked;
use super::guard::{Guard, Space};
use super::index_changes::gather;
use super::pending_effects::PendingEffects;
use super::recent_changes::RecentChanges;
use super::record_version::{check_layout, is_record};
use super::rejection::{Rejection, name, not_applicable};
use crate::base::simulation::{self, Mutation};

/// Checks a guard before any operation of its request has an effect.
pub(super) fn check(
    guard: &Guard,
    pending: &PendingEffects,
    recent: &mut RecentChanges,
) -> Result<(), Rejection> {
    if guard.is_read() && simulation::has(Mutation::ReadsUnchecked) {
        return Ok(());
    }
    let version = |copy: &TableView, key: &Bytes| pending.version(copy, key).map(Option::unwrap_or_default);
    match guard {
        Guard::Version { table, key, version: expected } => {
            let copy = pending.table(*table)?;
            match version(copy, key)? {
                found if found == *expected => Ok(()),
                found => Err(Rejection::VersionDiffers { table: name(copy), expected: *expected, found }),
            }
        }
        Guard::Unchanged { table, key, version: read } => {
            let copy = pending.table(*table)?;
            match version(copy, key)? {
                found if found == *read => Ok(()),
                found => Err(conflict(pending, copy, Some(key), true, found)),
            }
        }
        Guard::Present { table, key } => {
            let copy = pending.table(*table)?;
            match version(copy, key)? {
                0 => Err(Rejection::NoSuchRecord { table: name(copy) }),
                _ => Ok(()),
            }
        }
        Guard::Value { table, key, record } => {
            let copy = pending.table(*table)?;
            let found = pending.row(copy, key)?;
            if is_record(pending, copy, found.as_ref(), record)? {
                return Ok(());
            }
            let version = found.map_or(0, |row| row.version);
            Err(Rejection::ValueDiffers { table: name(copy), version })
        }
        // A leader decides only after it has applied an entry of its own term.
        Guard::Term(term) => match pending.state.view.applied().is_some_and(|at| at.term == *term) {
            true => Ok(()),
            false => Err(Rejection::Overtaken),
        },
        // The sequencer has checked it against the floors, which outlast a session.
        Guard::InOrder { .. } | Guard::GivenUp(_) => Ok(()),
        Guard::Writes { table, layout } => check_layout(pending.table(*table)?, layout),
        Guard::Defined { table, digest } => as_checked::check(pending.state.view.schema(), *table, *digest),
        Guard::Token(token) => super::system_ops::check_token(pending, token),
        Guard::Empty { table } => match pending.table(*table)? {
            copy if copy.is_empty() => Ok(()),
            copy => Err(not_applicable(
                copy.def(),
                "the operation needs the table to be empty, but records have been written to it",
            )),
        },
        Guard::Content { table, key, record } => {
            let copy = pending.table(*table)?;
            let found = pending.row(copy, key)?;
            if !is_reshaped(pending, copy) && found.as_ref().map(|row| &row.value) == record.as_ref() {
                return Ok(());
            }
            Err(conflict(pending, copy, Some(key), true, found.map_or(0, |row| row.version)))
        }
        Guard::Range { table, space, low, high, at } => {
            check_range(pending, recent, *table, space, (low, high), *at)
        }
    }
}

fn check_range(
    pending: &PendingEffects,
    recent: &mut RecentChanges,
    table: TableId,
    space: &Space,
    (low, high): (&Bound<Bytes>, &Bound<Bytes>),
    at: u64,
) -> Result<(), Rejection> {
    // Called in any case, since it starts tracking the index.
    let is_known = match space {
        Space::Primary => true,
        Space::Index(index) => recent.followed.reaches_back(table, index, at, pending.next_version),
    };
    let copy = pending.table(table)?;
    if is_gone(copy, space) {
        return Err(conflict(pending, copy, None, false, 0));
    }
    if let (Space::Index(index), false) = (space, is_known) {
        return check_untracked_index(pending, recent, copy, index, (low, high), at);
    }

    let Some(change) = recent.change_after(at, table, space, low, high) else { return Ok(()) };
    let key = change.key.map(|entry| storage_key_at(copy, space, entry));
    Err(conflict(pending, copy, key.as_ref(), false, change.version))
}

/// Checks a range of an index whose changes were not tracked at version `at`, by the records that have changed since.
///
/// Only the entries that have entered the range matter here, because a scan of an index guards each record that it visits.
fn check_untracked_index(
    pending: &PendingEffects,
    recent: &RecentChanges,
    copy: &TableView,
    index: &str,
    (low, high): (&Bound<Bytes>, &Bound<Bytes>),
    at: u64,
) -> Result<(), Rejection> {
    let (Ok(index), Some(changed)) = (copy.index(index), recent.keys_changed_after(at, copy.id())) else {
        return Err(conflict(pending, copy, None, false, 0));
    };

    let range = (low.as_ref(), high.as_ref());
    let mut values = IndexValues::default();
    for key in changed {
        note_step();
        let row = pending.row(copy, key)?;
        gather(copy, index, row.as_ref(), &mut values);

        let mut entries = values.iter().map(|value| Bytes::from([value, key].concat()));
        if entries.any(|entry| RangeBounds::<Bytes>::contains(&range, &entry)) {
            return Err(conflict(pending, copy, Some(key), false, row.map_or(0, |row| row.version)));
        }
    }
    Ok(())
}

/// A deleted record has no version to wait for, so the conflict names the last version decided so far.
fn conflict(
    pending: &PendingEffects,
    copy: &TableView,
    key: Option<&Bytes>,
    by_key: bool,
    version: u64,
) -> Rejection {
    let version = if version == 0 { pending.next_version.saturating_sub(1) } else { version };
    Rejection::Conflict { table: name(copy), key: key.map(|key| key.to_vec()), by_key, version }
}

/// The storage key of a changed entry: in an index it follows the value.
fn storage_key_at(copy: &TableView, space: &Space, entry: Bytes) -> Bytes {
    let Space::Index(name) = space else { return entry };
    let value_type = copy.index(name).ok().and_then(|index| index.value_type());
    let value_bytes =
        value_type.and_then(|value_type| value_type.split_key(&entry)).map(|(value, _)| value.len());
    entry.slice(value_bytes.unwrap_or(0)..)
}

/// Whether the table has another shape than the one by which the transaction has decoded its records.
fn is_reshaped(pending: &PendingEffects, copy: &TableView) -> bool {
    copy.layout().is_declared() && pending.written_version(copy.id()) != copy.def().shape.version
}

/// A contraction may have renamed the index through which a transaction has read.
fn is_gone(copy: &TableView, space: &Space) -> bool {
    matches!(space, Space::Index(index) if copy.def().index(index).is_none())
}
