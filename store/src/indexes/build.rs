//! Starting the builds of indexes, and the thread that runs them while the tables are read and written.

use std::sync::Arc;
use std::time::Duration;

use tabularaft_schema::TableId;

use super::build_room::PostponedBuilds;
use super::disk_build::{DiskBuild, DiskBuildStep};
use super::memory_build::MemoryBuild;
use crate::apply::writer_state::State;
use crate::error::StoreError;
use crate::os::threads::{Step, Worker};
use crate::sort::is_lack_of_descriptors;
use crate::store_shared::Shared;
use crate::table::state::TableState;

/// A table with at most this many records is indexed in memory at once, under the writer's lock.
const RECORDS_AT_ONCE: u64 = 1_000;
/// How often the volume is measured while all builds wait for room.
const ROOM_POLL: Duration = Duration::from_millis(100);
/// How many of these polls a build waits after the process had no file descriptor for it.
const POLLS_BEFORE_RETRY: u32 = 20;

/// Builds all missing indexes: those of small tables at once, the others in a thread.
pub(crate) fn start_wanted(shared: &Arc<Shared>, state: &mut State) -> Result<(), StoreError> {
    let all: Vec<TableId> = wanting(state).map(|table| table.id).collect();
    start_wanted_of(shared, state, &all)
}

/// As [`start_wanted`], if only these tables have changed.
pub(crate) fn start_wanted_of(
    shared: &Arc<Shared>,
    state: &mut State,
    tables: &[TableId],
) -> Result<(), StoreError> {
    let mut needs_thread = false;
    for &id in tables {
        let table = state.tables.get(&id).filter(|table| wants_building(table));
        if table.is_some_and(|table| table.records().len() <= RECORDS_AT_ONCE) {
            while let Some(build) = MemoryBuild::begin(state, id) {
                build.run_under_lock(state)?;
            }
        }
        needs_thread |= state.tables.get(&id).is_some_and(wants_building);
    }
    if !needs_thread || std::mem::replace(&mut state.indexing, true) {
        return Ok(());
    }

    let builder = IndexBuilder {
        shared: Arc::clone(shared),
        on_disk: None,
        postponed: PostponedBuilds::default(),
        polls_to_skip: 0,
    };
    let running = shared.options.threads.start("tabularaft-index", Box::new(builder));
    shared.refills.lock().push(running.map_err(StoreError::from_io)?);
    Ok(())
}

/// The tables with records and with an index to be built.
fn wanting(state: &State) -> impl Iterator<Item = &TableState> {
    state.tables.values().filter(|table| wants_building(table))
}

fn wants_building(table: &TableState) -> bool {
    table.loading.is_none() && table.indexes.wants_building()
}

/// Builds indexes until none is missing. A step is a whole build in memory, or a slice of a build on disk.
struct IndexBuilder {
    shared: Arc<Shared>,
    on_disk: Option<DiskBuild>,
    postponed: PostponedBuilds,
    /// No build on disk begins until this is 0.
    polls_to_skip: u32,
}

/// What the next step of the [`IndexBuilder`] does.
enum Work {
    InMemory(Box<MemoryBuild>),
    OnDisk,
    Waiting,
    Nothing,
}

impl Worker for IndexBuilder {
    fn step(&mut self, waits: bool) -> Step {
        let stepped = match self.next_work() {
            Work::InMemory(build) => build.run(&self.shared).map(|()| Step::Worked),
            Work::OnDisk => self.step_on_disk(),
            Work::Waiting => {
                self.shared.measure_volume();
                self.polls_to_skip = self.polls_to_skip.saturating_sub(1);
                Ok(Step::Idle)
            }
            Work::Nothing => Ok(Step::Ended),
        };

        match stepped {
            Ok(Step::Idle) if waits => {
                std::thread::sleep(ROOM_POLL);
                Step::Idle
            }
            Ok(step) => step,
            Err(StoreError::Closed | StoreError::Poisoned { .. }) => Step::Ended,
            Err(error) => {
                tracing::error!(%error, "a secondary index could not be built");
                self.shared.poison(error);
                Step::Ended
            }
        }
    }
}

impl IndexBuilder {
    fn next_work(&mut self) -> Work {
        let shared = Arc::clone(&self.shared);
        let mut state = shared.lock();
        let was_staged = state.is_staged();

        let work = if shared.control.is_stopped() { Work::Nothing } else { self.choose_work(&mut state) };
        // Under the same lock as the choice: whoever wants a build after this starts another thread.
        state.indexing = !matches!(work, Work::Nothing);
        state.publish_own(&shared, was_staged);
        work
    }

    /// Builds in memory come first, since a build on disk loses nothing by a pause and may take hours.
    fn choose_work(&mut self, state: &mut State) -> Work {
        let in_memory = wanting(state).find(|table| table.indexes.wants_memory_build()).map(|table| table.id);
        if let Some(build) = in_memory.and_then(|id| MemoryBuild::begin(state, id)) {
            return Work::InMemory(Box::new(build));
        }
        // A store that has failed writes nothing, and builds its stored indexes after its next start.
        if self.shared.check().is_err() {
            return Work::Nothing;
        }

        if self.on_disk.is_none() && self.polls_to_skip == 0 {
            let free_bytes = self.shared.volume.get().free_bytes;
            let due = wanting(state)
                .find(|table| table.indexes.wants_stored_build() && self.postponed.is_due(table, free_bytes))
                .map(|table| table.id);
            self.on_disk = due.and_then(|id| DiskBuild::begin(&self.shared, state, id));
        }
        match self.on_disk {
            Some(_) => Work::OnDisk,
            None if wanting(state).next().is_some() => Work::Waiting,
            None => Work::Nothing,
        }
    }

    fn step_on_disk(&mut self) -> Result<Step, StoreError> {
        let Some(mut build) = self.on_disk.take() else { return Ok(Step::Worked) };

        match build.step(&self.shared) {
            Ok(DiskBuildStep::Continues) => self.on_disk = Some(build),
            Ok(DiskBuildStep::Ended) => self.postponed.forget(build.table()),
            Ok(DiskBuildStep::LacksRoom { needed_bytes }) => {
                build.postpone(&self.shared, needed_bytes, &mut self.postponed);
                return Ok(Step::Idle);
            }
            Err(error) if is_lack_of_descriptors(&error) => {
                tracing::warn!(%error, "the build of a stored index begins again in a moment");
                build.give_up(&self.shared, |_| ());
                self.polls_to_skip = POLLS_BEFORE_RETRY;
                return Ok(Step::Idle);
            }
            Err(error) => return Err(error),
        }
        Ok(Step::Worked)
    }
}
