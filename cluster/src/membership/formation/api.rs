//! The methods of a node that watch and steer its discovery.

use std::sync::Arc;

use tabularaft_engine::error::MembershipError;
use tokio::sync::watch;

use super::state::Control;
use super::status::DiscoveryPhase;
use super::{DiscoveryStatus, autocluster};
use crate::membership::roster::own_status::accept_own_cluster;
use crate::node::handle::Node;
use crate::node::reason::FoundingCause;

/// # Discovery
impl Node {
    /// What the discovery does, and each change of that.
    pub fn discovery_status(&self) -> watch::Receiver<DiscoveryStatus> {
        self.inner.membership.formation.status.subscribe()
    }

    /// Ends the attempt that is under way, and begins no other until [`Node::resume_discovery`] or the end of the
    /// process. A join that already copies tables is completed. Other nodes do not wait for this one to form the cluster.
    pub fn pause_discovery(&self) {
        self.control_discovery(Control::Pause, DiscoveryPhase::Paused);
        self.inner.membership.formation.interrupt.notify_waiters();
    }

    /// Ends a pause. A node that has left its cluster, or was removed, joins again; its records are treated as
    /// [`NodeBuilder::on_local_data`](crate::NodeBuilder::on_local_data) says.
    pub fn resume_discovery(&self) {
        let control = if self.inner.has_left() { Control::JoinAgain } else { Control::Nothing };
        self.control_discovery(control, DiscoveryPhase::Waiting);
    }

    fn control_discovery(&self, control: Control, phase: DiscoveryPhase) {
        let formation = &self.inner.membership.formation;
        if formation.discovery.is_some() {
            *formation.control.lock() = control;
            formation.enter(phase);
            formation.wake.notify_one();
        }
    }

    /// Forms a cluster now, whatever the discovery waits for. If there is one already elsewhere, there are two then,
    /// and they never merge. A node that has left its cluster keeps the tables that it has now, and gets clients again.
    ///
    /// # Errors
    ///
    /// [`MembershipError::Refused`] if this node is a member, was removed, or may not vote.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the cluster is formed completely or not at all.
    pub async fn form_cluster(&self) -> Result<(), MembershipError> {
        let _suspended = self.inner.membership.formation.suspend().await;
        let cycle = Arc::clone(&self.inner.cycle).lock_owned().await;
        let node = &self.inner;
        if node.storage.identity().is_some_and(|identity| identity.left && identity.removed.is_none()) {
            accept_own_cluster(node).await;
            return Ok(());
        }
        autocluster::form(node, cycle, FoundingCause::Command).await.map_err(MembershipError::Refused)
    }

    /// One message for each node that the discovery has recently found in another cluster with the same name
    /// and secret. The message gives both cluster ids, and says how to resolve the split.
    pub fn other_clusters(&self) -> Vec<String> {
        self.inner.membership.formation.warnings()
    }
}
