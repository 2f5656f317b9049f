//! Runs a node's replica again after a change of its membership. No failure leaves a running node without one.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;

use crate::error::StartError;
use crate::node::lifecycle::Lifecycle;
use crate::node::shared::NodeShared;
use crate::replica::Replica;
use crate::runtime;

/// Pause between two attempts at a failing step. It doubles from the minimum to the maximum.
const RETRY_MIN: Duration = Duration::from_millis(200);
const RETRY_MAX: Duration = Duration::from_secs(10);

impl NodeShared {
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
        let mut pause = RETRY_MIN;
        while !self.is_stopping() {
            match step().await {
                Ok(()) => return true,
                Err(error) => tracing::error!(%error, what, ?pause, "failed, it is tried again"),
            }
            let _ = runtime::within(pause, self.stopping()).await;
            pause = (pause * 2).min(RETRY_MAX);
        }
        false
    }

    /// Stops the replica and starts another one on the same data.
    pub(crate) async fn run_again(self: &Arc<Self>) -> bool {
        let former = self.suspend_replica().await;
        let start = || -> BoxFuture<'_, _> {
            Box::pin(async {
                // A failed attempt may have left a replica.
                if self.replica().is_some() {
                    self.suspend_replica().await;
                }
                self.start_replica(former.as_deref()).await.map(drop)
            })
        };
        self.persist("starting the node again", start).await
    }

    /// As [`NodeShared::stop_replica`], but a diskless node keeps store and log open: its data exists only there.
    pub(crate) async fn suspend_replica(&self) -> Option<Arc<Replica>> {
        if !self.storage.is_diskless() {
            self.stop_replica().await;
            return None;
        }
        let replica = self.replica.swap(None);
        if let Some(replica) = &replica {
            replica.pause().await;
            replica.peers.close().await;
        }
        self.disconnect_all();
        self.lifecycle.emit(Lifecycle::Stopped);
        replica
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::membership::outcome::RemoveOptions;
    use crate::node::config::NodeConfig;
    use crate::node::handle::Node;
    use crate::transport::Links;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_diskless_node_that_runs_again_detects_its_removal_without_a_notification() {
        let links = Links::new();
        let builder = |name: &str| Node::builder(name).diskless().listen("127.0.0.1:0").links(links.clone());
        let leader = builder("n1@localhost").start().await.unwrap();
        let learner = builder("n2@localhost").config(NodeConfig { voter: false, ..NodeConfig::default() });
        let learner = learner.join(leader.listen_address().to_string()).start().await.unwrap();
        assert!(learner.inner.run_again().await);
        learner.wait_for_tables(&[], Duration::from_secs(30)).await.unwrap();

        // Neither the log entry of the removal nor the leader's notification arrives.
        links.register(learner.listen_address().to_string(), learner.name().clone());
        links.refuse(leader.name(), learner.name());
        let mut events = learner.lifecycle();
        leader.remove(learner.name(), RemoveOptions { live: true, force: false }).await.unwrap();
        let removed = async { while !matches!(events.recv().await.unwrap(), Lifecycle::Removed { .. }) {} };
        runtime::within(Duration::from_secs(30), removed).await.expect("the node detects its removal");
        learner.shutdown().await;
        leader.shutdown().await;
    }
}
