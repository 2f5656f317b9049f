//! Tables with local content: never in the log, and on disk in a file of their own, so that a local write waits for
//! no checkpoint of the replicated tables.
//!
//! The file has the layout of a checkpoint; each local write is one. Each cluster has its own file, since the same
//! table id is another table in another cluster.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock, Weak};

use litemap::LiteMap;
use tabularaft_schema::__private::LeanCollect;
use tabularaft_schema::{CopyMode, TableDef, TableId};

use crate::checkpoint::{
    self, CheckpointJob, DiskTable, Generation, StoreFailure, TableJob, TableWork, TablesFile, layout,
};
use crate::data_dir::LOCAL;
use crate::entry::effect::Effect;
use crate::error::StoreError;
use crate::maps::MemoryTable;
use crate::options::StoreOptions;
use crate::os::files::FileSystem;
use crate::os::threads::Threads;
use crate::replicated::cluster_state::ClusterState;
use crate::replicated::membership::SystemState;
use crate::snapshot::retained_tables::RetainedTable;
use crate::table::disk_overlay::Overlay;
use crate::table::disk_records::DiskRecords;
use crate::table::local_file;
use crate::table::record_change::RecordChange;
use crate::table::row::Row;
use crate::table::state::{self, Body, TableState};

/// The local tables' file, opened when the first of them needs it.
pub(crate) struct LocalTables {
    /// The file of the replicated tables. `None`: a node without a disk.
    checkpoint: Option<Arc<TablesFile>>,
    files: Arc<dyn FileSystem>,
    threads: Arc<dyn Threads>,
    cache_bytes: usize,
    compacts: bool,
    failure: Arc<StoreFailure>,
    pub(crate) file: Option<Arc<TablesFile>>,
    /// The same file, for those who must not wait for the writer.
    pub(crate) shared_file: Arc<OnceLock<Weak<TablesFile>>>,
    saved: LiteMap<TableId, OnDisk>,
    /// The greatest version that a local change has carried.
    pub(crate) version: u64,
}

struct OnDisk {
    generation: u64,
    bytes: u64,
    table: Option<Arc<DiskTable>>,
}

/// What one local write does to one table on disk.
struct Write {
    work: TableWork,
    /// The write replaces everything that was on disk.
    whole: bool,
    bytes: u64,
}

impl LocalTables {
    pub(crate) fn new(
        checkpoint: Option<Arc<TablesFile>>,
        options: &StoreOptions,
        failure: &Arc<StoreFailure>,
    ) -> Self {
        Self {
            checkpoint,
            files: Arc::clone(&options.files),
            threads: Arc::clone(&options.threads),
            cache_bytes: options.cache_bytes,
            compacts: options.compacts,
            failure: Arc::clone(failure),
            file: None,
            shared_file: Arc::default(),
            saved: LiteMap::new(),
            version: 0,
        }
    }

    pub(crate) fn next_version_above(&mut self, floor: u64) -> u64 {
        self.version = self.version.max(floor) + 1;
        self.version
    }

    /// The table with the content that an earlier incarnation of this node has left in it.
    ///
    /// The file lacks a `retained` table, whatever the checkpoint's `mode` is: its first save was given up, or the log has a
    /// later change to `ram`. So that table continues in memory.
    pub(crate) fn open(
        &mut self,
        system: &SystemState,
        id: TableId,
        def: Arc<TableDef>,
        mode: CopyMode,
        retained: Option<RetainedTable>,
    ) -> Result<TableState, StoreError> {
        let mut table = TableState::empty(id, def, mode, 0, None);
        if let Some(retained) = retained {
            table.mode = CopyMode::Ram;
            table.first_save = retained.first_save;
            table.body = Body::in_memory(retained.records, false);
            table.indexes.want_all();
        } else if self.keeps(mode) {
            self.open_file(system)?;
            table.body = self.body(id, &table.def, mode)?;
            table.indexes.want_all();
        }
        Ok(table)
    }

    /// Applies changes that have been checked to be of local tables.
    pub(crate) fn apply(
        &mut self,
        tables: &mut BTreeMap<TableId, TableState>,
        effects: &[Effect],
    ) -> Result<(), StoreError> {
        self.version = effects.iter().filter_map(Effect::version).max().unwrap_or(0).max(self.version);
        let mut writes: LiteMap<TableId, DiskRecords> = LiteMap::new();
        for effect in effects {
            let table = effect.table().and_then(|id| tables.get_mut(&id));
            let Some(table) = table else { continue };
            let Some(change) = RecordChange::of(effect, table.def.shape.version) else { continue };
            if self.keeps(table.mode) {
                let write = writes.entry(table.id).or_insert_with(|| match &table.body {
                    Body::Disk(records) => records.clone(),
                    Body::Memory { records, .. } => self.on_disk(table.id, records.len() as u64),
                });
                let before = write.apply(change)?;
                if let Body::Disk(_) = table.body {
                    table.indexes.note(
                        &table.def,
                        table.upgrade.as_deref(),
                        change,
                        before.as_ref().map(Row::as_row_ref),
                    );
                }
            }
            if let Body::Memory { .. } = table.body {
                table.apply(change)?;
            }
        }
        let jobs = writes.iter().map(|(id, records)| (*id, Write::of(records))).collect();
        self.write(jobs)?;
        for (id, records) in writes {
            if let Some(table) = tables.get_mut(&id)
                && let Body::Disk(_) = table.body
            {
                let disk = self.saved.get(&id).and_then(|saved| saved.table.clone());
                table.body = Body::Disk(DiskRecords {
                    disk: disk.map(Into::into),
                    pending: Overlay::default(),
                    ..records
                });
                table.view = None;
            }
        }
        Ok(())
    }

    pub(crate) fn set_mode(
        &mut self,
        system: &SystemState,
        table: &mut TableState,
        mode: CopyMode,
    ) -> Result<(), StoreError> {
        self.open_file(system)?;
        let before = std::mem::replace(&mut table.mode, mode);
        if self.keeps(mode)
            && !self.keeps(before)
            && let Body::Memory { records, .. } = &table.body
        {
            let is_replayed = self.saved.contains_key(&table.id);
            let write =
                if is_replayed { self.on_top_of_saved(table.id, records)? } else { Write::whole(records) };
            self.write(std::iter::once((table.id, write)).lean_collect())?;

            if is_replayed {
                table.indexes.want_all();
            }
        }
        if self.keeps(before) || self.keeps(mode) {
            table.body = self.body(table.id, &table.def, mode)?;
        }
        if !self.keeps(mode) {
            self.remove(table.id)?;
        }
        table.view = None;
        Ok(())
    }

    /// The file is newer than the checkpoint. So after a kill, the log may repeat a change from `ram` that the file has followed
    /// long ago, and the memory has only what was written since the start.
    fn on_top_of_saved(&self, id: TableId, records: &MemoryTable) -> Result<Write, StoreError> {
        let mut merged = self.on_disk(id, 0);
        for (key, row) in records.iter() {
            merged.apply(RecordChange::Put { key, row })?;
        }
        Ok(Write::of(&merged))
    }

    /// Removes what is on disk of a table.
    pub(crate) fn remove(&mut self, id: TableId) -> Result<(), StoreError> {
        match self.saved.remove(&id) {
            Some(_) => self.write(LiteMap::new()),
            None => Ok(()),
        }
    }

    fn keeps(&self, mode: CopyMode) -> bool {
        self.checkpoint.is_some() && mode.is_on_disk()
    }

    fn body(&self, id: TableId, def: &TableDef, mode: CopyMode) -> Result<Body, StoreError> {
        let disk = self.saved.get(&id).and_then(|saved| saved.table.clone());
        if mode == CopyMode::DiscOnly {
            let len = disk.as_ref().map_or(Ok(0), |disk| disk.len())?;
            return Ok(Body::Disk(self.on_disk(id, len)));
        }
        let records = match disk {
            Some(disk) => checkpoint::load_memory(def, &disk, self.threads.as_ref())?,
            None => state::new_memory(def),
        };
        Ok(Body::in_memory(records, false))
    }

    fn on_disk(&self, id: TableId, len: u64) -> DiskRecords {
        let saved = self.saved.get(&id);
        let (disk, bytes) =
            (saved.and_then(|saved| saved.table.clone()), saved.map_or(0, |saved| saved.bytes));
        DiskRecords { disk: disk.map(Into::into), pending: Overlay::default(), frozen: None, len, bytes }
    }

    fn open_file(&mut self, system: &SystemState) -> Result<(), StoreError> {
        let (Some(replicated), None) = (&self.checkpoint, &self.file) else { return Ok(()) };
        let folder = replicated.path().with_file_name(LOCAL);
        let path = self
            .files
            .ensure_dir(&folder)
            .and_then(|()| local_file::path_in(&folder, system, self.files.as_ref()));
        let path = path.map_err(|error| StoreError::io("opening", &folder, error))?;
        let file =
            checkpoint::open_compacted(&path, &self.files, self.cache_bytes, &self.failure, self.compacts)?;
        file.share_sweeper_of(replicated);
        // After the file exists, and before it gets a record.
        layout::note_local_file(replicated, &path.file_name().unwrap_or_default().to_string_lossy())?;

        if let Some(loaded) = checkpoint::load(&file)? {
            self.version = self.version.max(loaded.cluster.last_version);
            for (id, (saved, disk)) in loaded.tables {
                self.saved.insert(
                    id,
                    OnDisk { generation: saved.generation, bytes: saved.bytes, table: Some(disk) },
                );
            }
        }
        let _ = self.shared_file.set(Arc::downgrade(&file));
        self.file = Some(file);
        Ok(())
    }

    /// Writes changes of some tables in one durable transaction.
    fn write(&mut self, mut writes: LiteMap<TableId, Write>) -> Result<(), StoreError> {
        let Some(file) = self.file.clone() else { return Ok(()) };
        let mut tables = Vec::with_capacity(self.saved.len() + writes.len());
        for (id, saved) in &self.saved {
            let write = writes.remove(id).unwrap_or(Write {
                work: TableWork::Nothing,
                whole: false,
                bytes: saved.bytes,
            });
            tables.push(job(*id, write, Some(saved.generation), &file));
        }
        tables.extend(writes.into_iter().map(|(id, write)| job(id, write, None, &file)));
        let bytes: LiteMap<TableId, u64> = tables.iter().map(|table| (table.id, table.bytes)).collect();
        let cluster = ClusterState { last_version: self.version, ..ClusterState::default() };
        let job = CheckpointJob::new(cluster, tables);
        let Some(written) = job.write(&file, || true)? else { return Ok(()) };
        for (id, (generation, table)) in written.tables {
            let bytes = bytes.get(&id).copied().unwrap_or(0);
            self.saved.insert(id, OnDisk { generation, bytes, table });
        }
        Ok(())
    }
}

impl Write {
    fn whole(records: &MemoryTable) -> Self {
        Self { work: TableWork::Whole(records.clone()), whole: true, bytes: records.payload_bytes() as u64 }
    }

    fn of(records: &DiskRecords) -> Self {
        let changes = records.pending.clone();
        Self { whole: changes.is_whole(), work: TableWork::Overlay(changes), bytes: records.bytes }
    }
}

fn job(id: TableId, write: Write, generation: Option<u64>, file: &Arc<TablesFile>) -> TableJob {
    let unreferred = (write.whole || generation.is_none()).then(|| file.new_generation());
    let new = unreferred.as_ref().map(Generation::number);
    let generation = new.or(generation).unwrap_or_default();
    TableJob { id, generation, unreferred, from: 0, bytes: write.bytes, work: write.work, reopen: true }
}
