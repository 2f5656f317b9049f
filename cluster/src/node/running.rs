//! Starts Raft, suspends the replica, and stops the node. A step that fails is repeated until the node stops.

use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use tabularaft_engine::base::backoff::Backoff;
use tabularaft_engine::base::runtime::{self, Boxed};
use tabularaft_engine::base::task::Task;
use tabularaft_engine::error::StartError;
use tabularaft_engine::replica::Replica;

use crate::node::lifecycle::Lifecycle;
use crate::node::reason::StopCause;
use crate::node::shared::NodeShared;
use crate::node::wiring::When;

/// Pause between two attempts at a failing step. It doubles from the minimum to the maximum.
const RETRY_MIN: Duration = Duration::from_millis(200);
const RETRY_MAX: Duration = Duration::from_secs(10);

impl NodeShared {
    /// Starts Raft and its tasks. A node that does not campaign still votes, and waits for another to be elected.
    pub(crate) fn start_raft<'a>(
        self: &'a Arc<Self>,
        replica: &'a Arc<Replica>,
        campaigns: bool,
    ) -> BoxFuture<'a, Result<(), StartError>> {
        Box::pin(async move {
            if replica.start_raft(campaigns).await? {
                (self.wiring.spawn_tasks)(self, replica, &[When::Raft, When::Leading]);
            }
            Ok(())
        })
    }

    pub(crate) fn shutdown(self: &Arc<Self>) -> Boxed<'_, ()> {
        runtime::boxed(async move {
            if let Err(error) = self.begin_shutdown(StopCause::Shutdown).await {
                tracing::error!(%error, "the node did not stop in order");
            }
        })
    }

    /// Stops the node in a task of its own: dropping the caller's future does not leave it half stopped.
    pub(crate) fn begin_shutdown(self: &Arc<Self>, cause: StopCause) -> Task<()> {
        self.stopping.send_replace(true);
        let node = Arc::clone(self);
        self.executor().spawn(async move {
            let _cycle = node.cycle.lock().await;
            if node.stopped.borrow().is_none() {
                let leaves = cause == StopCause::Shutdown && node.config.membership.leave_on_shutdown;
                let stopping = Arc::clone(&node);
                // Those who wait for the stop learn of it even if a step panics.
                node.runtimes()
                    .lasting("stop", async move { (stopping.wiring.stop)(&stopping, leaves).await }.boxed())
                    .await;
                node.stopped.send_replace(Some(cause));
                node.runtimes().release_threads();
            }
        })
    }

    /// Keeps the node running until it is stopped, whether the application has a handle or not, and reports its failed tasks.
    pub(crate) async fn stay_alive(self: Arc<Self>) {
        let (mut failed, mut reported) = (self.runtimes().failed.subscribe(), 0);
        while let Ok(tasks) = failed.wait_for(|tasks| tasks.len() > reported).await {
            for task in tasks.iter().skip(reported) {
                self.lifecycle.emit(Lifecycle::TaskFailed { task: (*task).to_owned() });
            }
            reported = tasks.len();
        }
    }

    /// Whether the node was stopped for good, or is about to be.
    pub(crate) fn is_stopping(&self) -> bool {
        *self.stopping.borrow()
    }

    /// Resolves when the node is to stop for good.
    pub(crate) async fn stopping(&self) {
        let mut stopping = self.stopping.subscribe();
        // The sender lives as long as the node.
        let _ = stopping.wait_for(|stopping| *stopping).await;
    }

    /// Tries a step until it succeeds, with growing pauses. Returns false if the node is stopped before that.
    pub(crate) async fn persist<'a>(
        &self,
        what: &'static str,
        step: impl Fn() -> BoxFuture<'a, Result<(), StartError>>,
    ) -> bool {
        let mut backoff = Backoff::new(RETRY_MIN, RETRY_MAX);
        while !self.is_stopping() {
            let pause = backoff.pause();
            match step().await {
                Ok(()) => return true,
                Err(error) => tracing::error!(%error, what, ?pause, "failed, it is tried again"),
            }
            let _ = runtime::within(pause, self.stopping()).await;
        }
        false
    }

    /// As [`NodeShared::stop_replica`], but a diskless node keeps store and log open: its data exists only there.
    pub(crate) fn suspend_replica(&self) -> Boxed<'_, Option<Arc<Replica>>> {
        runtime::boxed(async move {
            if !self.storage.is_diskless() {
                self.stop_replica().await;
                return None;
            }
            let replica = self.take_replica();
            if let Some(replica) = &replica {
                replica.pause().await;
                replica.peers.close().await;
            }
            self.disconnect_all();
            self.lifecycle.emit(Lifecycle::Stopped);
            replica
        })
    }
}

/// Runs work on the data directory, on a thread for blocking work.
pub(crate) async fn on_disk<T: Send + 'static>(
    node: &Arc<NodeShared>,
    work: impl FnOnce(&NodeShared) -> Result<T, StartError> + Send + 'static,
) -> Result<T, StartError> {
    let node = Arc::clone(node);
    runtime::blocking(move || work(&node))
        .await
        .unwrap_or_else(|error| Err(StartError::Raft(error.to_string())))
}
