//! Building indexes from the records of a view, while the table is read and written.

use std::sync::Arc;

use tabularaft_schema::{IndexValues, TableDef, TableId, Upgrade};

use super::entries::values_of;
use super::entry_set::{EntrySet, is_packed};
use super::shared_keys::SharedKeys;
use super::table_indexes::Begun;
use crate::apply::writer_state::State;
use crate::error::StoreError;
use crate::maps::{OrderedBuilder, leading_number};
use crate::os::drop_thread::Garbage;
use crate::os::threads::{Step, Worker};
use crate::store_shared::Shared;
use crate::table::bounds::ALL_KEYS;
use crate::table::row::RowRef;
use crate::table::state::TableState;
use crate::table::view::Records;

/// A table with at most this many records is indexed at once, under the writer's lock.
const RECORDS_AT_ONCE: u64 = 1_000;
/// How many records are read between two checks whether the store is being closed.
const RECORDS_PER_LOOK: u64 = 1_024;
/// The log shows the progress after each tenth of the records, but not more often than after this many.
const RECORDS_PER_LOG_LINE_MIN: u64 = 50_000;
/// At most this many changes are applied under the writer's lock; if there are more, they are applied without it
/// first.
const CHANGES_AT_ONCE: usize = 256;
/// Rounds of applying changes without the lock; each takes less time than the one before, unless the writer is as
/// fast.
const ROUNDS_MAX: usize = 64;

/// An index to be built, from records that no longer change.
struct Job {
    table: TableId,
    def: Arc<TableDef>,
    upgrade: Option<Arc<Upgrade>>,
    records: Records,
    begun: Begun,
}

impl Job {
    fn log_progress(&self, records: u64) {
        tracing::info!(
            table = %self.def.name,
            index = self.begun.name,
            records,
            records_total = self.records.len(),
            "a secondary index is being built"
        );
    }
}

/// Builds all missing indexes: those of small tables at once, the others in a thread.
pub(crate) fn start_wanted(shared: &Arc<Shared>, state: &mut State) -> Result<(), StoreError> {
    let all = wanting(state);
    start_wanted_of(shared, state, &all)
}

/// As [`start_wanted`], if only these tables have changed.
pub(crate) fn start_wanted_of(
    shared: &Arc<Shared>,
    state: &mut State,
    tables: &[TableId],
) -> Result<(), StoreError> {
    let mut large = false;
    for &id in tables {
        if !state.tables.get(&id).is_some_and(wants_building) {
            continue;
        }
        if state.tables.get(&id).is_some_and(|table| table.records().len() > RECORDS_AT_ONCE) {
            large = true;
            continue;
        }
        while let Some(job) = begin(state, id) {
            let entries = read(&job, || false)?.unwrap_or_default();
            finish(state, &job, entries);
        }
    }
    if !large || std::mem::replace(&mut state.indexing, true) {
        return Ok(());
    }
    let builder = Box::new(IndexBuilder { shared: Arc::clone(shared) });
    let running = shared.options.threads.start("tabularaft-index", builder).map_err(StoreError::from_io)?;
    shared.refills.lock().push(running);
    Ok(())
}

/// The tables with records and with an index to be built.
fn wanting(state: &State) -> Vec<TableId> {
    state.tables.values().filter(|table| wants_building(table)).map(|table| table.id).collect()
}

fn wants_building(table: &TableState) -> bool {
    table.loading.is_none() && table.indexes.wants_building()
}

fn begin(state: &mut State, id: TableId) -> Option<Job> {
    let ticket = state.next_ticket();
    let table = state.tables.get_mut(&id)?;
    let records = table.records();
    let begun = table.indexes.begin(ticket, records.len())?;
    table.view = None;
    let job = Job { table: id, def: Arc::clone(&table.def), upgrade: table.upgrade.clone(), records, begun };
    state.note_changed(id);
    Some(job)
}

/// Builds one index in each step, until none is missing.
struct IndexBuilder {
    shared: Arc<Shared>,
}

impl Worker for IndexBuilder {
    fn step(&mut self, _waits: bool) -> Step {
        let shared = self.shared.as_ref();
        let Some(job) = next(shared) else { return Step::Ended };
        job.log_progress(0);
        let built = read(&job, || shared.control.is_stopped());
        match built {
            Ok(Some(entries)) => {
                hand_over(shared, &job, entries);
                tracing::info!(table = %job.def.name, index = job.begun.name, "the build of a secondary index has ended");
            }
            Ok(None) => return Step::Ended,
            Err(error) => {
                tracing::error!(%error, table = %job.def.name, index = job.begun.name, "a secondary index could not be built");
                shared.poison(error);
                return Step::Ended;
            }
        }
        Step::Worked
    }
}

fn next(shared: &Shared) -> Option<Job> {
    let mut state = shared.lock();
    let was_staged = state.is_staged();
    let id = wanting(&state).first().copied();
    let job = id.filter(|_| !shared.control.is_stopped()).and_then(|id| begin(&mut state, id));
    state.indexing = job.is_some();
    state.publish_own(shared, was_staged);
    job
}

/// The entries of all records; `None` if reading was stopped.
fn read(job: &Job, is_stopped: impl Fn() -> bool) -> Result<Option<EntrySet>, StoreError> {
    let mut unsorted = Unsorted::default();
    let mut values = IndexValues::default();
    let records_per_log_line = (job.records.len() / 10).max(RECORDS_PER_LOG_LINE_MIN);
    let mut log_at = records_per_log_line;
    for (number, record) in (0..).zip(job.records.range(ALL_KEYS, false, None)) {
        if number % RECORDS_PER_LOOK == 0 {
            if is_stopped() {
                return Ok(None);
            }
            job.begun.progress.reached(number);
        }
        if number == log_at {
            job.log_progress(number);
            log_at += records_per_log_line;
        }
        let record = record?;
        values_of(&job.def, job.upgrade.as_deref(), &job.begun.keys, record.row(), &mut values);
        values.iter().for_each(|value| unsorted.push(value, record.key()));
    }
    Ok(Some(unsorted.sorted()))
}

/// Applies the changes made meanwhile: in rounds without the lock, until so few are left that the last round hardly
/// delays the writer.
fn hand_over(shared: &Shared, job: &Job, mut entries: EntrySet) {
    for round in 0.. {
        let mut state = shared.lock();
        let Some(table) = state.tables.get_mut(&job.table) else { return };
        let Some(waiting) = table.indexes.changes(job.begun.ticket) else { return };
        if waiting <= CHANGES_AT_ONCE || round == ROUNDS_MAX {
            let was_staged = state.is_staged();
            finish(&mut state, job, entries);
            state.publish_own(shared, was_staged);
            return;
        }
        let changes = table.indexes.take_changes(job.begun.ticket).unwrap_or_default();
        drop(state);
        changes.apply_to(&mut entries);
    }
}

/// Applies the changes that are left, and makes the index readable.
fn finish(state: &mut State, job: &Job, mut entries: EntrySet) {
    let Some(table) = state.tables.get_mut(&job.table) else { return };
    table.indexes.take_changes(job.begun.ticket).unwrap_or_default().apply_to(&mut entries);
    let given_up = table.indexes.built(job.begun.ticket, entries);
    table.view = None;
    state.garbage.extend(given_up.map(|entries| Box::new(entries) as Garbage));
    state.note_changed(job.table);
}

/// Entries in the order of the records, side by side in one allocation.
#[derive(Default)]
struct Unsorted {
    bytes: Vec<u8>,
    places: Vec<Slice>,
    /// Those of long keys, which need no sorting.
    shared: Option<Box<SharedKeys>>,
}

/// The place of an entry in the bytes.
#[derive(Clone, Copy)]
struct Slice {
    /// Eight bytes of the entry after those that all entries share: most comparisons need no more.
    head: u64,
    start: usize,
    end: usize,
}

impl Unsorted {
    fn push(&mut self, value: &[u8], storage_key: &[u8]) {
        if !is_packed(storage_key) {
            return self.shared.get_or_insert_default().insert(value, storage_key);
        }
        let start = self.bytes.len();
        self.bytes.extend_from_slice(value);
        self.bytes.extend_from_slice(storage_key);
        self.places.push(Slice { head: 0, start, end: self.bytes.len() });
    }

    /// Sorting first builds a map several times faster than inserting in any order, and as small as it can be.
    fn sorted(mut self) -> EntrySet {
        let bytes = &self.bytes;
        let at = |place: &Slice| bytes.get(place.start..place.end).unwrap_or_default();
        let shared = self.places.first().map_or(0, |first| {
            let common = |entry: &[u8], max: usize| {
                at(first).iter().zip(entry).take(max).take_while(|(a, b)| a == b).count()
            };
            self.places.iter().fold(at(first).len(), |shared, place| common(at(place), shared))
        });
        for place in &mut self.places {
            place.head = leading_number(bytes.get(place.start + shared..place.end).unwrap_or_default());
        }
        self.places.sort_unstable_by(|a, b| a.head.cmp(&b.head).then_with(|| at(a).cmp(at(b))));
        let mut builder = OrderedBuilder::new();
        for place in &self.places {
            // A record has each of its values once, and no two records have one storage key.
            let pushed = builder.push(at(place), RowRef::EMPTY);
            debug_assert!(pushed.is_ok(), "entries are distinct");
        }
        EntrySet { packed: builder.finish(), shared: self.shared }
    }
}
