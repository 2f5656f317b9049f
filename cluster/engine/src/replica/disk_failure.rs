//! Whether the disk of a replica has failed, hangs or is nearly full.

use std::sync::Weak;
use std::time::Duration;

use super::Replica;
use crate::base::runtime::{self, Boxed};
use crate::base::simulation::{self, Mutation};
use crate::error::WriteError;
use crate::raft::Stage;

/// What has stopped this node from writing.
#[derive(Debug, Clone)]
pub struct DiskFailure {
    pub why: String,
    /// What was acknowledged without a sync, or with one that failed later, may not be on disk.
    pub may_have_forgotten: bool,
}

impl Replica {
    /// Whether log or store have failed in this incarnation.
    pub fn disk_failure(&self) -> Option<DiskFailure> {
        if let Some(failure) = self.log.failure() {
            if simulation::has(Mutation::DeadEngineUnnoticed) && failure.to_string().contains("read") {
                return None;
            }
            let may_have_forgotten = failure.may_have_forgotten();
            return Some(DiskFailure { why: format!("the log failed: {failure}"), may_have_forgotten });
        }
        let failure = self.store.poisoned()?;
        // The log has what a checkpoint lacks.
        Some(DiskFailure { why: format!("the store failed: {failure}"), may_have_forgotten: false })
    }

    /// For how long the log has waited for the disk, at least.
    pub fn sync_pending_for(&self) -> Option<Duration> {
        let raft = self.raft()?;
        raft.stalls.waited_at(Stage::Sync).max(raft.times.core_waited())
    }

    /// The same, if that counts as hung.
    pub fn disk_hung_for(&self) -> Option<Duration> {
        self.sync_pending_for().filter(|waited| *waited >= self.config.hung_after())
    }

    /// How long the last sync of the log took, if that is a quarter of the election timeout or more.
    pub fn slow_sync(&self) -> Option<Duration> {
        self.raft()?.times.last_sync().filter(|took| *took >= runtime::ms(self.config.election_ms / 4))
    }

    /// Whether the volume would be short of space even with an empty log.
    pub fn is_nearly_full(&self) -> bool {
        let needed = self.working_space().bytes;
        self.store.free_bytes().is_some_and(|free| free.saturating_add(self.log.size_bytes()) < needed)
    }

    pub(super) fn check_disk(&self) -> Result<(), WriteError> {
        self.disk_failure().map_or(Ok(()), |failure| Err(WriteError::Store(failure.why)))
    }

    /// Gives the actual reason for a write without an outcome: if this node has failed or was removed, the caller
    /// needs to know that, and not that there is no leader.
    pub fn explain(&self, error: WriteError) -> WriteError {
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
pub fn failed(replica: &Weak<Replica>) -> Boxed<'_, Option<DiskFailure>> {
    runtime::boxed(async move {
        let mut storage = replica.upgrade()?.storage.clone();
        loop {
            storage.borrow_and_update();
            if let Some(disk_failure) = replica.upgrade()?.disk_failure() {
                return Some(disk_failure);
            }
            storage.changed().await.ok()?;
        }
    })
}
