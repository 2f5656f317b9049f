//! Reading the checkpoint at start.

use std::collections::BTreeMap;
use std::sync::Arc;

use tabularaft_schema::{TableDef, TableId, TableKind};

use super::database::TablesFile;
use super::disk_table::DiskTable;
use super::layout::{self, SavedTable};
use super::parallel_load;
use crate::error::StoreError;
use crate::maps::{MemoryTable, OrderedBuilder};
use crate::os::threads::Threads;
use crate::replicated::cluster_state::ClusterState;
use crate::table::bounds::ALL_KEYS;

/// The last checkpoint, with the tables as they are on disk.
pub(crate) struct LoadedCheckpoint {
    pub(crate) cluster: ClusterState,
    pub(crate) tables: BTreeMap<TableId, (SavedTable, Arc<DiskTable>)>,
}

/// Reads everything but the records; `None` if there has been no checkpoint yet.
pub(crate) fn load(file: &Arc<TablesFile>) -> Result<Option<LoadedCheckpoint>, StoreError> {
    let transaction = file.read()?;
    let Some((cluster, saved)) = layout::read_meta(file, &transaction)? else { return Ok(None) };
    let mut tables = BTreeMap::new();
    for (id, table) in saved {
        let name = layout::table_name(id, table.generation);
        let disk = file.disk_table(&transaction, &name)?.ok_or_else(|| StoreError::Damaged {
            file: file.path().to_owned(),
            what: format!("table {name}"),
            why: "the checkpoint refers to it, but it is not there".to_owned(),
        })?;
        tables.insert(id, (table, Arc::new(disk)));
    }
    Ok(Some(LoadedCheckpoint { cluster, tables }))
}

/// Reads a table into memory.
pub(crate) fn load_memory(
    def: &TableDef,
    disk: &Arc<DiskTable>,
    threads: &dyn Threads,
) -> Result<MemoryTable, StoreError> {
    if def.kind == TableKind::Set {
        return Ok(MemoryTable::Hashed(parallel_load::load(disk, threads)?));
    }
    let mut builder = OrderedBuilder::new();
    disk.for_each(ALL_KEYS, |key, row| {
        builder.push(key, row).expect("the database gives its records in key order");
    })?;
    Ok(MemoryTable::Ordered(builder.finish()))
}
