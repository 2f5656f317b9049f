//! Opening a store.

use std::path::Path;
use std::sync::Arc;

use tabularaft_schema::{CopyMode, Table, TableId};

use crate::apply::writer_state::{State, Unsaved};
use crate::checkpoint::layout::SavedTable;
use crate::checkpoint::{self, DiskTable, LoadedCheckpoint, StoreFailure, TablesFile};
use crate::data_dir::TABLES;
use crate::entry::position::{LogIndex, Position};
use crate::error::StoreError;
use crate::history::Recorder;
use crate::options::StoreOptions;
use crate::replicated::cluster_state::ClusterState;
use crate::snapshot::retained_tables::RetainedTables;
use crate::table::disk_records::DiskRecords;
use crate::table::load_marker::LoadMarker;
use crate::table::local_file;
use crate::table::local_tables::LocalTables;
use crate::table::state::{Body, Saved, TableState};

/// The checkpoint and the file of the local tables may each raise an alarm.
const ALARMS_MAX: usize = 2;

/// The state as of the last checkpoint, and where its files report their failure.
///
/// A page that fails its verification meanwhile leaves a marker, so the next attempt makes the full check. That check
/// confirms the damage, or shows that the alarm was false.
pub(crate) fn open(
    options: &StoreOptions,
    retained: Option<&RetainedTables>,
) -> Result<(State, Arc<StoreFailure>), StoreError> {
    let mut alarms = 0;
    let mut is_salvaged = false;
    loop {
        let failure = Arc::new(StoreFailure::new(options.on_change.clone()));
        match attempt(options, &failure, retained.cloned()) {
            Err(_) if failure.damage().is_some() && alarms < ALARMS_MAX => alarms += 1,
            Err(StoreError::Damaged { ref file, .. }) if !is_salvaged && salvage(file, options) => {
                is_salvaged = true
            }
            opened => return opened.map(|state| (state, failure)),
        }
    }
}

/// Whether the damaged file is the checkpoint, and has been replaced by an intact one with all records.
fn salvage(file: &Path, options: &StoreOptions) -> bool {
    options.dir.as_ref().is_some_and(|dir| dir.join(TABLES) == file)
        && checkpoint::salvage(file, &options.files)
}

fn attempt(
    options: &StoreOptions,
    failure: &Arc<StoreFailure>,
    retained: Option<RetainedTables>,
) -> Result<State, StoreError> {
    let file = options.dir.as_deref().map(|dir| open_file(dir, options, failure)).transpose()?;
    if let Some(file) = &file {
        local_file::check(file, options, failure)?;
    }
    let local = LocalTables::new(file.clone(), options, failure);
    let loaded = file.as_ref().map(checkpoint::load).transpose()?.flatten();
    let cluster = loaded.as_ref().map_or_else(ClusterState::default, |loaded| loaded.cluster.clone());
    if let (Some(file), Some(purged)) = (&file, options.purged_upto) {
        reaches(file.path(), cluster.applied.map(Position::log_index), purged)?;
    }
    let mut state = State::new(options.node.clone(), cluster, file, local, options.load_buffer_bytes);
    // Tables that are newer than both log and checkpoint are dropped: the log may get other entries up to there.
    let reached = state.applied_index().max(options.replayed_upto.unwrap_or_default());
    state.retained = retained.filter(|retained| retained.upto <= reached);
    if let Some(retained) = &mut state.retained {
        retained.keep_newer_than(state.cluster.applied);
        state.local.version = retained.local_version;
    }
    state.replayed_upto = state.retained.as_ref().map(|retained| retained.upto).or(options.replayed_upto);
    state.postponed_loads = LoadMarker::found(options)?;
    if let Some(loaded) = loaded {
        load_tables(&mut state, &loaded, options)?;
    }
    state.unsaved = Unsaved::default();
    state.recorder = Recorder::new(options.history_bytes);
    Ok(state)
}

fn open_file(
    dir: &Path,
    options: &StoreOptions,
    failure: &Arc<StoreFailure>,
) -> Result<Arc<TablesFile>, StoreError> {
    options.files.ensure_dir(dir).map_err(|error| StoreError::io("creating", dir, error))?;
    crate::sort::remove_leftovers(dir, options.files.as_ref())?;
    checkpoint::open_compacted(
        &dir.join(TABLES),
        &options.files,
        options.cache_bytes,
        failure,
        options.compacts,
    )
}

/// Checks that the checkpoint covers everything that was purged from the log; otherwise this node has lost it.
fn reaches(file: &Path, reached: Option<LogIndex>, purged: LogIndex) -> Result<(), StoreError> {
    if reached >= Some(purged) {
        return Ok(());
    }
    let reached = reached.map_or_else(|| "is empty".to_owned(), |at| format!("ends at log index {at}"));
    Err(StoreError::Damaged {
        file: file.to_owned(),
        what: "the checkpoint".to_owned(),
        why: format!("it {reached}, but the log begins behind {purged}"),
    })
}

/// Tables that are not in the checkpoint, ram tables among them, are loading: their records are copied from a peer,
/// or they start empty once it is certain that no peer has them.
fn load_tables(
    state: &mut State,
    loaded: &LoadedCheckpoint,
    options: &StoreOptions,
) -> Result<(), StoreError> {
    let (schema, applied) = (Arc::clone(&state.cluster.schema), state.applied_index());
    for table in schema.tables() {
        let Some(mode) = table.mode_on(&state.node) else { continue };
        match loaded.tables.get(&table.id) {
            _ if table.def.options.local_content => state.create_table(table, mode, applied)?,
            Some((saved, disk)) => {
                // Its memory is free before the records are read again.
                drop(state.retained.as_mut().and_then(|retained| retained.take(table.id)));
                let stays_on_disk = mode == CopyMode::DiscOnly || state.postponed_loads.contains(&table.id);
                let body = match stays_on_disk {
                    true => Body::Disk(DiskRecords::of(Arc::clone(disk), disk.len()?, saved.bytes)),
                    false => body_in_memory(table, saved, disk, options)?,
                };
                state.insert_table(loaded_table(table, mode, saved, body));
                restore_indexes(state, table.id, saved.generation, loaded)?;
            }
            None => state.await_records(table, mode, applied),
        }
    }
    Ok(())
}

/// The table must have followed its definition, which decides the stamps of its indexes.
fn restore_indexes(
    state: &mut State,
    id: TableId,
    table_generation: u64,
    loaded: &LoadedCheckpoint,
) -> Result<(), StoreError> {
    match (state.tables.get_mut(&id), loaded.indexes.get(&id), &state.file) {
        (Some(table), Some(saved), Some(file)) => {
            table.indexes.restore(&table.def, table_generation, saved, file)
        }
        _ => Ok(()),
    }
}

fn body_in_memory(
    table: &Table,
    saved: &SavedTable,
    disk: &Arc<DiskTable>,
    options: &StoreOptions,
) -> Result<Body, StoreError> {
    let _marker = LoadMarker::set(options, table.id, saved.bytes);
    Ok(Body::in_memory(checkpoint::load_memory(&table.def, disk, options.threads.as_ref())?, false))
}

fn loaded_table(table: &Table, mode: CopyMode, saved: &SavedTable, body: Body) -> TableState {
    let is_saved = mode.is_on_disk() || matches!(body, Body::Disk(_));
    let on_disk = Saved { generation: Some(saved.generation), unreferred: None, in_checkpoint: true };
    let mut state = TableState {
        body,
        from: saved.from,
        saved: is_saved.then_some(on_disk),
        ..TableState::empty(table.id, Arc::clone(&table.def), mode, saved.from, None)
    };
    state.indexes.want_all();
    state
}
