//! Brings a copied table up to date with the log, before the table is installed and without the writer's lock.

use bytes::Bytes;
use tabularaft_schema::{Schema, SchemaError, TableId};

use super::loaded_table::{LoadedRecords, LoadedTable};
use crate::apply::applier::Applier;
use crate::checkpoint::GenerationWriter;
use crate::entry::batch::Batch;
use crate::entry::effect::Effect;
use crate::entry::position::{LogIndex, Position};
use crate::error::StoreError;
use crate::replicated::cluster_state::ClusterState;
use crate::store::Store;
use crate::table::key_deletion::on_records;
use crate::table::record_change::RecordChange;
use crate::table::view::Records;

/// A complete copy that takes the log entries after its source's view. After an error it must be dropped.
///
/// It must decide as [`Applier::apply`] does which entries count, and which record version a row gets. So it follows the
/// source's schema and last batch through the same entries.
#[doc(hidden)]
pub struct CatchUp {
    table: LoadedTable,
    /// Only `applied`, `last_batch` and `schema` follow the log.
    cluster: ClusterState,
}

impl CatchUp {
    /// `snapshot` is that of the view from which the table was copied.
    ///
    /// # Errors
    /// The bytes are no snapshot that this build reads.
    pub fn new(table: LoadedTable, snapshot: &[u8]) -> Result<Self, StoreError> {
        let cluster = ClusterState::unseal(snapshot).map_err(|source| StoreError::Snapshot { source })?;
        Ok(Self { table, cluster })
    }

    /// The last entry that the view of this `snapshot` has applied.
    ///
    /// # Errors
    /// As [`CatchUp::new`].
    pub fn position_of(snapshot: &[u8]) -> Result<Option<Position>, StoreError> {
        let cluster = ClusterState::unseal(snapshot).map_err(|source| StoreError::Snapshot { source })?;
        Ok(cluster.applied)
    }

    /// The table that this is a copy of.
    pub fn table(&self) -> TableId {
        self.table.id
    }

    /// The log index up to which the copy has all changes.
    pub fn applied_index(&self) -> LogIndex {
        self.cluster.applied_index()
    }

    /// Takes the next entry of the log, which must be committed. `payload` is `None` if the entry carries no batch.
    ///
    /// # Errors
    /// The entry is not the next one, cannot be read, or clears the table; or the copy cannot be read from the disk.
    pub fn apply(&mut self, position: Position, payload: Option<&Bytes>) -> Result<(), StoreError> {
        let expected = self.cluster.next_index();
        if position.index != expected {
            return Err(StoreError::Gap { expected, found: position.index });
        }
        self.cluster.applied = Some(position);

        let Some(payload) = payload else { return Ok(()) };
        let batch = Batch::decode(payload).map_err(|source| StoreError::Batch { position, source })?;
        if self.cluster.admit(&batch, position).is_err() {
            return Ok(());
        }
        for effect in batch.effects {
            match &effect {
                Effect::Schema(change) => self.follow_schema(self.cluster.schema.apply(change)),
                Effect::Layout(change) => self.follow_schema(self.cluster.schema.apply_layout(change)),
                _ if effect.table() == Some(self.table.id) => self.apply_effect(effect)?,
                _ => {}
            }
        }
        Ok(())
    }

    /// Whether the changes that only the memory has are as many as a checkpoint takes.
    pub fn should_save(&self, store: &Store) -> bool {
        let volume = store.volume();
        let needed_bytes = volume.needed_for(self.table.unsaved_keys, self.table.unsaved_bytes as u64);
        self.table.unsaved_bytes >= store.shared().options.checkpoint_bytes.max(1)
            || needed_bytes >= volume.step_bytes()
    }

    /// Writes those changes into the copy on disk. The caller must not hold the writer.
    ///
    /// # Errors
    /// The volume has no room, the disk failed, or the store was closed.
    pub fn save(&mut self, store: &Store) -> Result<(), StoreError> {
        let shared = store.shared();
        let Some(file) = &shared.file else { return Ok(()) };
        let Some(tree) = self.table.tree.take() else { return Ok(()) };

        let changes = match &mut self.table.records {
            LoadedRecords::Memory { records, changed } => std::mem::take(changed).changes_in(records),
            LoadedRecords::Disk(records) => std::mem::take(&mut records.pending),
        };
        let mut writer = GenerationWriter::resume(file, tree.room, tree.generation);
        writer.apply(&changes)?;
        drop(changes);

        let (tree, disk) = writer.finish()?;
        self.table.tree = Some(tree);
        self.table.unsaved_keys = 0;
        self.table.unsaved_bytes = 0;
        if let LoadedRecords::Disk(records) = &mut self.table.records {
            records.disk = Some(disk.into());
        }

        // The other disc-only tables read the file as of the last checkpoint. Until the next checkpoint they keep the
        // pages that were just replaced from being reused.
        shared.lock().unsaved.anything = true;
        store.checkpoint_now(true)
    }

    /// Installs the copy, and returns its log index. The caller knows that the table has not changed between its
    /// source's view and `unchanged_upto`.
    ///
    /// # Errors
    /// As [`Applier::install_table`].
    pub fn install(self, writer: &mut Applier<'_>, unchanged_upto: LogIndex) -> Result<LogIndex, StoreError> {
        let at = self.applied_index().max(unchanged_upto);
        writer.install_table(self.table, at)?;
        Ok(at)
    }

    /// A change that is invalid has no effect.
    fn follow_schema(&mut self, next: Result<Option<Schema>, SchemaError>) {
        if let Ok(Some(next)) = next {
            self.cluster.schema = next.into();
        }
    }

    fn apply_effect(&mut self, effect: Effect) -> Result<(), StoreError> {
        let Some(table) = self.cluster.schema.table_by_id(self.table.id) else { return Ok(()) };
        if matches!(effect, Effect::Clear { .. }) {
            let floor = self.applied_index();
            let at = LogIndex(floor.0.saturating_sub(1));
            return Err(StoreError::CopyTooOld { table: table.def.name.clone(), at, floor });
        }

        let record_version = table.def.shape.version;
        let records = matches!(effect, Effect::DeleteKey { .. }).then(|| self.records());
        on_records(records, effect, |effect| self.change_record(&effect, record_version))
    }

    fn change_record(&mut self, effect: &Effect, record_version: u32) -> Result<(), StoreError> {
        let Some(change) = RecordChange::of(effect, record_version) else { return Ok(()) };
        match &mut self.table.records {
            LoadedRecords::Memory { records, changed } => {
                changed.note(change);
                match change {
                    RecordChange::Put { key, row } => drop(records.insert(key, row)),
                    RecordChange::Delete { key } => drop(records.remove(key)),
                    RecordChange::Clear => unreachable!("a catch-up ends at a clearing"),
                }
            }
            LoadedRecords::Disk(records) => drop(records.apply(change)?),
        }
        if self.table.tree.is_some() {
            self.table.unsaved_keys += 1;
            self.table.unsaved_bytes += effect.bytes_max();
        }
        Ok(())
    }

    fn records(&self) -> Records {
        match &self.table.records {
            LoadedRecords::Memory { records, .. } => Records::Memory(records.clone()),
            LoadedRecords::Disk(records) => Records::Disk(records.clone()),
        }
    }
}
