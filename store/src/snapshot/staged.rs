//! Replacing the whole store by the state of another node: at a join, and when the log no longer reaches back far
//! enough.

use std::cmp::Reverse;
use std::sync::Arc;

use litemap::LiteMap;
use tabularaft_schema::__private::LeanSort;
use tabularaft_schema::{CopyMode, NodeName, Schema, TableDef, TableId};

use crate::checkpoint::TablesFile;
use crate::copy::{LoadedTable, TableBuilder};
use crate::entry::position::Position;
use crate::error::StoreError;
use crate::os::threads::Threads;
use crate::replicated::cluster_state::ClusterState;
use crate::sort::SortSpace;

/// The snapshot of another node's view, and the copies of its tables that have arrived. Nothing of it is visible, and
/// on disk nothing refers to it, until it is [installed](crate::store::Store::install).
pub struct Staging {
    pub(crate) cluster: ClusterState,
    pub(crate) node: NodeName,
    pub(crate) loaded: LiteMap<TableId, LoadedTable>,
    held: LiteMap<TableId, HeldTable>,
    file: Option<Arc<TablesFile>>,
    threads: Arc<dyn Threads>,
    space: SortSpace,
}

/// A table that this node holds according to the snapshot.
#[derive(Debug, Clone)]
pub struct HeldTable {
    /// The table.
    pub id: TableId,
    /// Its definition.
    pub def: Arc<TableDef>,
    /// How this node holds it.
    pub mode: CopyMode,
}

impl Staging {
    pub(crate) fn new(
        bytes: &[u8],
        node: NodeName,
        file: Option<Arc<TablesFile>>,
        threads: Arc<dyn Threads>,
        space: SortSpace,
    ) -> Result<Self, StoreError> {
        let cluster = ClusterState::unseal(bytes).map_err(|source| StoreError::Snapshot { source })?;
        let tables = cluster.schema.tables().filter(|table| !table.def.options.local_content);
        let held = tables.filter_map(|table| {
            let mode = table.mode_on(&node)?;
            Some((table.id, HeldTable { id: table.id, def: Arc::clone(&table.def), mode }))
        });
        Ok(Self { held: held.collect(), cluster, node, loaded: LiteMap::new(), file, threads, space })
    }

    /// The position of the snapshot.
    pub fn applied(&self) -> Option<Position> {
        self.cluster.applied
    }

    /// The schema of the snapshot.
    #[doc(hidden)]
    pub fn schema(&self) -> &Schema {
        &self.cluster.schema
    }

    /// The tables that this node holds according to the snapshot, those of the highest `load_order` first.
    pub fn tables(&self) -> Vec<HeldTable> {
        let mut tables: Vec<HeldTable> = self.held.values().cloned().collect();
        tables.lean_sort_by_key(|table| (Reverse(table.def.options.load_order), table.id));
        tables
    }

    /// A builder for one of [`tables`](Self::tables).
    ///
    /// # Errors
    /// This node does not hold the table.
    pub fn builder(&self, table: TableId) -> Result<TableBuilder, StoreError> {
        let held = self.held.get(&table).ok_or(StoreError::NotHeld { table })?;
        Ok(TableBuilder::new(
            held.id,
            Arc::clone(&held.def),
            held.mode,
            self.file.as_ref(),
            &self.threads,
            &self.space,
        ))
    }

    /// Adds a table that was copied from the view of which the snapshot was taken. Tables that are not added are
    /// loading after the install.
    ///
    /// # Errors
    /// This node does not hold the table.
    pub fn add(&mut self, loaded: LoadedTable) -> Result<(), StoreError> {
        let table = loaded.table();
        if !self.held.contains_key(&table) {
            return Err(StoreError::NotHeld { table });
        }
        self.loaded.insert(table, loaded);
        Ok(())
    }
}
