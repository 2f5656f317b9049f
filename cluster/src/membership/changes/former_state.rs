//! The state of a node before a change of its membership, and how it is restored.

use std::sync::Arc;

use futures::future::BoxFuture;
use parking_lot::Mutex;
use tabularaft_engine::base::runtime;
use tabularaft_engine::error::StartError;
use tabularaft_engine::replica::Replica;
use tabularaft_store::{Identity, Removal, RetainedTables, Retired};

use crate::membership::changes::incarnation::start_replica;
use crate::node::reason::Reason;
use crate::node::running::on_disk;
use crate::node::shared::NodeShared;

/// A node that has stopped for a change of its membership.
pub(super) struct Former {
    identity: Option<Identity>,
    /// Only of a diskless node: its store and log exist nowhere else.
    replica: Option<Arc<Replica>>,
    /// What a node with a disk held only in memory, until it runs with that again.
    retained: Mutex<Option<RetainedTables>>,
}

impl Former {
    /// Stops the replica.
    pub(super) async fn stop(node: &NodeShared) -> Self {
        let (identity, replica) = (node.storage.identity(), node.suspend_replica().await);
        Self { identity, replica, retained: Mutex::new(node.storage.take_retained()) }
    }

    /// Drops what was held only in memory: other nodes of the cluster have it, and a copy needs the memory.
    pub(super) fn release_memory(&self) {
        drop(self.take_retained());
    }

    fn take_retained(&self) -> Option<RetainedTables> {
        self.retained.lock().take()
    }

    /// Moves the data away (see `Retired`); `None` without a disk. [`Former::resume`] restores it after an error.
    pub(super) async fn retire(
        &self,
        node: &Arc<NodeShared>,
        reason: Reason,
    ) -> Result<Option<Retired>, StartError> {
        on_disk(node, move |node| node.storage.retire(reason)).await
    }

    /// Marks the former identity as removed from its cluster.
    pub(super) fn note_removal(&mut self, reason: &str) {
        if let Some(identity) = &mut self.identity {
            let removal = Removal { at_unix_ms: runtime::unix_ms(), reason: reason.to_owned() };
            identity.removed.get_or_insert(removal);
        }
    }

    /// Runs the node again with its former data. Retries until that succeeds or the node is stopped; the next start
    /// then restores the data. A node that was started to join had no data, and does not run without a join.
    pub(super) async fn resume(self, node: &Arc<NodeShared>) {
        let resume = || -> BoxFuture<'_, _> {
            Box::pin(async {
                node.suspend_replica().await;
                if let Some(retained) = self.take_retained() {
                    node.storage.retain(Some(retained));
                }
                let identity = self.identity.clone();
                on_disk(node, move |node| node.storage.restore_retired(identity)).await?;
                match self.identity {
                    Some(_) => start_replica(node, self.replica.as_deref()).await.map(drop),
                    None => Ok(()),
                }
            })
        };
        let resumed = node.persist("running with the former data again", resume);
        if !resumed.await {
            tracing::warn!("the node stops before its former data is back; its next start brings it back");
        }
    }
}
