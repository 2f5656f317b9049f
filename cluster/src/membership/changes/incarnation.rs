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
use tabularaft_engine::base::runtime::{self, Boxed};
use tabularaft_engine::error::StartError;
use tabularaft_engine::raft::Peer;
use tabularaft_engine::replica::{Opened, Replica};
use tabularaft_engine::rpc::client::Peers;
use tabularaft_engine::write::Op;
use tabularaft_schema::NodeId;
use tabularaft_store::{MemberChange, feature_level};

use crate::data::ddl::boot_tables;
use crate::membership::standing::history::comparison;
use crate::membership::standing::node_standing::{FileState, NodeStanding};
use crate::membership::standing::{crash_rejoin, incarnation_check};
use crate::node::lifecycle::Lifecycle;
use crate::node::reason::FoundingCause;
use crate::node::running::on_disk;
use crate::node::shared::NodeShared;
use crate::node::wiring::When;

/// The id of the node that founds a cluster.
const FIRST_NODE: NodeId = 1;

/// Makes a replica of what was opened, without starting Raft.
pub(crate) fn open_replica(node: &Arc<NodeShared>, opened: Opened) -> Arc<Replica> {
    let identity = node.storage.identity();
    let cluster_id = identity.as_ref().map(|identity| identity.cluster_id);
    let introduction = node.introduction(opened.incarnation, cluster_id);
    node.transport.sightings.note_own_listener(&introduction.identity.advertise, node.listen_address);

    // A removed node does not use its former id, under which another node may run.
    let is_member = identity.is_none_or(|identity| identity.removed.is_none());
    let introduction = if is_member { introduction } else { introduction.anonymous() };
    let peers = Peers::new(node.transport.clone(), introduction, Some(Arc::clone(&opened.store)));
    let replica = Replica::open(node.name.clone(), node.config.clone(), opened, Arc::new(peers));
    replica.member_disks.note(replica.node(), !node.storage.is_diskless());
    // A new id needs no wait: the former id is removed, or is of another cluster.
    let is_restart =
        node.membership.has_had_replica.swap(true, Ordering::Relaxed) && replica.incarnation.starts() > 1;
    replica.awaits_announcement.store(is_restart, Ordering::Release);
    if let Some(list) = &node.membership.held_tables {
        replica.loading.hold_only.get_or_init(|| list.clone());
    }
    replica
}

/// Begins an incarnation on the data of the last one, and participates in Raft as soon as that is safe. A
/// diskless node continues with the data of its `former` replica.
pub(crate) fn start_replica<'a>(
    node: &'a Arc<NodeShared>,
    former: Option<&'a Replica>,
) -> BoxFuture<'a, Result<Arc<Replica>, StartError>> {
    Box::pin(async move {
        let opened = match former {
            Some(former) => node.storage.continue_in_memory(former)?,
            None => on_disk(node, |node| node.storage.begin_incarnation()).await?,
        };
        let machine_crashed = opened.machine_crashed;
        let replica = open_replica(node, opened);
        let standing = NodeStanding::with(node, Some(&replica));
        if let FileState::Outdated { term } = standing.files {
            let voted = tabularaft_engine::raft::vote_only_after(&replica.log, replica.node(), term).await;
            voted.map_err(|error| StartError::Raft(error.to_string()))?;
        }
        // The replay comes first, so that the members in the log are known before any of them is asked.
        replica.replay().await?;
        comparison::hold_entries_back(&replica);
        if let Some(ending) = standing.ending {
            tracing::warn!(reason = %ending.reason, "this node is no member of its cluster, and does not vote");
            replica.note_removal(ending.reason);
            node.lifecycle.set_removed(true);
        }
        node.set_replica(&replica);
        if replica.removal().is_some() {
            return Ok(replica);
        }
        if machine_crashed {
            replica.findings.note_crash();
        }
        if !incarnation_check::passes_at_start(node, &replica).await {
            // The node does not announce itself until a member has confirmed its incarnation.
            (node.wiring.spawn_tasks)(node, &replica, &[When::HeldBack]);
            return Ok(replica);
        }
        if machine_crashed {
            tracing::warn!(
                "this machine crashed or its disk failed: acknowledged entries may be lost, so this node does not vote yet"
            );
            replica.tasks.spawn(
                "crash recovery",
                crash_rejoin::resolve(Arc::downgrade(node), Arc::downgrade(&replica)),
            );
        } else {
            node.start_raft(&replica, true).await?;
            replica.announce();
        }
        start_member_tasks(node, &replica);
        node.lifecycle.emit(Lifecycle::Running { incarnation: replica.incarnation });
        Ok(replica)
    })
}

/// Stops the replica and starts another one on the same data.
pub(crate) async fn run_again(node: &Arc<NodeShared>) -> bool {
    let former = node.suspend_replica().await;
    start_with_retries(node, former.as_deref()).await
}

/// As [`start_replica`], until it succeeds. Returns false if the node is stopped before that.
pub(crate) async fn start_with_retries(node: &Arc<NodeShared>, former: Option<&Replica>) -> bool {
    let start = || -> BoxFuture<'_, _> {
        Box::pin(async {
            // A failed attempt may have left a replica.
            if node.replica().is_some() {
                node.suspend_replica().await;
            }
            start_replica(node, former).await.map(drop)
        })
    };
    node.persist("starting the node again", start).await
}

/// Starts the background tasks of a replica that serves as a member.
pub(crate) fn start_member_tasks(node: &Arc<NodeShared>, replica: &Arc<Replica>) {
    // The replica holds the retained tables itself by now.
    node.storage.retain(None);
    node.lifecycle.set_removed(false);
    node.membership.formation.restraint.set_restore(None);
    node.membership.formation.has_served.store(true, Ordering::Relaxed);
    (node.wiring.spawn_tasks)(node, replica, &[When::Member]);
}

/// Founds a cluster of one, with the tables of the modules' boot hooks. An interrupted founding is completed:
/// each step may be repeated.
pub(crate) async fn bootstrap(node: &Arc<NodeShared>, cause: FoundingCause) -> Result<(), StartError> {
    found(node, cause).await?;
    boot_tables::create_tables(node).await
}

/// As [`bootstrap`], without any table.
pub(crate) fn found(node: &Arc<NodeShared>, cause: FoundingCause) -> Boxed<'_, Result<(), StartError>> {
    runtime::boxed(async move {
        let left_at =
            if let FoundingCause::Leave { feature_level } = cause { Some(feature_level) } else { None };

        let level = left_at.unwrap_or(node.transport.feature_level);
        let cluster_id = node.storage.begin_founding(FIRST_NODE, node.advertise(), cause, level)?;
        let replica = start_replica(node, None).await?;
        let failed =
            |error: &dyn std::fmt::Display| StartError::Raft(format!("founding a cluster failed: {error}"));
        let Some(raft) = replica.raft() else { return Err(failed(&"raft did not start")) };
        if replica.last_position().is_none() {
            let peer = Peer { name: node.name.clone(), address: node.advertise() };
            raft.bootstrap(FIRST_NODE, peer).await.map_err(|error| failed(&error))?;
        }
        // The identity of an interrupted founding may have been stored at any level.
        let level = node.storage.feature_level().max(feature_level::OLDEST_SERVED);
        // The level comes first, so that the entry `Bootstrap` lets the versions begin at its time.
        let founding = [
            MemberChange::RaiseLevel { level, understood_by: Vec::new() },
            MemberChange::Bootstrap {
                cluster_id,
                cluster_name: node.config.cluster_name.clone(),
                formed_at_unix_ms: crate::membership::recover::epoch::clock_unix_ms(),
            },
            MemberChange::Admit {
                node: FIRST_NODE,
                name: node.name.clone(),
                address: node.advertise(),
                may_vote: true,
            },
        ];
        for change in founding {
            node.write_op(Op::Member(change)).await.map_err(|error| failed(&error))?;
        }
        node.storage.end_founding()
    })
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tabularaft_engine::base::runtime;
    use tabularaft_engine::config::node::NodeConfig;
    use tabularaft_engine::rpc::member_outcome::RemoveOptions;
    use tabularaft_engine::transport::Links;

    use super::*;
    use crate::node::handle::Node;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_diskless_node_that_runs_again_detects_its_removal_without_a_notification() {
        let links = Links::new();
        let builder = |name: &str| Node::builder(name).diskless().listen("127.0.0.1:0").links(links.clone());
        let leader = builder("n1@localhost").start().await.unwrap();
        let learner = builder("n2@localhost").config(NodeConfig { voter: false, ..NodeConfig::default() });
        let learner = learner.join(leader.listen_address().to_string()).start().await.unwrap();
        assert!(run_again(&learner.inner).await);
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
