//! The feature level of the cluster: raising it, and recording it in each node's data directory.

use std::sync::{Arc, Weak};

use futures::future::BoxFuture;
use tabularaft_engine::base::text::joined;
use tabularaft_engine::error::{MembershipError, ReadError};
use tabularaft_engine::replica::Replica;
use tabularaft_engine::replica::reconcile::{Next, Reconcile};
use tabularaft_store::MemberChange;

use super::details::{self, Reported};
use crate::node::handle::Node;
use crate::node::running::on_disk;
use crate::node::shared::NodeShared;

/// How long a member may take to say which level it understands.
const ANSWER_MS: u64 = 5_000;

/// # Upgrades
impl Node {
    /// The feature level of the cluster, as far as this node has applied the log. A local read.
    ///
    /// # Errors
    ///
    /// [`ReadError::Stopped`] while the node restarts, or is in no cluster.
    pub fn feature_level(&self) -> Result<u32, ReadError> {
        Ok(self.inner.replica().ok_or(ReadError::Stopped)?.store.view().system().feature_level().into())
    }

    /// Raises the cluster to the newest feature level that this node understands, and returns the level. This is the
    /// last step of a rolling upgrade, and it cannot be undone: releases that do not understand the level can no
    /// longer be members, or open a member's data directory. Nothing changes if the cluster has that level.
    ///
    /// # Errors
    ///
    /// [`MembershipError::Refused`] names the members that run an older release or do not answer.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped the level may still rise.
    pub async fn upgrade_cluster(&self) -> Result<u32, MembershipError> {
        raise(&self.inner).await.map(u32::from)
    }
}

fn raise(node: &NodeShared) -> BoxFuture<'_, Result<u8, MembershipError>> {
    Box::pin(async move {
        let (replica, level) = (node.member_replica()?, node.transport.feature_level);
        let present = replica.store.view().system().feature_level();
        if present >= level {
            return Ok(present);
        }
        let members = details::of_all(node, &replica, replica.config.patience_ms(ANSWER_MS)).await;
        let obstacles: Vec<String> = members.iter().filter_map(|member| obstacle(member, level)).collect();
        if !obstacles.is_empty() {
            return Err(MembershipError::Refused(format!(
                "every member must understand feature level {level}, but {}; upgrade, start or remove these members",
                joined(obstacles, ", ")
            )));
        }
        let understood_by = members.iter().filter_map(|member| member.of).collect();
        replica.change_members(vec![MemberChange::RaiseLevel { level, understood_by }]).await?;
        Ok(level)
    })
}

/// Why the level cannot rise with this member.
fn obstacle(Reported { details, .. }: &Reported, level: u8) -> Option<String> {
    match (&details.version, details.feature_level_max) {
        (_, Some(understood)) if understood >= level.into() => None,
        (Some(version), Some(understood)) => {
            Some(format!("{} runs version {version} with level {understood}", details.name))
        }
        _ => Some(format!("{} does not answer", details.name)),
    }
}

/// Writes the cluster's level into the identity file. Until then an older release stops at the log entry or at the
/// checkpoint, which carry the level too.
pub(crate) struct LevelOnDisk(pub(crate) Weak<NodeShared>);

impl Reconcile for LevelOnDisk {
    const PAUSE_MS: u64 = 200;

    async fn reconcile(&mut self, replica: &Arc<Replica>) -> Next {
        let (level, of) = (replica.store.read().system().feature_level(), replica.incarnation);
        let Some(node) = self.0.upgrade().filter(|node| node.storage.feature_level() < level) else {
            return Next::OnChange;
        };
        match on_disk(&node, move |node| node.storage.note_level(of, level)).await {
            Ok(()) => Next::OnChange,
            // A disk that fails is reported by the log or by the checkpoint.
            Err(_) => Next::Soon,
        }
    }
}
