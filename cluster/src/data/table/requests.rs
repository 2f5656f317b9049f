//! The request of each write of a table. Local and remote tables send the same requests.

use bytes::Bytes;
use tabularaft_engine::error::WriteError;
use tabularaft_engine::write::{Guard, Op, Rejection, Request, not_applicable};
use tabularaft_schema::{Key, KeyFor, Record, RecordError, TableDef, TableId, TableKind};

use super::Versioned;

/// A key of any table, in its stored form.
#[derive(Debug, Clone)]
pub struct Encoded(pub Key);

impl<K> KeyFor<K> for Encoded {
    fn append_key(&self, key: &mut Vec<u8>) {
        key.extend_from_slice(&self.0);
    }
}

/// A request that still lacks the id of its table. A remote table completes a clone of it again after the table
/// was replaced.
pub(crate) trait ForTable: FnOnce(TableId) -> Request + Clone + Sync {}

impl<F: FnOnce(TableId) -> Request + Clone + Sync> ForTable for F {}

pub(crate) fn insert<R: Record>(record: &R) -> Result<impl ForTable, WriteError> {
    let (key, value) = parts(record)?;
    Ok(move |table| Request::one(Op::Put { table, key, value }))
}

pub(crate) fn insert_new<R: Record>(record: &R) -> Result<impl ForTable, WriteError> {
    let (key, value) = parts(record)?;
    Ok(move |table| Request::one(Op::InsertNew { table, key, value }))
}

pub(crate) fn insert_existing<R: Record>(record: &R) -> Result<impl ForTable, WriteError> {
    check_one_per_key(&R::declaration().def)?;
    Ok(put_if(parts(record)?, |table, key| Guard::Present { table, key }))
}

pub(crate) fn compare_and_swap<R: Record>(version: u64, record: &R) -> Result<impl ForTable, WriteError> {
    check_one_per_key(&R::declaration().def)?;
    Ok(put_if(parts(record)?, move |table, key| Guard::Version { table, key, version }))
}

pub(crate) fn replace<R: Record>(expected: &R, record: &R) -> Result<impl ForTable, WriteError> {
    let before = replaced::<R, WriteError>(expected, record)?;
    Ok(put_if(parts(record)?, move |table, key| Guard::Value { table, key, record: before }))
}

/// One step of a bulk insert, from the keys and the bytes of its records.
pub(crate) fn insert_step(step: Vec<(Bytes, Bytes)>) -> impl ForTable {
    move |table| {
        let puts = step.into_iter().map(|(key, value)| Op::Put { table, key, value });
        Request::transaction(Vec::new(), puts.collect(), None)
    }
}

pub(crate) fn delete(key: Key) -> impl ForTable {
    let key = bytes(key);
    move |table| Request::one(Op::Delete { table, key })
}

pub(crate) fn compare_and_delete<R: Record>(version: u64, key: Key) -> Result<impl ForTable, WriteError> {
    check_one_per_key(&R::declaration().def)?;
    let key = bytes(key);
    Ok(move |table| {
        Request::guarded(Guard::Version { table, key: key.clone(), version }, Op::Delete { table, key })
    })
}

pub(crate) fn delete_object<R: Record>(record: &R) -> Result<impl ForTable, WriteError> {
    let (key, value) = parts(record)?;
    Ok(move |table| Request::one(Op::DeleteObject { table, key, value }))
}

pub(crate) fn clear() -> impl ForTable {
    |table| Request::one(Op::Clear { table })
}

/// Puts a record if the guard on its key holds.
fn put_if(
    (key, value): (Bytes, Bytes),
    guard: impl FnOnce(TableId, Bytes) -> Guard + Clone + Sync,
) -> impl ForTable {
    move |table| Request::guarded(guard(table, key.clone()), Op::Put { table, key, value })
}

/// Refuses a bag. The leader cannot do that: it would see each key of a bag as free, and restores rely on that guard.
pub(crate) fn check_one_per_key(def: &TableDef) -> Result<(), Rejection> {
    if def.kind == TableKind::Bag {
        let why = "a key of a bag names no single record; in a transaction, read the records with `get_all`, and change \
                   them with `delete_object` and `insert`";
        return Err(not_applicable(def, why));
    }
    Ok(())
}

/// The condition of a compare-and-swap, for a transaction that has read the record.
pub(crate) fn check_version<R>(
    def: &TableDef,
    expected: u64,
    read: Option<Versioned<R>>,
) -> Result<(), Rejection> {
    let found = read.map_or(0, |read| read.version);
    if found == expected {
        return Ok(());
    }
    Err(Rejection::VersionDiffers { table: def.name.to_string(), expected, found })
}

/// The refusal of a version that does not exist yet.
pub(crate) fn unversioned(def: &TableDef) -> Rejection {
    let why = "this transaction has written the record, which gets its version at the commit; ask for the version \
               before the write";
    not_applicable(def, why)
}

/// The bytes of a record that is to be replaced by another.
pub(crate) fn replaced<R: Record, E: From<RecordError> + From<Rejection>>(
    expected: &R,
    record: &R,
) -> Result<Bytes, E> {
    let def = &R::declaration().def;
    check_one_per_key(def)?;
    if expected.key() != record.key() {
        return Err(not_applicable(def, "a record can only be replaced by one with the same key").into());
    }
    Ok(expected.encode()?.into())
}

pub(crate) fn parts<R: Record>(record: &R) -> Result<(Bytes, Bytes), WriteError> {
    Ok((bytes(record.key()), record.encode()?.into()))
}

pub(crate) fn bytes(key: Key) -> Bytes {
    key.into_bytes().into()
}
