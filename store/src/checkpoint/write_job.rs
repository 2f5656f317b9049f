//! One checkpoint: what was frozen, and writing it.

use std::collections::BTreeMap;
use std::sync::Arc;

use redb::WriteTransaction;
use tabularaft_schema::TableId;

use super::database::{Generation, TablesFile};
use super::disk_table::DiskTable;
use super::layout::{self, SavedTable, SavedTables};
use crate::error::StoreError;
use crate::maps::MemoryTable;
use crate::replicated::cluster_state::ClusterState;
use crate::table::dirty_keys::DirtyKeys;
use crate::table::disk_overlay::Overlay;

/// Everything that one checkpoint writes. It shares its records with the tables and takes none of their locks.
pub(crate) struct CheckpointJob {
    pub(crate) cluster: ClusterState,
    pub(crate) tables: Vec<TableJob>,
}

/// What a checkpoint writes of one table.
pub(crate) struct TableJob {
    pub(crate) id: TableId,
    pub(crate) generation: u64,
    /// `Some` if this is the first checkpoint that refers to the generation.
    pub(crate) unreferred: Option<Generation>,
    pub(crate) from: u64,
    pub(crate) bytes: u64,
    pub(crate) work: TableWork,
    /// The table is read from disk, so it has to be opened at the new checkpoint.
    pub(crate) reopen: bool,
}

/// Changes since the last checkpoint.
pub(crate) enum TableWork {
    /// None.
    Nothing,
    /// All records go into a new generation.
    Whole(MemoryTable),
    /// The records under these keys, or their absence.
    Keys { changed: DirtyKeys, records: MemoryTable },
    /// The changes of a disc-only table; if they replace all of its records, they go into a new generation.
    Overlay(Overlay),
}

/// A checkpoint that is on disk: the generation of each table, and the table itself if it was to be reopened.
pub(crate) type Checkpointed = BTreeMap<TableId, (u64, Option<Arc<DiskTable>>)>;

impl CheckpointJob {
    /// Writes the job in one durable transaction. `None` if `is_current` says that the store has been replaced as a
    /// whole since the job was frozen; that is checked while the transaction is open, so that no other one can
    /// intervene.
    pub(crate) fn write(
        mut self,
        file: &Arc<TablesFile>,
        is_current: impl FnOnce() -> bool,
    ) -> Result<Option<Checkpointed>, StoreError> {
        let transaction = file.write()?;
        if !is_current() {
            transaction.abort().map_err(|error| file.failed("writing", error))?;
            return Ok(None);
        }
        let before = layout::referred_generations(file, &transaction)?;
        for table in &mut self.tables {
            write_table(file, &transaction, table).map_err(|error| file.failed("writing", error))?;
        }
        let saved = self.saved_tables();
        layout::write_meta(file, &transaction, &self.cluster, &saved)?;
        file.commit(transaction)?;
        let checkpointed = self.reopen(file)?;
        if !before.is_subset(&saved.values().map(|table| table.generation).collect()) {
            file.sweep()?;
        }
        Ok(Some(checkpointed))
    }

    fn saved_tables(&self) -> SavedTables {
        let saved = |table: &TableJob| SavedTable {
            generation: table.generation,
            from: table.from,
            bytes: table.bytes,
        };
        self.tables.iter().map(|table| (table.id, saved(table))).collect()
    }

    fn reopen(self, file: &Arc<TablesFile>) -> Result<Checkpointed, StoreError> {
        let transaction = file.read()?;
        let mut tables = BTreeMap::new();
        for table in self.tables {
            if let Some(mut generation) = table.unreferred {
                generation.refer();
            }
            let name = layout::table_name(table.id, table.generation);
            let disk = if table.reopen { file.disk_table(&transaction, &name)?.map(Arc::new) } else { None };
            tables.insert(table.id, (table.generation, disk));
        }
        Ok(tables)
    }
}

/// Stops early once the store has failed; the commit is refused then.
fn write_table(
    file: &TablesFile,
    transaction: &WriteTransaction,
    job: &mut TableJob,
) -> Result<(), redb::Error> {
    if job.unreferred.is_none() && matches!(job.work, TableWork::Nothing) {
        return Ok(());
    }
    let name = layout::table_name(job.id, job.generation);
    let mut table = transaction.open_table(layout::records(&name))?;
    let changes = match std::mem::replace(&mut job.work, TableWork::Nothing) {
        TableWork::Nothing => return Ok(()),
        TableWork::Whole(records) => {
            return records.sorted(|sorted| {
                layout::insert_sorted(&mut table, sorted.take_while(|_| !file.has_failed()))
            });
        }
        // Holding the table while the file is written would keep each page that is replaced meanwhile.
        TableWork::Keys { changed, records } => changed.changes_in(&records),
        TableWork::Overlay(changes) => changes,
    };
    for key in changes.deleted_keys().take_while(|_| !file.has_failed()) {
        table.remove(key)?;
    }
    layout::insert_sorted(&mut table, changes.puts().iter().take_while(|_| !file.has_failed()))
}
