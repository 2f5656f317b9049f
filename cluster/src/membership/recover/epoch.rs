//! The epoch of a running cluster: reading it, and raising it above that of another history.

use futures::future::BoxFuture;
use tabularaft_engine::base::runtime;
use tabularaft_engine::base::simulation::{self, Mutation};
use tabularaft_engine::error::{ReadError, WriteError};
use tabularaft_engine::write::Op;
use tabularaft_store::MemberChange;

use crate::node::handle::Node;
use crate::node::shared::NodeShared;

/// # Epochs
impl Node {
    /// The epoch of the cluster, as far as this node has applied the log. A local read.
    ///
    /// A new cluster has epoch 0. A [recovery](crate::recover) adds one, and the restore of another cluster's backup raises
    /// the epoch above the backup's. Versions, fencing numbers and positions of a higher epoch are greater.
    ///
    /// # Errors
    ///
    /// [`ReadError::Stopped`] while the node restarts, or is in no cluster.
    pub fn epoch(&self) -> Result<u16, ReadError> {
        Ok(self.inner.replica().ok_or(ReadError::Stopped)?.store.view().system().epoch())
    }

    /// The random id of the cluster. A local read.
    ///
    /// A cluster that is founded from a backup has a new id, and so has a [recovered](crate::recover) one. A restore or an
    /// import into a running cluster keeps the id, although it may raise the [epoch](Self::epoch).
    ///
    /// # Errors
    ///
    /// [`ReadError::Stopped`] while the node restarts, or is in no cluster.
    pub fn cluster_id(&self) -> Result<u128, ReadError> {
        let view = self.inner.replica().ok_or(ReadError::Stopped)?.store.view();
        view.system().cluster.as_ref().map(|cluster| cluster.id).ok_or(ReadError::Stopped)
    }
}

/// Raises the epoch to `at_least`, unless it is higher, and returns it. Versions jump to the present time in any case, or
/// to `not_before_unix_ms` if that is later.
pub(crate) fn raise(
    node: &NodeShared,
    at_least: u16,
    not_before_unix_ms: u64,
) -> BoxFuture<'_, Result<u16, WriteError>> {
    Box::pin(async move {
        let replica = node.replica_to_write()?;
        let at_unix_ms = clock_unix_ms().max(not_before_unix_ms);
        node.write_op(Op::Member(MemberChange::RaiseEpoch { at_least, at_unix_ms })).await?;
        Ok(replica.store.view().system().epoch())
    })
}

/// The time at which a history begins. It separates the versions of histories that have the same epoch.
pub(crate) fn clock_unix_ms() -> u64 {
    if simulation::has(Mutation::VersionsRepeated) { 0 } else { runtime::unix_ms() }
}
