//! The state that the writer changes, and how it becomes a view.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use arc_swap::ArcSwap;
use tabularaft_schema::{NodeName, TableId, TableName};

use crate::checkpoint::{CheckpointJob, Checkpointed, LeaseList, TablesFile, Volume};
use crate::entry::position::{LogIndex, Position};
use crate::history::Recorder;
use crate::lease::LeasedParts;
use crate::os::drop_thread::Garbage;
use crate::replicated::cluster_state::ClusterState;
use crate::replicated::feature_level;
use crate::snapshot::retained_tables::RetainedTables;
use crate::table::local_tables::LocalTables;
use crate::table::state::TableState;
use crate::table::unsaved_changes::UnsavedChanges;
use crate::view::{TableViews, View};

/// Everything behind the writer's lock.
pub(crate) struct State {
    /// This node's name in the schema.
    pub(crate) node: NodeName,
    pub(crate) cluster: ClusterState,
    pub(crate) tables: BTreeMap<TableId, TableState>,
    pub(crate) local: LocalTables,
    pub(crate) file: Option<Arc<TablesFile>>,
    pub(crate) load_buffer_bytes: usize,
    /// Entries up to here were logged before this process had its tables in memory.
    pub(crate) replayed_upto: Option<LogIndex>,
    /// Whether the current entry may date from before this process had its tables in memory. A ram table that such
    /// an entry creates or clears is copied from another node instead of starting empty.
    pub(crate) is_replaying: bool,
    /// Tables that the last store of this process had in memory; kept until the log is applied up to their
    /// position.
    pub(crate) retained: Option<RetainedTables>,
    /// The tables during whose load the last process died. They stay on disk, whatever their mode.
    pub(crate) postponed_loads: BTreeSet<TableId>,
    /// Set by the checkpoint thread when it found changes that were not published yet.
    pub(crate) wake_checkpoint_after_publish: bool,
    pub(crate) unsaved: Unsaved,
    /// How much of the volume the checkpoint that is being written may need.
    pub(crate) saving_bytes: u64,
    /// The changes between the published view and the next one.
    pub(crate) recorder: Recorder,
    /// Dropped after the next view has been published, which may be the last to hold it.
    pub(crate) garbage: Vec<Garbage>,
    /// The view that is published now may be the last to hold the records of a table that was cleared.
    pub(crate) drop_view: bool,
    /// Whether a thread is building indexes.
    pub(crate) indexing: bool,
    /// What the next view gets as its period. The store replaces it without the lock.
    pub(crate) period: Arc<ArcSwap<()>>,
    /// See [`View::system_changes`].
    pub(super) system_changes: u64,
    next_ticket: u64,
    /// Whether anything has changed that readers do not see yet.
    pub(super) staged: bool,
    /// The views of all tables but the changed ones.
    views: TableViews,
    changed: BTreeSet<TableId>,
    /// Tables whose records are newer than the rest; readable once the rest has caught up.
    ahead: BTreeSet<TableId>,
    /// Taken at barriers that are not published yet.
    pub(super) barriers: Vec<(u64, Arc<View>)>,
}

/// What the next checkpoint has to write.
#[derive(Default)]
pub(crate) struct Unsaved {
    /// Anything at all, if only the position.
    pub(crate) anything: bool,
    /// Keys and values of changed records, and changed entries of stored indexes.
    pub(crate) changed_bytes: usize,
    /// How many changes these are.
    pub(crate) changed_keys: u64,
    /// Payloads of log entries, whatever they changed.
    pub(crate) log_bytes: usize,
}

impl Unsaved {
    pub(crate) fn add(&mut self, changes: UnsavedChanges) {
        self.changed_keys += changes.keys;
        self.changed_bytes += changes.bytes;
    }

    /// How much of the volume its checkpoint may need.
    pub(crate) fn needed_on(&self, volume: Volume) -> u64 {
        volume.needed_for(self.changed_keys, self.changed_bytes as u64)
    }
}

impl State {
    pub(crate) fn new(
        node: NodeName,
        cluster: ClusterState,
        file: Option<Arc<TablesFile>>,
        local: LocalTables,
        load_buffer_bytes: usize,
    ) -> Self {
        Self {
            node,
            cluster,
            tables: BTreeMap::new(),
            local,
            file,
            load_buffer_bytes,
            replayed_upto: None,
            is_replaying: false,
            retained: None,
            postponed_loads: BTreeSet::new(),
            wake_checkpoint_after_publish: false,
            unsaved: Unsaved::default(),
            saving_bytes: 0,
            recorder: Recorder::default(),
            garbage: Vec::new(),
            drop_view: false,
            indexing: false,
            period: Arc::default(),
            system_changes: 0,
            next_ticket: 0,
            staged: true,
            views: TableViews::default(),
            changed: BTreeSet::new(),
            ahead: BTreeSet::new(),
            barriers: Vec::new(),
        }
    }

    pub(crate) fn is_staged(&self) -> bool {
        self.staged
    }

    pub(crate) fn applied_index(&self) -> LogIndex {
        self.cluster.applied_index()
    }

    pub(crate) fn next_ticket(&mut self) -> u64 {
        self.next_ticket += 1;
        self.next_ticket
    }

    /// The entry at `position` is in the state now. `first_term`: see [`Store::note_leader`](crate::store::Store::note_leader).
    pub(crate) fn advance(&mut self, position: Position, payload_bytes: usize, first_term: u64) {
        self.staged = true;
        self.recorder.begin_entry(position);
        self.retained.take_if(|retained| retained.upto < position.log_index());
        let is_replayed = self.replayed_upto.is_some_and(|upto| position.log_index() <= upto);
        self.is_replaying = is_replayed || position.term < first_term;
        self.cluster.advance(position);
        self.unsaved.anything = true;
        self.unsaved.log_bytes += payload_bytes;
    }

    /// A table has changed in a way that its next view has to show.
    pub(crate) fn note_changed(&mut self, table: TableId) {
        self.staged = true;
        self.changed.insert(table);
    }

    /// A table has received records that may be newer than the rest.
    pub(crate) fn note_installed(&mut self, table: TableId) {
        self.note_changed(table);
        self.ahead.insert(table);
        self.unsaved.anything = true;
    }

    /// The builder has committed the last entry of a stored index, for which it has read this many entries and bytes. The next
    /// checkpoint makes the index readable.
    pub(crate) fn index_filled(&mut self, id: TableId, ticket: u64, entries: u64, bytes: u64) {
        let Some(table) = self.tables.get_mut(&id) else { return };
        table.indexes.filled(ticket, entries, bytes);
        self.save_soon(id);
    }

    /// A table has changed without a log entry, in a way that a checkpoint should follow at once.
    pub(crate) fn save_soon(&mut self, id: TableId) {
        self.unsaved.anything = true;
        self.wake_checkpoint_after_publish = true;
        self.note_changed(id);
    }

    /// Whether no member can return to a release that would change records without their stored indexes. A store outside of
    /// a cluster has no members.
    pub(super) fn allows_stored_indexes(&self) -> bool {
        let system = &self.cluster.system;
        system.cluster.is_none() || system.feature_level() >= feature_level::STORED_INDEXES
    }

    pub(crate) fn insert_table(&mut self, mut table: TableState) {
        let id = table.id;
        table.may_store_indexes = self.allows_stored_indexes();
        if let Some(known) = self.cluster.schema.table_by_id(id) {
            table.follow_definition(&self.cluster.schema, known);
        }
        if let Some(replaced) = self.tables.insert(id, table) {
            self.garbage.push(Box::new(replaced));
        }
        self.note_installed(id);
    }

    pub(crate) fn remove_table(&mut self, id: TableId) {
        if let Some(table) = self.tables.remove(&id) {
            self.garbage.push(Box::new(table));
            self.note_installed(id);
        }
    }

    /// Replaces all tables but the local ones.
    pub(crate) fn clear_tables(&mut self) {
        let replicated = |table: &&TableState| !table.def.options.local_content;
        let ids: Vec<TableId> = self.tables.values().filter(replicated).map(|table| table.id).collect();
        ids.into_iter().for_each(|id| self.remove_table(id));
    }

    /// The present state for readers.
    pub(super) fn view(&mut self) -> Arc<View> {
        let applied = self.applied_index();
        for id in std::mem::take(&mut self.ahead) {
            let Some(table) = self.tables.get_mut(&id) else { continue };
            table.view = None;
            self.changed.insert(id);
            if table.is_ahead(applied) {
                self.ahead.insert(id);
            }
        }
        while let Some(id) = self.changed.pop_first() {
            let table = self.tables.get_mut(&id);
            self.system_changes += u64::from(
                table.as_ref().is_none_or(|table| table.def.name.starts_with(TableName::RESERVED_PREFIX)),
            );
            self.views.set(id, table.map(|table| table.view(applied)));
        }
        Arc::new(View {
            cluster: self.cluster.clone(),
            tables: self.views.clone(),
            period: self.period.load_full(),
            system_changes: self.system_changes,
        })
    }

    /// Keeps a lease of the present state under the barrier's token.
    pub(crate) fn take_barrier(&mut self, token: u64, leases: &mut LeaseList) {
        let view = self.view().leased(leases, &|_| Some(LeasedParts::Records));
        self.barriers.push((token, view));
    }

    /// Returns what has changed since the last checkpoint; `None` if nothing has. Costs a little per table and
    /// nothing per record.
    pub(crate) fn freeze(&mut self, file: &Arc<TablesFile>) -> Option<CheckpointJob> {
        if !std::mem::take(&mut self.unsaved).anything {
            return None;
        }

        let mut job = CheckpointJob::new(self.cluster.clone(), Vec::new());
        for table in self.tables.values_mut() {
            let records = table.freeze(file);
            let generation = records.as_ref().map(|records| records.generation);
            table.indexes.freeze(table.id, &table.def, generation, file, &mut job.indexes);
            job.tables.extend(records);
        }
        Some(job)
    }

    /// Whether opening the store again restores the table's records.
    pub(crate) fn is_in_checkpoint(&self, id: TableId) -> bool {
        let saved = self.tables.get(&id).and_then(|table| table.saved.as_ref());
        saved.is_some_and(|saved| saved.in_checkpoint)
    }

    /// Records what a checkpoint has written. The state must not have been replaced since the checkpoint began.
    pub(crate) fn checkpointed(&mut self, checkpointed: Checkpointed) {
        for (id, (generation, disk)) in checkpointed.tables {
            let Some(table) = self.tables.get_mut(&id) else { continue };
            if let Some(before) = table.checkpointed(generation, disk) {
                self.garbage.push(Box::new(before));
            }
            if table.view.is_none() {
                self.changed.insert(id);
            }
        }

        for table in self.tables.values_mut() {
            let unused = table.indexes.checkpointed(&checkpointed.indexes);
            if !unused.is_empty() {
                self.garbage.extend(unused);
                table.view = None;
                self.changed.insert(table.id);
            }
        }
    }
}
