//! One table as the writer has it.

use std::sync::Arc;

use tabularaft_schema::{CopyMode, Layout, Schema, Table, TableDef, TableId, TableKind, Upgrade};

use super::first_save::FirstSave;
use crate::checkpoint::{DiskTable, Generation, TableJob, TableWork, TablesFile};
use crate::copy::{LoadedRecords, LoadedTable};
use crate::entry::effect::Effect;
use crate::entry::position::LogIndex;
use crate::error::StoreError;
use crate::indexes::{BuildProgress, Placement, TableIndexes};
use crate::maps::MemoryTable;
use crate::os::drop_thread::Garbage;
use crate::snapshot::retained_tables::RetainedTable;
use crate::table::catch_up_buffer::CatchUpBuffer;
use crate::table::dirty_keys::DirtyKeys;
use crate::table::disk_overlay::Overlay;
use crate::table::disk_records::DiskRecords;
use crate::table::key_deletion::on_records;
use crate::table::record_change::RecordChange;
use crate::table::row::Row;
use crate::table::unsaved_changes::UnsavedChanges;
use crate::table::view::{CopyState, Records, TableView};

/// A table that this node holds. Only the writer changes it; readers see the [`TableView`]s made of it.
pub(crate) struct TableState {
    pub(crate) id: TableId,
    pub(crate) def: Arc<TableDef>,
    /// The plain one of the shape, until the table [follows its definition](Self::follow_definition).
    pub(crate) layout: Arc<Layout>,
    pub(crate) mode: CopyMode,
    /// Effects of entries at lower log indexes are already in the records. Greater than the applied index while the
    /// records come from a peer that was ahead; the table cannot be read until then.
    pub(crate) from: u64,
    /// `Some` while the records have not arrived.
    pub(crate) loading: Option<CatchUpBuffer>,
    /// See [`TableView::added_at`].
    pub(crate) added_at: Option<LogIndex>,
    /// See [`TableView::restarted_at`].
    pub(crate) restarted_at: Option<LogIndex>,
    pub(crate) body: Body,
    pub(crate) indexes: TableIndexes,
    /// Whether the cluster's feature level allows stored indexes.
    pub(crate) may_store_indexes: bool,
    /// How records of former versions are read; `Some` while there may be any.
    pub(crate) upgrade: Option<Arc<Upgrade>>,
    /// `Some` if the records belong in the checkpoint.
    pub(crate) saved: Option<Saved>,
    pub(crate) first_save: FirstSave,
    /// `Some` while the records of a disc-only copy are read into memory, because its mode has changed.
    pub(crate) refill: Option<Refill>,
    /// The view of the present state; `None` if the table has changed since.
    pub(crate) view: Option<Arc<TableView>>,
}

/// Where the records are.
pub(crate) enum Body {
    Memory { records: MemoryTable, changed: DirtyKeys },
    Disk(DiskRecords),
}

/// Where the checkpoint has the records.
#[derive(Default)]
pub(crate) struct Saved {
    /// `None` if no checkpoint has them yet.
    pub(crate) generation: Option<u64>,
    /// Keeps a generation that was copied to disk, until a checkpoint refers to it.
    pub(crate) unreferred: Option<Generation>,
    /// Whether a checkpoint on disk refers to the records, so that opening the store again restores them.
    pub(crate) in_checkpoint: bool,
}

/// A disc-only copy that is being read into memory.
pub(crate) struct Refill {
    /// Distinguishes this one from an earlier one that was cancelled.
    pub(crate) ticket: u64,
    /// What has changed since the reading began.
    pub(crate) since: Overlay,
    pub(crate) progress: Arc<BuildProgress>,
}

/// The result of a change of records.
#[derive(Default)]
pub(crate) struct Changed {
    /// How much more the next checkpoint has to write.
    pub(crate) unsaved: UnsavedChanges,
    /// What was under the key.
    pub(crate) old: Option<Row>,
    /// The table has no records, and it is not known which ones it had.
    pub(crate) began_empty: bool,
}

/// An empty table in memory, of the structure that the kind asks for.
pub(crate) fn new_memory(def: &TableDef) -> MemoryTable {
    match def.kind {
        TableKind::Set => MemoryTable::hashed(),
        _ => MemoryTable::ordered(),
    }
}

impl TableState {
    /// A table without records that is complete: it was created by the entry at `from`.
    pub(crate) fn empty(
        id: TableId,
        def: Arc<TableDef>,
        mode: CopyMode,
        from: u64,
        file: Option<&Arc<TablesFile>>,
    ) -> Self {
        let on_disk = file.is_some() && mode.is_on_disk();
        let body = match (on_disk, mode) {
            (true, CopyMode::DiscOnly) => Body::Disk(DiskRecords::empty()),
            _ => Body::in_memory(new_memory(&def), true),
        };
        let saved = on_disk.then(Saved::default);
        let layout = Arc::new(Layout::of_shape(&def.shape));
        let indexes = TableIndexes::empty(&def, &layout);
        Self {
            id,
            def,
            layout,
            mode,
            from,
            loading: None,
            added_at: None,
            restarted_at: None,
            body,
            indexes,
            may_store_indexes: false,
            upgrade: None,
            saved,
            first_save: FirstSave::Done,
            refill: None,
            view: None,
        }
    }

    /// A table whose records have to come from a peer.
    pub(crate) fn loading(id: TableId, def: Arc<TableDef>, mode: CopyMode, buffer: CatchUpBuffer) -> Self {
        Self { loading: Some(buffer), ..Self::empty(id, def, mode, 0, None) }
    }

    /// A table with the records that it had before the store was opened again.
    pub(crate) fn retained(
        id: TableId,
        def: Arc<TableDef>,
        mode: CopyMode,
        retained: RetainedTable,
        file: Option<&Arc<TablesFile>>,
    ) -> Self {
        let RetainedTable { records, from, .. } = retained;
        let mut table = Self::empty(id, def, mode, from, file);
        table.body = Body::in_memory(records, true);
        if table.saved.is_some() {
            table.begin_first_save();
        }
        table.indexes.want_all();
        table
    }

    /// Applies one change from the entry at `index`. `None` if the records have it already, or have yet to arrive.
    pub(crate) fn change(
        &mut self,
        index: u64,
        effect: &Effect,
        change: RecordChange<'_>,
        file: Option<&Arc<TablesFile>>,
    ) -> Result<Option<Changed>, StoreError> {
        if let Some(buffer) = &mut self.loading {
            if let RecordChange::Clear = change {
                self.become_empty(index, file);
                self.restarted_at = Some(LogIndex(index));
                return Ok(Some(Changed { began_empty: true, ..Changed::default() }));
            }
            buffer.push(index, effect, self.def.shape.version);
            self.view = None;
            return Ok(None);
        }
        if index < self.from {
            return Ok(None);
        }
        self.apply(change).map(Some)
    }

    /// Changes the records themselves.
    pub(crate) fn apply(&mut self, change: RecordChange<'_>) -> Result<Changed, StoreError> {
        self.view = None;
        if let Some(refill) = &mut self.refill {
            refill.since.apply(change);
        }
        let saved = self.saved.is_some();
        let old = match &mut self.body {
            Body::Memory { records, changed } => {
                if saved {
                    changed.note(change);
                }
                apply_to_memory(records, &self.def, change)
            }
            Body::Disk(records) => records.apply(change)?,
        };

        let mut unsaved = UnsavedChanges::default();
        if saved && !matches!(change, RecordChange::Clear) {
            unsaved += UnsavedChanges::one(change.bytes());
        }
        if !self.indexes.is_empty() {
            let upgrade = self.upgrade.as_deref();
            unsaved += self.indexes.note(&self.def, upgrade, change, old.as_ref().map(Row::as_row_ref));
        }
        Ok(Changed { unsaved, old, began_empty: false })
    }

    /// Whether the records were only in the memory of an earlier incarnation.
    pub(crate) fn ended_with_its_incarnation(&self) -> bool {
        self.loading.is_some() && !self.mode.is_on_disk()
    }

    /// All records were deleted in an earlier incarnation, but those written after that were lost with it, so the
    /// table has to be copied.
    pub(crate) fn load_again(&mut self, floor: LogIndex, buffer_bytes: usize) {
        self.loading = Some(CatchUpBuffer::new(floor, buffer_bytes));
        self.view = None;
    }

    /// Once all records of a table are deleted, those that have not arrived no longer matter.
    fn become_empty(&mut self, index: u64, file: Option<&Arc<TablesFile>>) {
        let mut indexes = std::mem::take(&mut self.indexes);
        indexes.clear();
        let (upgrade, layout) = (self.upgrade.take(), Arc::clone(&self.layout));
        *self = Self {
            indexes,
            upgrade,
            layout,
            may_store_indexes: self.may_store_indexes,
            ..Self::empty(self.id, Arc::clone(&self.def), self.mode, index, file)
        };
        self.place_indexes();
    }

    /// Applies a changed definition. Returns entries of indexes that are no longer needed; `None` if nothing has
    /// changed.
    pub(crate) fn follow_definition(&mut self, schema: &Schema, table: &Table) -> Option<Vec<Garbage>> {
        let layout = schema.layout(table);
        // The former versions change with the definition, except when the last of them is dropped.
        let upgraded = self.upgrade.is_some() != table.former.is_empty();
        let is_same = Arc::ptr_eq(&self.def, &table.def) && Arc::ptr_eq(&self.layout, &layout);
        if is_same && upgraded && self.indexes.agree_with(&table.building) {
            return None;
        }
        self.upgrade = (!table.former.is_empty()).then(|| Arc::new(schema.upgrade(table)));
        let is_rewritten = std::mem::replace(&mut self.def, Arc::clone(&table.def)).shape != table.def.shape;
        let before = std::mem::replace(&mut self.layout, layout);
        let before = is_rewritten.then_some(before.as_ref());
        let unused = self.indexes.follow(before, table, &self.layout, self.upgrade.as_deref());
        self.place_indexes();
        Some(unused)
    }

    /// Decides anew which indexes are stored, and ends the present view. An index that has to move is then wanted.
    pub(crate) fn place_indexes(&mut self) {
        // The indexes follow the records into memory, so a change of mode that is cancelled costs no build.
        let is_disc_only =
            (self.mode == CopyMode::DiscOnly || matches!(self.body, Body::Disk(_))) && self.saved.is_some();
        let placement = Placement {
            is_stored: is_disc_only && self.layout.stores_indexes() && self.may_store_indexes,
            runs_migrations: self.upgrade.as_ref().is_some_and(|upgrade| !upgrade.is_automatic()),
        };
        self.indexes.follow_placement(placement, self.records().len() > 0);
        self.view = None;
    }

    /// Installs the records that were copied at log index `at`, and applies the changes after it.
    pub(crate) fn install(
        &mut self,
        loaded: LoadedTable,
        at: LogIndex,
        durable: bool,
    ) -> Result<UnsavedChanges, StoreError> {
        let table = self.def.name.clone();
        let Some(buffer) = &self.loading else { return Err(StoreError::NotLoading { table }) };
        if at < buffer.floor() {
            return Err(StoreError::CopyTooOld { table, at, floor: buffer.floor() });
        }
        let buffer = self.loading.take();
        self.from = at.0 + 1;
        let mut unsaved = UnsavedChanges { keys: loaded.unsaved_keys, bytes: loaded.unsaved_bytes };
        self.take(loaded, durable);
        let buffered = buffer.into_iter().flat_map(CatchUpBuffer::into_effects);
        for (_, effect, record_version) in buffered.filter(|(index, ..)| *index > at.0) {
            on_records(self.records_under(&effect), effect, |effect| {
                if let Some(change) = RecordChange::of(&effect, record_version) {
                    unsaved += self.apply(change)?.unsaved;
                }
                Ok(())
            })?;
        }
        Ok(unsaved)
    }

    /// What [`on_records`] needs for this effect. Holding the records makes each change copy a page.
    pub(crate) fn records_under(&self, effect: &Effect) -> Option<Records> {
        matches!(effect, Effect::DeleteKey { .. }).then(|| self.records())
    }

    /// Replaces the records by those of `loaded`, whatever mode they were gathered for.
    pub(crate) fn take(&mut self, loaded: LoadedTable, durable: bool) {
        self.loading = None;
        self.indexes.want_all();
        self.body = match loaded.records {
            LoadedRecords::Memory { records, changed } => Body::Memory { records, changed },
            LoadedRecords::Disk(records) => Body::Disk(records),
        };
        let unreferred = loaded.tree.map(|tree| tree.generation);
        let generation = unreferred.as_ref().map(Generation::number);
        let wanted = durable && (self.mode.is_on_disk() || matches!(self.body, Body::Disk(_)));
        self.saved = wanted.then_some(Saved { generation, unreferred, in_checkpoint: false });
        if wanted && generation.is_none() {
            self.begin_first_save();
        }
        self.place_indexes();
    }

    /// The present state for readers. Made once per change.
    pub(crate) fn view(&mut self, applied: LogIndex) -> Arc<TableView> {
        if let Some(view) = &self.view {
            return Arc::clone(view);
        }
        let view = Arc::new(TableView {
            id: self.id,
            def: Arc::clone(&self.def),
            layout: Arc::clone(&self.layout),
            mode: self.mode,
            state: self.state(applied),
            records: self.records(),
            indexes: self.indexes.views(),
            upgrade: self.upgrade.clone(),
            added_at: self.added_at,
            restarted_at: self.restarted_at,
            first_save: self.first_save.clone(),
            refill: self.refill.as_ref().map(|refill| Arc::clone(&refill.progress)),
            records_lease: Default::default(),
        });
        self.view = Some(Arc::clone(&view));
        view
    }

    pub(crate) fn state(&self, applied: LogIndex) -> CopyState {
        match &self.loading {
            Some(buffer) => CopyState::Loading { floor: buffer.floor(), buffered_bytes: buffer.bytes() },
            None if self.is_ahead(applied) => {
                CopyState::Loading { floor: LogIndex(self.from.saturating_sub(1)), buffered_bytes: 0 }
            }
            None => CopyState::Ready,
        }
    }

    /// Whether the records are newer than the other tables of this node.
    pub(crate) fn is_ahead(&self, applied: LogIndex) -> bool {
        self.from > applied.0.saturating_add(1)
    }

    pub(crate) fn records(&self) -> Records {
        match &self.body {
            Body::Memory { records, .. } => Records::Memory(records.clone()),
            Body::Disk(records) => Records::Disk(records.clone()),
        }
    }

    /// What the next checkpoint has to write of this table; from now on changes count for the one after it. `None`
    /// if the table does not belong in the checkpoint.
    pub(crate) fn freeze(&mut self, file: &Arc<TablesFile>) -> Option<TableJob> {
        let saved = self.saved.as_mut()?;
        let (work, whole, bytes) = match &mut self.body {
            Body::Memory { records, changed } => {
                let changed = std::mem::take(changed);
                let bytes = records.payload_bytes() as u64;
                if changed.is_whole() && !matches!(self.first_save, FirstSave::Done) {
                    (TableWork::FirstSave(records.clone()), true, bytes)
                } else if changed.is_whole() {
                    (TableWork::Whole(records.clone()), true, bytes)
                } else if changed.has_keys() {
                    (TableWork::Keys { changed, records: records.clone() }, false, bytes)
                } else {
                    (TableWork::Nothing, false, bytes)
                }
            }
            Body::Disk(records) => {
                let changes = records.freeze();
                let whole = changes.is_whole();
                let work = if changes.is_empty() { TableWork::Nothing } else { TableWork::Overlay(changes) };
                (work, whole, records.bytes)
            }
        };
        let mut unreferred = saved.unreferred.take();
        if whole || saved.generation.is_none() {
            unreferred = Some(file.new_generation());
        }
        let generation = unreferred.as_ref().map(Generation::number).or(saved.generation)?;
        saved.generation = Some(generation);
        let reopen = self.mode == CopyMode::DiscOnly || matches!(self.body, Body::Disk(_));
        Some(TableJob { id: self.id, generation, unreferred, from: self.from, bytes, work, reopen })
    }

    /// The checkpoint that [`freeze`](Self::freeze) began is on disk, and so are the records frozen then. Returns
    /// what is no longer needed in memory.
    pub(crate) fn checkpointed(&mut self, generation: u64, disk: Option<Arc<DiskTable>>) -> Option<Body> {
        let saved = self.saved.as_mut()?;
        let is_current = saved.generation == Some(generation);
        saved.in_checkpoint |= is_current;
        if is_current {
            self.end_first_save();
        }

        let disk = disk.filter(|_| is_current)?;
        let records = match &self.body {
            Body::Disk(records) => DiskRecords { disk: Some(disk.into()), frozen: None, ..records.clone() },
            Body::Memory { records, changed } if self.mode == CopyMode::DiscOnly => {
                DiskRecords::from_memory(records, changed, disk)
            }
            Body::Memory { .. } => return None,
        };
        self.view = None;
        Some(std::mem::replace(&mut self.body, Body::Disk(records)))
    }
}

impl Body {
    /// `whole`: no checkpoint has any of the records.
    pub(crate) fn in_memory(records: MemoryTable, whole: bool) -> Self {
        let changed = if whole { DirtyKeys::whole() } else { DirtyKeys::default() };
        Body::Memory { records, changed }
    }
}

/// Changes records in memory and returns what was under the key.
fn apply_to_memory(records: &mut MemoryTable, def: &TableDef, change: RecordChange<'_>) -> Option<Row> {
    match change {
        RecordChange::Put { key, row } => records.insert(key, row),
        RecordChange::Delete { key } => records.remove(key),
        RecordChange::Clear => {
            *records = new_memory(def);
            None
        }
    }
}
