//! One checkpoint: what was frozen, and writing it.

use std::sync::Arc;

use litemap::LiteMap;
use redb::{Table, WriteTransaction};
use tabularaft_schema::TableId;

use super::database::{Generation, TablesFile};
use super::disk_table::DiskTable;
use super::layout::{self, Bytes, SavedIndex, SavedTable, SavedTrees};
use super::spill::{SpillWriter, SpilledChanges};
use super::undo_writer::{KeyChange, UndoWriter};
use crate::error::StoreError;
use crate::maps::MemoryTable;
use crate::replicated::cluster_state::ClusterState;
use crate::table::dirty_keys::DirtyKeys;
use crate::table::disk_overlay::Overlay;
use crate::table::row::RowRef;

/// Everything that one checkpoint writes. It shares its records with the tables and takes none of their locks.
pub(crate) struct CheckpointJob {
    pub(crate) cluster: ClusterState,
    pub(crate) tables: Vec<TableJob>,
    /// The checkpoint refers to no other stored index.
    pub(crate) indexes: Vec<IndexJob>,
    pub(super) undo: UndoWriter,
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
    /// The same, as a bulk write before the checkpoint's own transaction; see `first_saves.rs`.
    FirstSave(MemoryTable),
    /// The records under these keys, or their absence.
    Keys { changed: DirtyKeys, records: MemoryTable },
    /// The same, after they were copied to a temporary file.
    Spilled(SpilledChanges),
    /// The changes of a disc-only table; if they replace all of its records, they go into a new generation.
    Overlay(Overlay),
}

/// What a checkpoint writes into one tree of a stored index.
pub(crate) struct IndexJob {
    pub(crate) table: TableId,
    pub(crate) held: Arc<Generation>,
    /// If they replace all entries, the generation is new.
    pub(crate) changes: Overlay,
    pub(crate) bytes: u64,
    /// `None`: the tree belongs to a build, and the checkpoint does not refer to it.
    pub(crate) stamp: Option<Vec<u8>>,
}

/// A checkpoint that is on disk. All its trees are opened in one read transaction.
pub(crate) struct Checkpointed {
    /// The generation of each table, and the table itself if it was to be reopened.
    pub(crate) tables: LiteMap<TableId, (u64, Option<Arc<DiskTable>>)>,
    /// The tree of each [`IndexJob`], by its generation.
    pub(crate) indexes: LiteMap<u64, Arc<DiskTable>>,
}

impl CheckpointJob {
    pub(crate) fn new(cluster: ClusterState, tables: Vec<TableJob>) -> Self {
        Self { cluster, tables, indexes: Vec::new(), undo: UndoWriter::default() }
    }

    /// At most this many bytes of changed records have to be copied out of tables in memory.
    pub(super) fn copied_bytes(&self) -> usize {
        let bytes = self.tables.iter().map(|table| match &table.work {
            TableWork::Keys { changed, .. } => changed.changed_bytes(),
            _ => 0,
        });
        bytes.sum()
    }

    /// Copies those records to a temporary file, and releases their tables. After an error the job is still complete.
    pub(super) fn spill(&mut self, mut spill: SpillWriter) -> Result<(), StoreError> {
        for table in &mut self.tables {
            if let TableWork::Keys { changed, records } = &table.work {
                table.work = TableWork::Spilled(spill.copy(changed, records)?);
            }
        }
        Ok(())
    }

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

        for table in &mut self.tables {
            table.write(file, &transaction, &mut self.undo)?;
        }
        for index in &self.indexes {
            let mut tree = OpenTree::new(file, &transaction, index.table, index.held.number())?;
            tree.write_overlay(&index.changes, &mut self.undo)?;
        }
        layout::write_meta(file, &transaction, &self.cluster, &self.saved_trees())?;
        file.commit(transaction)?;

        // The job holds its new generations until here, so that no sweep takes them for orphans.
        self.reopen(file).map(Some)
    }

    fn saved_trees(&self) -> SavedTrees {
        let mut saved = SavedTrees::default();
        for &TableJob { id, generation, from, bytes, .. } in &self.tables {
            saved.tables.insert(id, SavedTable { generation, from, bytes });
        }
        for index in &self.indexes {
            let Some(stamp) = index.stamp.clone() else { continue };
            let of_table = saved.indexes.entry(index.table).or_default();
            of_table.push(SavedIndex { generation: index.held.number(), bytes: index.bytes, stamp });
        }
        saved
    }

    fn reopen(&self, file: &Arc<TablesFile>) -> Result<Checkpointed, StoreError> {
        let transaction = file.read()?;

        let mut tables = LiteMap::new();
        for table in &self.tables {
            let name = layout::table_name(table.id, table.generation);
            let disk = if table.reopen { file.disk_table(&transaction, &name)?.map(Arc::new) } else { None };
            tables.insert(table.id, (table.generation, disk));
        }

        let mut indexes = LiteMap::new();
        for index in &self.indexes {
            indexes.insert(index.held.number(), file.referred_table(&transaction, &index.tree_name())?);
        }
        Ok(Checkpointed { tables, indexes })
    }
}

impl TableJob {
    /// Stops early once the store has failed; the commit is refused then.
    fn write(
        &mut self,
        file: &TablesFile,
        transaction: &WriteTransaction,
        undo: &mut UndoWriter,
    ) -> Result<(), StoreError> {
        if self.unreferred.is_none() && matches!(self.work, TableWork::Nothing) {
            return Ok(());
        }

        let mut tree = OpenTree::new(file, transaction, self.id, self.generation)?;
        match std::mem::replace(&mut self.work, TableWork::Nothing) {
            TableWork::Nothing => Ok(()),
            TableWork::Whole(records) | TableWork::FirstSave(records) => {
                let written = records.sorted(|sorted| {
                    layout::insert_sorted(&mut tree.rows, sorted.take_while(|_| !file.has_failed()))
                });
                written.map_err(|error| file.failed("writing", error))
            }
            TableWork::Keys { changed, records } => {
                let changes = changed.changes_in(&records);
                // Holding the table while the file is written would keep each page that is replaced meanwhile.
                drop((changed, records));
                tree.write_overlay(&changes, undo)
            }
            TableWork::Spilled(changes) => changes.try_for_each_slice(|slice| {
                tree.write_changes(
                    || slice.iter().filter(|(_, row)| row.is_none()).map(|(key, _)| *key),
                    || slice.iter().filter_map(|(key, row)| Some((*key, (*row)?))),
                    undo,
                )
            }),
            TableWork::Overlay(changes) => tree.write_overlay(&changes, undo),
        }
    }
}

impl IndexJob {
    fn tree_name(&self) -> String {
        layout::table_name(self.table, self.held.number())
    }
}

/// A tree in the transaction of a checkpoint.
struct OpenTree<'t> {
    file: &'t TablesFile,
    transaction: &'t WriteTransaction,
    generation: u64,
    rows: Table<'t, Bytes, Bytes>,
}

impl<'t> OpenTree<'t> {
    /// Creates the tree if it is not there.
    fn new(
        file: &'t TablesFile,
        transaction: &'t WriteTransaction,
        table: TableId,
        generation: u64,
    ) -> Result<Self, StoreError> {
        let rows = transaction.open_table(layout::records(&layout::table_name(table, generation)));
        let rows = rows.map_err(|error| file.failed("writing", error))?;
        Ok(Self { file, transaction, generation, rows })
    }

    fn write_overlay(&mut self, changes: &Overlay, undo: &mut UndoWriter) -> Result<(), StoreError> {
        self.write_changes(|| changes.deleted_keys(), || changes.puts().iter(), undo)
    }

    /// Every change of a tree that a view has shown passes here.
    fn write_changes<'c, D, P>(
        &mut self,
        deleted: impl Fn() -> D,
        puts: impl Fn() -> P,
        undo: &mut UndoWriter,
    ) -> Result<(), StoreError>
    where
        D: Iterator<Item = &'c [u8]>,
        P: Iterator<Item = (&'c [u8], RowRef<'c>)>,
    {
        // First, while the tree has the former rows.
        let recorded = undo.record(self.transaction, self.generation, &self.rows, || {
            let deletions = deleted().map(|key| (key, KeyChange::Deletion));
            deletions.chain(puts().map(|(key, _)| (key, KeyChange::Put)))
        });

        let written =
            recorded.and_then(|()| layout::write_changes(self.file, &mut self.rows, deleted(), puts()));
        written.map_err(|error| self.file.failed("writing", error))
    }
}
