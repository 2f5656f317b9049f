//! The layout of `tables.redb`.
//!
//! Persistent: add, never change or reuse.
//!
//! | redb table | key | value |
//! |---|---|---|
//! | `meta` | `cluster` | applied position, membership, schema, system state, windows and last version, sealed |
//! | | `tables` | which generation holds which table's records, sealed; in format 2 also the stored indexes |
//! | | `local` | the name of the file of the local tables, sealed; absent until there is such a file |
//! | `t<table>.<generation>` | storage key | CRC-32C of key and row (4 bytes, little-endian), then the row |
//!
//! The records of a table are those of the one generation that `tables` names. A full rewrite goes into a new
//! generation, and takes effect with the transaction that makes `tables` name it.
//!
//! A stored index is a tree like that of the records, with a generation of its own and with entries for keys. `tables` has
//! format 2 only while it names such a tree: a build that cannot keep the entries up to date then refuses the file.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use redb::{ReadOnlyTable, ReadTransaction, ReadableTable, Table, TableDefinition, WriteTransaction};
use serde::{Deserialize, Serialize};
use tabularaft_schema::__private::LeanCollect;
use tabularaft_schema::TableId;

use super::database::TablesFile;
use crate::error::StoreError;
use crate::os::checksummed::{self, SealError};
use crate::replicated::cluster_state::ClusterState;
use crate::table::row::RowRef;

/// How redb sees keys and values: as bytes.
pub(crate) type Bytes = &'static [u8];

pub(super) const META: TableDefinition<'_, &str, Bytes> = TableDefinition::new("meta");
const CLUSTER: &str = "cluster";
pub(super) const TABLES: &str = "tables";
const LOCAL: &str = "local";

/// The version of the whole layout: `tables` carries it, and is read before anything is changed.
const FORMAT: u8 = 1;
const FORMAT_WITH_INDEXES: u8 = 2;
const CRC_BYTES: usize = 4;

/// Where a checkpoint has the records of one table. Persistent: the order of the fields is the format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SavedTable {
    pub(crate) generation: u64,
    /// Entries at lower log indexes are already in the records, which may be newer than the checkpoint's position.
    pub(crate) from: u64,
    /// Keys and values together, as counted when they were written.
    pub(crate) bytes: u64,
}

/// Where a checkpoint has the entries of one stored index. Persistent: the order of the fields is the format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SavedIndex {
    pub(crate) generation: u64,
    /// About how much of the file the entries need.
    pub(crate) bytes: u64,
    /// What the entries were computed from, in the encoding of the indexes.
    pub(crate) stamp: Vec<u8>,
}

/// The trees that a checkpoint refers to. Persistent: the order of the fields is format 2, and format 1 is `tables` alone.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct SavedTrees {
    pub(crate) tables: BTreeMap<TableId, SavedTable>,
    pub(crate) indexes: BTreeMap<TableId, Vec<SavedIndex>>,
}

impl SavedTrees {
    fn generations(&self) -> BTreeSet<u64> {
        let of_indexes = self.indexes.values().flatten().map(|index| index.generation);
        self.tables.values().map(|table| table.generation).chain(of_indexes).lean_collect()
    }

    pub(super) fn seal(&self) -> Vec<u8> {
        match self.indexes.is_empty() {
            true => checksummed::seal(FORMAT, &self.tables),
            false => checksummed::seal(FORMAT_WITH_INDEXES, self),
        }
    }

    pub(super) fn unseal(bytes: &[u8]) -> Result<Self, SealError> {
        if bytes.first() != Some(&FORMAT) {
            return checksummed::unseal(FORMAT_WITH_INDEXES, bytes);
        }
        Ok(Self { tables: checksummed::unseal(FORMAT, bytes)?, indexes: BTreeMap::new() })
    }
}

pub(crate) fn table_name(table: TableId, generation: u64) -> String {
    format!("t{}.{generation}", table.0)
}

pub(crate) fn generation_of(name: &str) -> Option<u64> {
    let (table, generation) = name.strip_prefix('t')?.split_once('.')?;
    table.parse::<u64>().ok()?;
    generation.parse().ok()
}

pub(crate) fn records(name: &str) -> TableDefinition<'_, Bytes, Bytes> {
    TableDefinition::new(name)
}

/// `None` if the commit has no tree of this name.
pub(super) fn existing_tree(
    file: &TablesFile,
    transaction: &ReadTransaction,
    name: &str,
) -> Result<Option<ReadOnlyTable<Bytes, Bytes>>, StoreError> {
    match transaction.open_table(records(name)) {
        Ok(tree) => Ok(Some(tree)),
        Err(redb::TableError::TableDoesNotExist(_)) => Ok(None),
        Err(error) => Err(file.failed("reading", error)),
    }
}

/// Writes everything but records and entries. The trees that are no longer named are swept after the commit.
pub(crate) fn write_meta(
    file: &TablesFile,
    transaction: &WriteTransaction,
    cluster: &ClusterState,
    trees: &SavedTrees,
) -> Result<(), StoreError> {
    let mut meta = transaction.open_table(META).map_err(|error| file.failed("writing", error))?;
    if !saved_trees(file, &meta)?.generations().is_subset(&trees.generations()) {
        file.orphans.note();
    }

    for (key, value) in [(CLUSTER, cluster.seal()), (TABLES, trees.seal())] {
        meta.insert(key, value.as_slice()).map_err(|error| file.failed("writing", error))?;
    }
    Ok(())
}

/// Reads what [`write_meta`] wrote; `None` if there has been no checkpoint yet.
pub(crate) fn read_meta(
    file: &TablesFile,
    transaction: &ReadTransaction,
) -> Result<Option<(ClusterState, SavedTrees)>, StoreError> {
    let meta = match transaction.open_table(META) {
        Err(redb::TableError::TableDoesNotExist(_)) => return Ok(None),
        opened => opened.map_err(|error| file.failed("reading", error))?,
    };
    let stored = meta.get(CLUSTER).map_err(|error| file.failed("reading", error))?;
    let Some(stored) = stored else { return Ok(None) };
    let cluster = ClusterState::unseal(stored.value()).map_err(|error| unreadable(file, CLUSTER, error))?;
    Ok(Some((cluster, saved_trees(file, &meta)?)))
}

/// The name of the file of the local tables, if the node has had one.
pub(crate) fn local_file(file: &TablesFile) -> Result<Option<String>, StoreError> {
    let meta = match file.read()?.open_table(META) {
        Err(redb::TableError::TableDoesNotExist(_)) => return Ok(None),
        opened => opened.map_err(|error| file.failed("reading", error))?,
    };
    let stored = meta.get(LOCAL).map_err(|error| file.failed("reading", error))?;
    let name = stored.map(|stored| checksummed::unseal(FORMAT, stored.value()));
    name.transpose().map_err(|error| unreadable(file, LOCAL, error))
}

/// Stores that name durably, unless it is stored already.
pub(crate) fn note_local_file(file: &TablesFile, name: &str) -> Result<(), StoreError> {
    if local_file(file)?.as_deref() == Some(name) {
        return Ok(());
    }
    let transaction = file.write()?;
    let mut meta = transaction.open_table(META).map_err(|error| file.failed("writing", error))?;
    let sealed = checksummed::seal(FORMAT, &name);
    meta.insert(LOCAL, sealed.as_slice()).map_err(|error| file.failed("writing", error))?;
    drop(meta);
    file.commit(transaction)
}

pub(crate) fn referred_generations(
    file: &TablesFile,
    transaction: &WriteTransaction,
) -> Result<BTreeSet<u64>, StoreError> {
    let meta = transaction.open_table(META).map_err(|error| file.failed("reading", error))?;
    Ok(saved_trees(file, &meta)?.generations())
}

fn saved_trees(
    file: &TablesFile,
    meta: &impl ReadableTable<&'static str, Bytes>,
) -> Result<SavedTrees, StoreError> {
    let stored = meta.get(TABLES).map_err(|error| file.failed("reading", error))?;
    let Some(stored) = stored else { return Ok(SavedTrees::default()) };
    SavedTrees::unseal(stored.value()).map_err(|error| unreadable(file, TABLES, error))
}

fn unreadable(file: &TablesFile, key: &str, error: SealError) -> StoreError {
    StoreError::seal(file.path(), &format!("the value {key:?}"), error)
}

/// Deletes keys and puts records, each in ascending order. Stops early once the store has failed; the commit is refused
/// then.
pub(super) fn write_changes<'k, 'r>(
    file: &TablesFile,
    table: &mut Table<'_, Bytes, Bytes>,
    deleted: impl Iterator<Item = &'k [u8]>,
    puts: impl Iterator<Item = (&'r [u8], RowRef<'r>)>,
) -> Result<(), redb::Error> {
    for key in deleted.take_while(|_| !file.has_failed()) {
        table.remove(key)?;
    }
    insert_sorted(table, puts.take_while(|_| !file.has_failed()))
}

/// Puts records into an open table, in ascending order of their keys.
pub(crate) fn insert_sorted<'r>(
    table: &mut Table<'_, Bytes, Bytes>,
    records: impl Iterator<Item = (&'r [u8], RowRef<'r>)>,
) -> Result<(), redb::Error> {
    let (mut records, mut buffer) = (records.peekable(), Vec::new());
    let last = table.last()?.map(|(key, _)| key.value().to_vec());
    while let Some((key, row)) = records.next_if(|(key, _)| last.as_deref().is_some_and(|last| *key <= last))
    {
        table.insert(key, stored(key, row, &mut buffer))?;
    }
    // A cursor adds what follows the last key in a third of the time.
    let mut end = table.upper_bound_mut(Bound::<&[u8]>::Unbounded)?;
    for (key, row) in records {
        end.insert_before(key, stored(key, row, &mut buffer))?;
    }
    Ok(end.close()?)
}

pub(super) fn stored<'b>(key: &[u8], row: RowRef<'_>, buffer: &'b mut Vec<u8>) -> &'b [u8] {
    buffer.clear();
    buffer.extend_from_slice(&[0; CRC_BYTES]);
    row.write_to(buffer);
    let (crc, row) = buffer.split_at_mut(CRC_BYTES);
    crc.copy_from_slice(&checksum(key, row).to_le_bytes());
    buffer
}

/// Reads back a row and checks that it belongs to `key`.
pub(crate) fn row<'r>(
    file: &TablesFile,
    table: &str,
    key: &[u8],
    stored: &'r [u8],
) -> Result<RowRef<'r>, StoreError> {
    let damaged = |why: &str| StoreError::Damaged {
        file: file.path().to_owned(),
        what: format!("a record of table {table}"),
        why: why.to_owned(),
    };
    let (crc, row) = stored.split_first_chunk::<CRC_BYTES>().ok_or_else(|| damaged("it ends early"))?;
    if u32::from_le_bytes(*crc) != checksum(key, row) {
        return Err(damaged("its checksum does not match"));
    }
    RowRef::from_bytes(row).ok_or_else(|| damaged("it is no row"))
}

/// The row in bytes that [`row`] has accepted.
#[inline]
pub(super) fn checked_row(stored: &[u8]) -> RowRef<'_> {
    stored
        .get(CRC_BYTES..)
        .and_then(RowRef::from_bytes)
        .expect("a cursor rests only on a row that it has checked")
}

fn checksum(key: &[u8], row: &[u8]) -> u32 {
    crc32c::crc32c_append(crc32c::crc32c(key), row)
}
