//! Reading the checkpoint at start.

use std::ops::Bound;
use std::sync::Arc;

use litemap::LiteMap;
use tabularaft_schema::{TableDef, TableId, TableKind};

use super::database::TablesFile;
use super::disk_table::DiskTable;
use super::layout::{self, SavedIndex, SavedTable};
use crate::error::StoreError;
use crate::maps::{HashedMap, MemoryTable, OrderedBuilder, RecordBatch};
use crate::os::threads::{self, Threads};
use crate::replicated::cluster_state::ClusterState;

/// The last checkpoint, with the tables as they are on disk.
pub(crate) struct LoadedCheckpoint {
    pub(crate) cluster: ClusterState,
    pub(crate) tables: LiteMap<TableId, (SavedTable, Arc<DiskTable>)>,
    /// The stored indexes of each table, as of the same commit.
    pub(crate) indexes: LiteMap<TableId, Vec<(SavedIndex, Arc<DiskTable>)>>,
}

/// Reads everything but the records; `None` if there has been no checkpoint yet.
pub(crate) fn load(file: &Arc<TablesFile>) -> Result<Option<LoadedCheckpoint>, StoreError> {
    let transaction = file.read()?;
    let Some((cluster, saved)) = layout::read_meta(file, &transaction)? else { return Ok(None) };

    let mut loaded = LoadedCheckpoint { cluster, tables: LiteMap::new(), indexes: LiteMap::new() };
    for (id, table) in saved.tables {
        let disk = file.referred_table(&transaction, &layout::table_name(id, table.generation))?;
        loaded.tables.insert(id, (table, disk));
    }
    for (id, indexes) in saved.indexes {
        for index in indexes {
            let disk = file.referred_table(&transaction, &layout::table_name(id, index.generation))?;
            loaded.indexes.entry(id).or_default().push((index, disk));
        }
    }
    Ok(Some(loaded))
}

/// Reads a table into memory.
pub(crate) fn load_memory(
    def: &TableDef,
    disk: &Arc<DiskTable>,
    threads: &dyn Threads,
) -> Result<MemoryTable, StoreError> {
    if def.kind == TableKind::Set {
        return Ok(MemoryTable::Hashed(load_set(disk, threads)?));
    }
    let mut builder = OrderedBuilder::new();
    disk.read_while(Bound::Unbounded, |key, row| {
        builder.push(key, row).expect("the database gives its records in key order");
        true
    })?;
    Ok(MemoryTable::Ordered(builder.finish()))
}

/// A second thread puts one batch into the map while this one reads the next: both take about equally long.
fn load_set(disk: &DiskTable, threads: &dyn Threads) -> Result<HashedMap, StoreError> {
    let read = |from: Bound<&[u8]>, mut batch: RecordBatch| {
        let last = disk.read_while(from, |key, row| {
            batch.push(key, row);
            !batch.is_full()
        });
        last.map(|last| (batch, last))
    };
    let mut map = HashedMap::new();
    let (mut batch, mut last) = read(Bound::Unbounded, RecordBatch::for_map(&map))?;
    while let Some(key) = last {
        let next = RecordBatch::for_map(&map);
        let build = move || {
            batch.empty_into(&mut map);
            map
        };
        let (next, built) =
            threads::both(threads, "tabularaft-load", || read(Bound::Excluded(&key), next), build)?;
        (map, (batch, last)) = (built, next?);
    }
    batch.empty_into(&mut map);
    Ok(map)
}
