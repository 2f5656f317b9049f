//! Replacing the state of a store by a staged one.

use std::sync::Arc;

use tabularaft_schema::__private::LeanCollect;
use tabularaft_schema::{CopyMode, Table};

use crate::apply::writer_state::{State, Unsaved};
use crate::checkpoint::TablesFile;
use crate::checkpoint::layout::{self, SavedTable, SavedTrees};
use crate::error::StoreError;
use crate::indexes;
use crate::snapshot::staged::Staging;
use crate::store_shared::Shared;

/// Replaces everything but the local tables, first on disk and then in memory.
///
/// The order matters: a checkpoint that was frozen before must neither be written after the new state nor be taken for
/// its tables, so its epoch ends first; and readers see the new state only when a crash can no longer bring the old
/// one back, since the log is about to begin at the new one.
pub(crate) fn install(shared: &Arc<Shared>, staging: Staging) -> Result<(), StoreError> {
    let mut state = shared.lock();
    shared.check_open()?;
    let (snapshot, applied) = (staging.applied(), state.cluster.applied);
    if snapshot < applied {
        return Err(StoreError::SnapshotTooOld { snapshot, applied });
    }
    shared.begin_epoch();
    if let Some(file) = &shared.file {
        let written = write(file, &staging);
        shared.fatal(written)?;
    }
    let replaced = replace(&mut state, staging, shared);
    shared.fatal(replaced)?;
    let indexing = indexes::start_wanted(shared, &mut state);
    shared.fatal(indexing)?;
    state.unsaved = Unsaved::default();
    state.recorder.reset();
    shared.barriers.clear();
    shared.set_checkpointed(state.cluster.applied, state.cluster.applied);
    // Before the view: its history must not seem to reach back over what was skipped.
    shared.history.reset(state.cluster.applied);
    state.publish(shared);
    Ok(())
}

fn write(file: &Arc<TablesFile>, staging: &Staging) -> Result<(), StoreError> {
    let from = staging.cluster.next_index();
    let saved = staging.loaded.values().filter_map(|loaded| {
        let generation = loaded.tree.as_ref()?.generation.number();
        Some((loaded.table(), SavedTable { generation, from, bytes: loaded.bytes }))
    });
    let saved = SavedTrees { tables: saved.lean_collect(), ..SavedTrees::default() };
    let transaction = file.write()?;
    layout::write_meta(file, &transaction, &staging.cluster, &saved)?;
    file.commit(transaction)
}

fn replace(state: &mut State, staging: Staging, shared: &Arc<Shared>) -> Result<(), StoreError> {
    let Staging { cluster, node, mut loaded, .. } = staging;
    state.clear_tables();
    state.retained = None;
    state.node = node;
    let from = cluster.next_index();
    state.cluster = cluster;
    let schema = Arc::clone(&state.cluster.schema);
    for table in schema.tables() {
        let Some(mode) = table.mode_on(&state.node) else { continue };
        if table.def.options.local_content {
            keep_local(state, table, mode, shared)?;
            continue;
        }
        state.await_records(table, mode, crate::entry::position::LogIndex(from.saturating_sub(1)));
        let Some(loaded) = loaded.remove(&table.id) else { continue };
        if let Some(table) = state.tables.get_mut(&table.id) {
            table.take(loaded, shared.file.is_some());
            table.from = from;
        }
        state.follow_copied_mode(table.id, shared)?;
    }
    state.remove_local_tables_without_definition()
}

fn keep_local(state: &mut State, table: &Table, mode: CopyMode, shared: &Shared) -> Result<(), StoreError> {
    if state.tables.contains_key(&table.id) {
        return state.follow_local_mode(table.id, mode, shared);
    }
    state.create_table(table, mode, crate::entry::position::LogIndex(0))
}
