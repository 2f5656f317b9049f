//! Applies what was written to a table during its copy, from this node's own log.
//!
//! The store buffers those changes too, but only some megabytes, and applies them while all other tables wait.

use std::sync::Arc;

use bytes::Bytes;
use tabularaft_schema::TableId;
use tabularaft_store::log::RaftLog;
use tabularaft_store::{CatchUp, CopyState, LoadedTable, LogIndex, Position, Store, StoreError, View};

use super::Replica;
use crate::base::simulation;
use crate::raft::read_batches;
use crate::transfer::{CopyError, blocking};

/// How much of the log is applied in one step. About as much may be left for the writer's lock.
const STEP_BYTES: usize = 1 << 20;

/// The result of a step.
enum Stepped {
    Behind(Box<CatchUp>),
    Installed(LogIndex),
}

/// Whether a copy of the log index `at` should catch up from the log, and not from the store's buffer.
pub(super) fn is_needed(view: &View, table: TableId, at: LogIndex) -> bool {
    let Some(CopyState::Loading { floor, buffered_bytes }) = view.table(table).map(|copy| copy.state())
    else {
        return false;
    };
    let bytes_max = if simulation::is_running() { 0 } else { STEP_BYTES };
    at < view.applied_index() && (at < floor || buffered_bytes > bytes_max)
}

/// Catches up, installs the copy, and returns its log index. See [`CatchUp`] for `snapshot` and `unchanged_upto`.
pub(super) async fn install(
    replica: &Replica,
    loaded: LoadedTable,
    snapshot: Bytes,
    unchanged_upto: LogIndex,
) -> Result<LogIndex, CopyError> {
    let mut catch_up = Box::new(blocking(move || CatchUp::new(loaded, &snapshot)).await?);
    loop {
        replica.loading.release_log_upto(catch_up.applied_index());

        let store = Arc::clone(&replica.store);
        let log = replica.log.clone();
        match blocking(move || step(catch_up, &store, &log, unchanged_upto)).await? {
            Stepped::Behind(behind) => catch_up = behind,
            Stepped::Installed(at) => return Ok(at),
        }
    }
}

/// A copy that cannot go on is handed to the store as it is. The store's buffer may have the rest, and otherwise the
/// store says what is wrong.
fn step(
    mut catch_up: Box<CatchUp>,
    store: &Store,
    log: &RaftLog,
    unchanged_upto: LogIndex,
) -> Result<Stepped, StoreError> {
    let view = store.view();
    let applied = view.applied_index();
    let is_wanted = view.table(catch_up.table()).is_some_and(|copy| copy.is_loading());
    drop(view);

    let entries = if is_wanted { next_entries(&catch_up, log, applied)? } else { Vec::new() };
    let mut has_saved = false;
    for (position, payload) in &entries {
        catch_up.apply(*position, payload.as_ref())?;
        if catch_up.should_save(store) {
            catch_up.save(store)?;
            has_saved = true;
        }
    }
    // Saving takes long, so much may have been written meanwhile.
    if has_saved || (!entries.is_empty() && catch_up.applied_index() < applied) {
        return Ok(Stepped::Behind(catch_up));
    }

    // What was written during this one step follows under the lock, or the copy might never reach the log's end.
    let mut writer = store.writer();
    let applied = writer.applied().map(Position::log_index).unwrap_or_default();
    let rest = if is_wanted { next_entries(&catch_up, log, applied)? } else { Vec::new() };
    for (position, payload) in &rest {
        catch_up.apply(*position, payload.as_ref())?;
    }
    if !rest.is_empty() && catch_up.applied_index() < applied {
        return Ok(Stepped::Behind(catch_up));
    }

    let at = catch_up.install(&mut writer, unchanged_upto)?;
    writer.publish();
    Ok(Stepped::Installed(at))
}

/// One step of the entries that the copy lacks, up to `applied`. Empty if the log no longer has the first of them.
fn next_entries(
    catch_up: &CatchUp,
    log: &RaftLog,
    applied: LogIndex,
) -> Result<Vec<(Position, Option<Bytes>)>, StoreError> {
    let next = catch_up.applied_index().0 + 1;
    let entries = read_batches(log, next..applied.0 + 1, STEP_BYTES).map_err(StoreError::from_io)?;
    let follows = entries.first().is_some_and(|(position, _)| position.index == next);
    Ok(if follows { entries } else { Vec::new() })
}
