//! Handles a disk that fails or is full: the node leaves Raft, reports why, and restarts from what is on disk as
//! soon as it can write there.
//!
//! After a failed sync the page cache may hold data that the disk lacks, and the next sync may succeed without
//! writing it:
//!
//! ```text
//! unsafe: sync fails -> sync again, it succeeds -> acknowledge -> the power fails -> the entry was never written
//! safe:   sync fails -> nothing is acknowledged any more -> read the disk again, as after a crash of the machine
//! ```
//!
//! So such a node rejoins like one whose machine crashed (see `membership::crash_rejoin`). A write that failed for
//! lack of space has lost nothing that was acknowledged, and the node resumes where it was.

use std::sync::{Arc, Weak};
use std::time::Duration;

use super::Replica;
use crate::error::WriteError;
use crate::node::shared::NodeShared;
use crate::runtime;

/// The pause between two attempts to write, which grows from the first value to the second.
const PAUSE_MIN: Duration = Duration::from_millis(500);
const PAUSE_MAX: Duration = Duration::from_secs(10);

/// What has stopped this node from writing.
#[derive(Debug, Clone)]
pub(crate) struct DiskFailure {
    pub(crate) why: String,
    /// What was acknowledged without a sync, or with one that failed later, may not be on disk.
    may_have_forgotten: bool,
}

impl Replica {
    /// Whether log or store have failed in this incarnation.
    pub(crate) fn disk_failure(&self) -> Option<DiskFailure> {
        if let Some(failure) = self.log.failure() {
            let may_have_forgotten = failure.may_have_forgotten();
            return Some(DiskFailure { why: format!("the log failed: {failure}"), may_have_forgotten });
        }
        let failure = self.store.poisoned()?;
        // The log has what a checkpoint lacks.
        Some(DiskFailure { why: format!("the store failed: {failure}"), may_have_forgotten: false })
    }

    pub(super) fn check_disk(&self) -> Result<(), WriteError> {
        self.disk_failure().map_or(Ok(()), |failure| Err(WriteError::Store(failure.why)))
    }

    /// Gives the actual reason for a write without an outcome: if this node has failed or was removed, the caller
    /// needs to know that, and not that there is no leader.
    pub(crate) fn explain(&self, error: WriteError) -> WriteError {
        match (error, self.disk_failure(), self.removal()) {
            (WriteError::Unknown { .. }, Some(disk_failure), _) => {
                WriteError::Unknown { why: disk_failure.why }
            }
            (WriteError::Stopped | WriteError::NoLeader, Some(disk_failure), _) => {
                WriteError::Store(disk_failure.why)
            }
            (WriteError::Stopped | WriteError::NoLeader, _, Some(reason)) => {
                WriteError::NotMember { reason: reason.to_owned() }
            }
            (error, ..) => error,
        }
    }
}

/// Waits until log or store have failed; `None`: the replica ends before.
pub(crate) async fn failed(replica: &Weak<Replica>) -> Option<DiskFailure> {
    let mut storage = replica.upgrade()?.storage.clone();
    loop {
        storage.borrow_and_update();
        if let Some(disk_failure) = replica.upgrade()?.disk_failure() {
            return Some(disk_failure);
        }
        storage.changed().await.ok()?;
    }
}

/// Watches the storage of a replica. Recovery runs in a task of its own, because it stops the replica, and this
/// task with it.
pub(crate) async fn watch(node: Weak<NodeShared>, replica: Weak<Replica>) {
    if let Some(disk_failure) = failed(&replica).await {
        tokio::spawn(recover(node, replica, disk_failure));
    }
}

async fn recover(node: Weak<NodeShared>, replica: Weak<Replica>, disk_failure: DiskFailure) {
    if node.upgrade().is_none_or(|node| node.storage.is_diskless()) {
        return;
    }
    if let Some(replica) = replica.upgrade() {
        // A leader transfers its leadership if it can. The paused replica still serves local reads, and reports
        // the failure.
        replica.pause().await;
    }
    tracing::error!(why = disk_failure.why, "this node is excluded from Raft until it can write again");
    let mut pause = PAUSE_MIN;
    loop {
        runtime::sleep(pause).await;
        pause = (pause * 2).min(PAUSE_MAX);
        let Some(node) = node.upgrade() else { return };
        match node.start_over(&replica, &disk_failure).await {
            Ok(()) => return,
            Err(error) => tracing::warn!(%error, "this node still cannot write"),
        }
    }
}

impl NodeShared {
    /// Begins another incarnation if the disk takes writes again. Does nothing if the node was stopped meanwhile,
    /// or is another incarnation by now.
    async fn start_over(
        self: &Arc<Self>,
        failed: &Weak<Replica>,
        disk_failure: &DiskFailure,
    ) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
        let _cycle = self.cycle.lock().await;
        let replaced =
            self.replica().is_some_and(|replica| !std::ptr::eq(Arc::as_ptr(&replica), failed.as_ptr()));
        if replaced || self.is_stopping() {
            return Ok(());
        }
        let (node, may_have_forgotten) = (Arc::clone(self), disk_failure.may_have_forgotten);
        runtime::blocking(move || {
            node.storage.try_writing()?;
            if may_have_forgotten { node.storage.note_possible_loss() } else { Ok(()) }
        })
        .await??;
        if self.replica().is_some() {
            self.stop_replica().await;
        }
        let node = Arc::clone(self);
        runtime::blocking(move || node.storage.drop_caches()).await??;
        self.start_replica(None).await?;
        tracing::info!("this node can write again and has rejoined");
        Ok(())
    }
}
