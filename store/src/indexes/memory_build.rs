//! Building an index in memory from the records of a view, while the table is read and written.

use std::ops::ControlFlow;
use std::sync::Arc;

use tabularaft_schema::{IndexValues, TableDef, TableId, Upgrade};

use super::build_progress::{log_progress, records_per_log_line};
use super::entries::values_of;
use super::entry_set::{EntrySet, is_packed};
use super::shared_keys::SharedKeys;
use super::table_indexes::Begun;
use crate::apply::writer_state::State;
use crate::error::StoreError;
use crate::maps::OrderedBuilder;
use crate::os::drop_thread::Garbage;
use crate::sort::SortBuffer;
use crate::store_shared::Shared;
use crate::table::bounds::ALL_KEYS;
use crate::table::load_marker::LoadMarker;
use crate::table::row::RowRef;
use crate::table::view::Records;

/// How many records are read between two checks whether the index is still wanted.
const RECORDS_PER_LOOK: u64 = 4_096;
/// At most this many changes are applied under the writer's lock; if there are more, they are applied without it
/// first.
const CHANGES_AT_ONCE: usize = 256;
/// Rounds of applying changes without the lock; each takes less time than the one before, unless the writer is as
/// fast.
const ROUNDS_MAX: usize = 64;

/// An index to be built in memory, from records that no longer change.
pub(super) struct MemoryBuild {
    table: TableId,
    def: Arc<TableDef>,
    upgrade: Option<Arc<Upgrade>>,
    records: Records,
    begun: Begun,
}

impl MemoryBuild {
    /// Begins the next build in memory that the table wants.
    pub(super) fn begin(state: &mut State, id: TableId) -> Option<Self> {
        let ticket = state.next_ticket();
        let table = state.tables.get_mut(&id)?;
        let records = table.records();
        let begun = table.indexes.begin(ticket, records.len())?;
        table.view = None;

        let build =
            Self { table: id, def: Arc::clone(&table.def), upgrade: table.upgrade.clone(), records, begun };
        state.note_changed(id);
        Some(build)
    }

    /// Builds the index of a small table, while the caller holds the writer's lock.
    pub(super) fn run_under_lock(&self, state: &mut State) -> Result<(), StoreError> {
        let entries = self.read(|| false)?.unwrap_or_default();
        self.finish(state, entries);
        Ok(())
    }

    /// Builds the index beside the writer, unless the store is closed meanwhile.
    pub(super) fn run(&self, shared: &Shared) -> Result<(), StoreError> {
        // The indexes of a table in memory are the peak of its load.
        let _marker = match &self.records {
            Records::Memory(records) => {
                LoadMarker::set(&shared.options, self.table, records.payload_bytes() as u64)
            }
            Records::Disk(_) => None,
        };

        self.log_progress(0);
        let Some(entries) = self.read(|| self.is_given_up(shared))? else { return Ok(()) };

        self.hand_over(shared, entries);
        tracing::info!(table = %self.def.name, index = self.begun.name, "the build of a secondary index has ended");
        Ok(())
    }

    /// A cancelled build must not go on to fill the memory.
    fn is_given_up(&self, shared: &Shared) -> bool {
        let state = shared.lock();
        let keys =
            state.tables.get(&self.table).and_then(|table| table.indexes.keys_of_build(self.begun.ticket));
        keys.is_none() || shared.control.is_stopped()
    }

    /// The entries of all records; `None` if reading was stopped.
    fn read(&self, is_stopped: impl Fn() -> bool) -> Result<Option<EntrySet>, StoreError> {
        let mut unsorted = Unsorted::default();
        let mut values = IndexValues::default();
        let mut log_at = records_per_log_line(self.records.len());
        let mut number = 0;
        let mut was_stopped = false;

        self.records.visit(ALL_KEYS, &mut |key, row| {
            if number % RECORDS_PER_LOOK == 0 {
                was_stopped = is_stopped();
                if was_stopped {
                    return ControlFlow::Break(());
                }
                self.begun.progress.reached(number);
            }
            if number == log_at {
                self.log_progress(number);
                log_at += records_per_log_line(self.records.len());
            }

            values_of(&self.def, self.upgrade.as_deref(), &self.begun.keys, row, &mut values);
            values.iter().for_each(|value| unsorted.push(value, key));
            number += 1;
            ControlFlow::Continue(())
        })?;
        Ok((!was_stopped).then(|| unsorted.sorted()))
    }

    /// Applies the changes made meanwhile: in rounds without the lock, until so few are left that the last round hardly
    /// delays the writer.
    fn hand_over(&self, shared: &Shared, mut entries: EntrySet) {
        for round in 0.. {
            let mut state = shared.lock();
            let Some(table) = state.tables.get_mut(&self.table) else { return };
            let Some(waiting) = table.indexes.changes(self.begun.ticket) else { return };
            if waiting <= CHANGES_AT_ONCE || round == ROUNDS_MAX {
                let was_staged = state.is_staged();
                self.finish(&mut state, entries);
                state.publish_own(shared, was_staged);
                return;
            }

            let changes = table.indexes.take_changes(self.begun.ticket).unwrap_or_default();
            drop(state);
            changes.apply_to(&mut entries);
        }
    }

    /// Applies the changes that are left, and makes the index readable.
    fn finish(&self, state: &mut State, mut entries: EntrySet) {
        let Some(table) = state.tables.get_mut(&self.table) else { return };
        table.indexes.take_changes(self.begun.ticket).unwrap_or_default().apply_to(&mut entries);
        let given_up = table.indexes.built(self.begun.ticket, entries);
        table.view = None;

        state.garbage.extend(given_up.map(|entries| Box::new(entries) as Garbage));
        state.note_changed(self.table);
    }

    fn log_progress(&self, records: u64) {
        log_progress(&self.def.name, &self.begun.name, records, self.records.len());
    }
}

/// Entries in the order of the records.
#[derive(Default)]
struct Unsorted {
    packed: SortBuffer,
    /// Those of long keys, which need no sorting.
    shared: Option<Box<SharedKeys>>,
}

impl Unsorted {
    fn push(&mut self, value: &[u8], storage_key: &[u8]) {
        match is_packed(storage_key) {
            true => self.packed.push(value, storage_key),
            false => self.shared.get_or_insert_default().insert(value, storage_key),
        }
    }

    /// Sorting first builds a map several times faster than inserting in any order, and as small as it can be.
    fn sorted(mut self) -> EntrySet {
        self.packed.sort();

        let mut builder = OrderedBuilder::new();
        for entry in self.packed.entries() {
            // A record has each of its values once, and no two records have one storage key.
            let pushed = builder.push(entry, RowRef::EMPTY);
            debug_assert!(pushed.is_ok(), "entries are distinct");
        }
        EntrySet { packed: builder.finish(), shared: self.shared }
    }
}
