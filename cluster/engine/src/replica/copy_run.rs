//! Copies some tables from one view of one source, and installs them.

use std::collections::VecDeque;
use std::sync::Arc;

use futures::StreamExt as _;
use tabularaft_schema::{CopyMode, Table, TableId};
use tabularaft_store::{LoadedTable, LogIndex};

use super::progress::LogHold;
use super::{Replica, copy_catch_up};
use crate::base::{logging, runtime, simulation};
use crate::rpc::client::KnownMember;
use crate::transfer::room::travelling_bytes;
use crate::transfer::{CopyError, OpenedCopy, blocking};

const CANCEL_POLL_MS: u64 = 20;

/// A copy that has to be loaded.
pub(super) struct Wanted {
    pub(super) table: Arc<Table>,
    pub(super) mode: CopyMode,
    /// This node has the table's changes after this index.
    pub(super) floor: LogIndex,
}

impl Wanted {
    /// What is known about a copy holds only as long as this stays the same.
    pub(super) fn key(&self) -> (TableId, LogIndex) {
        (self.table.id, self.floor)
    }

    /// Returns once the table is no longer loading, or must no longer be gathered in memory.
    async fn cancelled(&self, replica: &Replica) {
        while replica.store.view().table(self.table.id).is_some_and(|copy| {
            copy.is_loading() && (copy.mode() == self.mode || copy.mode() != CopyMode::DiscOnly)
        }) {
            runtime::sleep(runtime::ms(CANCEL_POLL_MS)).await;
        }
    }
}

/// A wanted copy, and the members that may give it, the best one first.
pub(super) struct Task<'a> {
    pub(super) wanted: &'a Wanted,
    /// The index that a source must have applied.
    pub(super) needed: LogIndex,
    pub(super) holders: VecDeque<&'a KnownMember>,
}

/// Takes out each task that is done. After an error the first one is the one that has failed. Otherwise those are left
/// that follow a catch-up or a cancelled copy: a newer view serves them better.
pub(super) async fn copy(
    replica: &Arc<Replica>,
    tasks: &mut VecDeque<Task<'_>>,
    source: OpenedCopy,
) -> Result<(), CopyError> {
    tasks.retain(|task| source.offers(task.wanted.table.id).is_some());
    let offered = tasks.iter().filter_map(|task| source.offers(task.wanted.table.id));
    let copy_bytes = offered.map(|table| travelling_bytes(table.records, table.bytes)).sum();
    let _held_log = replica.loading.hold_log(LogHold { after: source.at, copy_bytes });

    let behind = install_until_behind(replica, tasks, &source).await;
    let snapshot = source.meta.clone();
    // Before the catch-up: the source keeps all that is overwritten for as long as it holds the view.
    source.close().await;

    let installed = match (behind, tasks.front().map(|task| task.wanted)) {
        (Ok(Some(loaded)), Some(wanted)) => {
            let installed = copy_catch_up::install(replica, loaded, snapshot, wanted.floor).await;
            installed.map(|at| finish_first(replica, tasks, at))
        }
        (behind, _) => behind.map(drop),
    };
    tasks.iter().for_each(|task| replica.loading.ended(task.wanted.table.id));
    installed
}

/// Installs the copies in their order, up to one that has to catch up from the log. Returns that copy.
async fn install_until_behind(
    replica: &Replica,
    tasks: &mut VecDeque<Task<'_>>,
    source: &OpenedCopy,
) -> Result<Option<LoadedTable>, CopyError> {
    let builder = |Wanted { table, mode, .. }: &Wanted| {
        replica.store.table_builder(table.id, Arc::clone(&table.def), *mode)
    };
    let on_progress = |table, progress| replica.loading.set_progress(table, progress);
    let mut fetched = source.fetch_all(tasks.iter().map(|task| builder(task.wanted)).collect(), &on_progress);
    while let Some(&Task { wanted, ref holders, .. }) = tasks.front() {
        if let Some(holder) = holders.front() {
            replica.loading.note_source(wanted.table.id, &holder.name, source.at);
        }

        let Some(next) = runtime::unless(wanted.cancelled(replica), fetched.next()).await else {
            simulation::mark!("copy cancelled");
            logging::info!(table = %wanted.table.def.name, "copy cancelled");
            replica.loading.ended(wanted.table.id);
            tasks.pop_front();
            break;
        };
        let Some(loaded) = next.transpose()? else { break };

        let at = source.at.max(wanted.floor);
        if copy_catch_up::is_needed(&replica.store.view(), wanted.table.id, at) {
            return Ok(Some(loaded));
        }

        let store = Arc::clone(&replica.store);
        let installed = blocking(move || {
            let mut writer = store.writer();
            writer.install_table(loaded, at)?;
            writer.publish();
            Ok(())
        });
        installed.await?;
        finish_first(replica, tasks, at);
    }
    Ok(None)
}

fn finish_first(replica: &Replica, tasks: &mut VecDeque<Task<'_>>, at: LogIndex) {
    let Some(Task { wanted, .. }) = tasks.pop_front() else { return };
    replica.loading.ended(wanted.table.id);
    logging::info!(table = %wanted.table.def.name, %at, "copy loaded");
}
