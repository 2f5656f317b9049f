//! Begins an incarnation of a node: the only place where a replica is created.
//!
//! ```text
//!                    start, start again    join
//! open_replica       what there was        a new id, and a copy of all tables
//! Raft starts        once that is safe     as a learner, which may still go back to what it was
//! start_member_tasks then                  once the join is decided
//! ```

use std::sync::Arc;
use std::sync::atomic::Ordering;

use futures::future::BoxFuture;
use tabularaft_schema::NodeId;
use tabularaft_store::{MemberChange, feature_level};

use crate::error::StartError;
use crate::membership::former_state::on_disk;
use crate::membership::{crash_rejoin, incarnation_check};
use crate::node::background::When;
use crate::node::boot_tables;
use crate::node::lifecycle::Lifecycle;
use crate::node::shared::NodeShared;
use crate::raft::Peer;
use crate::replica::{Opened, Replica};
use crate::rpc::client::Peers;
use crate::runtime;
use crate::write::Op;

/// The id of the node that founds a cluster.
const FIRST_NODE: NodeId = 1;

impl NodeShared {
    /// Makes a replica of what was opened, without starting Raft.
    pub(crate) fn open_replica(self: &Arc<Self>, opened: Opened) -> Arc<Replica> {
        let identity = self.storage.identity();
        let cluster_id = identity.as_ref().map(|identity| identity.cluster_id);
        let introduction = self.introduction(opened.incarnation, cluster_id);
        // A removed node does not use its former id, under which another node may run.
        let is_member = identity.is_none_or(|identity| identity.removed.is_none());
        let introduction = if is_member { introduction } else { introduction.anonymous() };
        let peers = Peers::new(self.transport.clone(), introduction, Some(Arc::clone(&opened.store)));
        Replica::open(self.name.clone(), self.config.clone(), opened, Arc::new(peers))
    }

    /// Begins an incarnation on the data of the last one, and participates in Raft as soon as that is safe. A
    /// diskless node continues with the data of its `former` replica.
    pub(crate) fn start_replica<'a>(
        self: &'a Arc<Self>,
        former: Option<&'a Replica>,
    ) -> BoxFuture<'a, Result<Arc<Replica>, StartError>> {
        Box::pin(async move {
            let opened = match former {
                Some(former) => self.storage.continue_in_memory(former)?,
                None => on_disk(self, |node| node.storage.begin_incarnation()).await?,
            };
            let machine_crashed = opened.machine_crashed;
            let replica = self.open_replica(opened);
            let identity = self.storage.identity();
            if let Some(term) = identity.as_ref().and_then(|identity| identity.outdated) {
                let voted = crate::raft::vote_only_after(&replica.log, replica.node(), term).await;
                voted.map_err(|error| StartError::Raft(error.to_string()))?;
            }
            // The replay comes first, so that the members in the log are known before any of them is asked.
            replica.replay().await?;
            if let Some(removal) = identity.and_then(|identity| identity.removed) {
                tracing::warn!(reason = %removal.reason, "this node is no member of its cluster, and does not vote");
                replica.note_removal(removal.reason);
            }
            self.replica.store(Some(Arc::clone(&replica)));
            if replica.removal().is_some() {
                return Ok(replica);
            }
            if machine_crashed {
                replica.crash_state.note_crash();
            }
            if !incarnation_check::passes_at_start(self, &replica).await {
                // The node does not announce itself until a member has confirmed its incarnation.
                self.spawn_tasks(&replica, &[When::HeldBack]);
                return Ok(replica);
            }
            if machine_crashed {
                tracing::warn!(
                    "this machine crashed or its disk failed: acknowledged entries may be lost, so this node does not vote yet"
                );
                replica.spawn(crash_rejoin::resolve(Arc::downgrade(self), Arc::downgrade(&replica)));
            } else {
                self.start_raft(&replica, true).await?;
                replica.announce();
            }
            self.start_member_tasks(&replica);
            self.lifecycle.emit(Lifecycle::Running { incarnation: replica.incarnation });
            Ok(replica)
        })
    }

    /// Starts the background tasks of a replica that serves as a member.
    pub(crate) fn start_member_tasks(self: &Arc<Self>, replica: &Arc<Replica>) {
        // The replica holds the retained tables itself by now.
        self.storage.retain(None);
        self.formation.has_served.store(true, Ordering::Relaxed);
        self.spawn_tasks(replica, &[When::Member]);
    }

    /// Founds a cluster of one, with the tables of the modules' boot hooks. An interrupted founding is completed:
    /// each step may be repeated.
    ///
    /// `left_at` is the feature level of the cluster that the node has just left. It keeps that level, so that the
    /// release which ran there can still open its data.
    pub(crate) async fn bootstrap(self: &Arc<Self>, left_at: Option<u8>) -> Result<(), StartError> {
        let level = left_at.unwrap_or(self.transport.feature_level);
        let cluster_id =
            self.storage.begin_founding(FIRST_NODE, self.advertise(), left_at.is_some(), level)?;
        let replica = self.start_replica(None).await?;
        let failed =
            |error: &dyn std::fmt::Display| StartError::Raft(format!("founding a cluster failed: {error}"));
        let Some(raft) = replica.raft() else { return Err(failed(&"raft did not start")) };
        if replica.last_position().is_none() {
            let peer = Peer { name: self.name.clone(), address: self.advertise() };
            raft.bootstrap(FIRST_NODE, peer).await.map_err(|error| failed(&error))?;
        }
        let level = self.storage.feature_level();
        let raise = MemberChange::RaiseLevel { level, understood_by: Vec::new() };
        let founding = [
            MemberChange::Bootstrap {
                cluster_id,
                cluster_name: self.config.cluster_name.clone(),
                formed_at_unix_ms: runtime::unix_ms(),
            },
            MemberChange::Admit {
                node: FIRST_NODE,
                name: self.name.clone(),
                address: self.advertise(),
                may_vote: true,
            },
        ];
        for change in (level > feature_level::FIRST).then_some(raise).into_iter().chain(founding) {
            self.write_op(Op::Member(change)).await.map_err(|error| failed(&error))?;
        }
        self.storage.end_founding()?;
        boot_tables::create_tables(self).await
    }
}
