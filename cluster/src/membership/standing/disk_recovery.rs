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
//! So such a node rejoins like one whose machine crashed (see `crash_rejoin.rs`). A write that failed for
//! lack of space has lost nothing that was acknowledged, and the node resumes where it was.

use std::sync::{Arc, Weak};
use std::time::Duration;

use tabularaft_engine::base::backoff::Backoff;
use tabularaft_engine::base::runtime;
use tabularaft_engine::error::StartError;
use tabularaft_engine::replica::Replica;
use tabularaft_engine::replica::disk_failure::{DiskFailure, failed};
use tabularaft_store::log::LogError;
use tabularaft_store::{DataDirError, StoreError};

use crate::membership::changes::incarnation::start_replica;
use crate::node::shared::NodeShared;

/// The pause between two attempts to write, which grows from the first value to the second.
const PAUSE_MIN: Duration = Duration::from_millis(500);
const PAUSE_MAX: Duration = Duration::from_secs(10);
/// A volume that stays full for this long gets the ballast. Until then whatever has filled it might take that too.
const BALLAST_AFTER: Duration = Duration::from_secs(5);

/// Watches the storage of a replica. Recovery runs in a task of its own, because it stops the replica, and this
/// task with it.
pub(crate) async fn watch(node: Weak<NodeShared>, replica: Weak<Replica>) {
    if let Some(disk_failure) = failed(&replica).await
        && let Some(running) = node.upgrade()
    {
        running.executor().spawn(recover(node, replica, disk_failure));
    }
}

async fn recover(node: Weak<NodeShared>, replica: Weak<Replica>, disk_failure: DiskFailure) {
    if let Some(replica) = replica.upgrade() {
        // A leader transfers its leadership if it can. The paused replica still serves local reads, and reports
        // the failure.
        replica.pause().await;
    }
    if let Some(node) = node.upgrade().filter(|node| node.storage.is_diskless()) {
        // Its store has failed in memory, and there is nothing to open again.
        return node.runtimes().report_failure("store");
    }
    tracing::error!(why = disk_failure.why, "this node is excluded from Raft until it can write again");
    let mut backoff = Backoff::new(PAUSE_MIN, PAUSE_MAX);
    let failed_at = runtime::now();
    loop {
        runtime::sleep(backoff.pause()).await;
        let Some(node) = node.upgrade() else { return };
        let uses_ballast = runtime::now() >= failed_at + BALLAST_AFTER;
        let started = start_over(&node, &replica, &disk_failure, uses_ballast).await;
        // Before a failure is reported, which the health then explains.
        *node.reopening_failure.lock() =
            started.as_ref().err().map(|error| format!("this node cannot open its data again: {error}"));

        match started {
            Ok(()) => return,
            Err(error) if error.downcast_ref().is_some_and(is_damage) => {
                // No attempt can succeed. The next start refuses with the same error, which names the way out.
                tracing::error!(%error, "the data of this node is damaged");
                return node.runtimes().report_failure("disk recovery");
            }
            Err(error) => tracing::warn!(%error, "this node still cannot write"),
        }
    }
}

fn is_damage(error: &StartError) -> bool {
    matches!(
        error,
        StartError::Log(LogError::Corrupt { .. } | LogError::MissingSegment { .. })
            | StartError::Store(StoreError::Damaged { .. } | StoreError::MissingLocalTables { .. })
            | StartError::DataDir(DataDirError::Missing { .. } | DataDirError::MissingLogEnd { .. })
    )
}

/// Begins another incarnation if the disk takes writes again. Does nothing if the node was stopped meanwhile,
/// or is another incarnation by now.
async fn start_over(
    node: &Arc<NodeShared>,
    failed: &Weak<Replica>,
    disk_failure: &DiskFailure,
    uses_ballast: bool,
) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
    let _cycle = node.cycle.lock().await;
    let replaced =
        node.replica().is_some_and(|replica| !std::ptr::eq(Arc::as_ptr(&replica), failed.as_ptr()));
    if replaced || node.is_stopping() {
        return Ok(());
    }
    let (own, may_have_forgotten) = (Arc::clone(node), disk_failure.may_have_forgotten);
    runtime::blocking(move || {
        if uses_ballast {
            own.storage.adjust_ballast();
        }
        own.storage.try_writing(own.storage.working_space().segment_bytes)?;
        if may_have_forgotten { own.storage.note_possible_loss() } else { Ok(()) }
    })
    .await??;
    if node.replica().is_some() {
        node.keep_readable();
        node.stop_replica().await;
    }
    let own = Arc::clone(node);
    runtime::blocking(move || own.storage.drop_caches()).await??;
    start_replica(node, None).await?;
    tracing::info!("this node can write again and has rejoined");
    Ok(())
}
