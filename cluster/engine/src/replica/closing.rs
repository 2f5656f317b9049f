//! Stops a replica, and closes its files.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tabularaft_schema::NodeId;
use tabularaft_store::Store;
use tabularaft_store::log::{LogError, RaftLog};

use super::Replica;
use crate::base::logging;
use crate::base::runtime::{self, Boxed};
use crate::raft::RaftHandle;

/// How long a stopping leader waits until another leads.
const HAND_OVER_TIMEOUT: Duration = Duration::from_secs(1);
/// How long stopping waits for tasks to end.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);

impl Replica {
    /// Stops in an order that loses nothing: first Raft, so that nothing more is accepted or applied, then the
    /// tasks that wait for it, then the store, which writes its last checkpoint, and finally the log, which that
    /// checkpoint refers to. Returns whether everything acknowledged is on disk.
    pub fn stop(&self) -> Boxed<'_, bool> {
        runtime::boxed(async move {
            self.pause().await;
            let (store, log) = (Arc::clone(&self.store), self.log.clone());
            runtime::blocking(move || close(&store, &log)).await.unwrap_or(false)
        })
    }

    /// Asks this voter to take over, and waits a moment until another node leads.
    pub fn hand_over_to<'a>(&'a self, raft: &'a RaftHandle, next: NodeId) -> Boxed<'a, ()> {
        runtime::boxed(async move {
            if let Err(error) = raft.hand_over_to(next).await {
                logging::debug!(%error, "leadership was not handed over");
                return;
            }
            let mut leadership = self.leadership.clone();
            let handed_over = leadership.wait_for(|leadership| leadership.leader().is_some());
            let _ = runtime::within(self.config.patience(HAND_OVER_TIMEOUT), handed_over).await;
        })
    }

    /// Raft has stopped, but entries that it has committed may still be being applied. Another replica may be
    /// about to take over the store, or its files about to be moved: this replica must apply nothing after that.
    async fn wait_for_last_apply(&self) {
        let mut applied = self.applied.clone();
        let ended = applied.wait_for(|_| false);
        if runtime::within(STOP_TIMEOUT, ended).await.is_none() {
            logging::warn!("entries are still being applied after Raft has stopped");
        }
    }

    pub(super) async fn stop_raft(&self) {
        if let Some(raft) = self.raft() {
            // A leader hands over to the voter with the most up-to-date log, so that no node has to detect its absence.
            if let Some(next) = raft.most_up_to_date(&raft.membership().voters).filter(|_| self.is_leading())
            {
                self.hand_over_to(raft, next).await;
            }
            raft.stop().await;
            self.wait_for_last_apply().await;
        }
    }

    /// Stops everything but the store and the log, which another replica may take over.
    pub fn pause(&self) -> Boxed<'_, ()> {
        runtime::boxed(async move {
            self.is_pausing.store(true, Ordering::Release);
            self.stop_raft().await;
            if runtime::within(STOP_TIMEOUT, self.tasks.end()).await.is_none() {
                logging::warn!("tasks of the replica did not end in time");
            }
        })
    }
}

/// Returns whether everything that was acknowledged is on disk. Blocks.
fn close(store: &Store, log: &RaftLog) -> bool {
    if log.failure().is_some_and(|failure| matches!(*failure, LogError::DiskFull { .. })) {
        store.close_without_checkpoint();
    } else if let Err(error) = store.close().map(|()| store.history().save(&store.view())) {
        logging::error!(%error, "the last checkpoint failed; the log has what it lacks");
    }

    log.close().inspect_err(|error| logging::error!(%error, "the log was not closed cleanly")).is_ok()
}
