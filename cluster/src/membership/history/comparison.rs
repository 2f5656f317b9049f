//! A voter compares its history with that of each other voter, and of each node that it has never admitted.
//!
//! Histories part only at a start, so each incarnation of a peer is compared once.

use std::sync::{Arc, Weak};
use std::time::Duration;

use futures::future::BoxFuture;
use litemap::LiteMap;
use tabularaft_engine::base::backoff::Backoff;
use tabularaft_engine::base::runtime;
use tabularaft_engine::base::simulation::{self, Mutation};
use tabularaft_engine::base::task::OwnedTask;
use tabularaft_engine::replica::Replica;
use tabularaft_engine::rpc::client::Peers;
use tabularaft_engine::rpc::learned_addresses::NodeAddress;
use tabularaft_engine::rpc::message::{Answer, Call, IncarnationStatus};
use tabularaft_schema::{NodeId, NodeName};

use super::other_side::{HistoryAnswer, OtherSide};
use super::summary::HistorySummary;
use super::verdict::{Deciding, HistoryVerdict};
use crate::membership::changes::not_member::accept_later;
use crate::membership::formation::probe::warn_of_other_cluster;
use crate::node::shared::NodeShared;

/// Each write of a lock or a name wakes the task too.
const LOOK_PAUSE: Duration = Duration::from_millis(100);
const PAUSE_MIN: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(2);

/// To be called before Raft starts. On old files, a sole voter would make its learners give up their newer history.
pub(crate) fn hold_entries_back(replica: &Replica) {
    let Some(stored) = replica.crash_state.remembered.get() else { return };
    if replica.began_as_sole_voter() && !simulation::has(Mutation::HistoriesUncompared) {
        replica.peers.uncompared.send_replace(stored.learners.clone());
    }
}

/// A task of the replica.
pub(crate) fn run(node: Weak<NodeShared>, replica: Weak<Replica>) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let signals = replica.upgrade().map(|now| (now.peers.learned(), now.system_applied.clone()));
        let Some((mut learned, mut applied)) =
            signals.filter(|_| !simulation::has(Mutation::HistoriesUncompared))
        else {
            return;
        };

        let mut begun: LiteMap<NodeId, (NodeAddress, OwnedTask)> = LiteMap::new();
        while let Some(now) = replica.upgrade() {
            let peers = peers_to_compare(&now);
            begun.retain(|_, (peer, _)| peers.contains(peer));
            for peer in peers {
                if !begun.contains_key(&peer.node) {
                    let comparison =
                        Comparison { node: node.clone(), replica: replica.clone(), peer: peer.clone() };
                    begun.insert(peer.node, (peer, now.peers.runtimes().own.spawn_owned(comparison.run())));
                }
            }
            drop(now);

            let changed = tokio::select! {
                // Either arm may be dropped: the next turn looks at everything.
                biased;
                changed = learned.changed() => changed,
                changed = async { runtime::sleep(LOOK_PAUSE).await; applied.changed().await } => changed,
            };
            if changed.is_err() {
                return;
            }
        }
    })
}

fn peers_to_compare(replica: &Replica) -> Vec<NodeAddress> {
    let electorate = replica.electorate();
    let votes = electorate.has(replica.node());
    let uncompared = replica.peers.uncompared.borrow().clone();
    if !votes && uncompared.is_empty() {
        return Vec::new();
    }

    let view = replica.store.view();
    let system = view.system();
    let mut peers = replica.peers.addresses();
    peers.retain(|NodeAddress { node, start, address }| match system.members.get(node) {
        // Both histories may have given the same id to a node.
        Some(member) => {
            electorate.has(*node)
                || uncompared.contains(node)
                || (member.start != *start && member.address != *address)
        }
        None => system.removal(*node).is_none(),
    });
    peers
}

/// The comparison with one incarnation of one peer.
struct Comparison {
    node: Weak<NodeShared>,
    replica: Weak<Replica>,
    peer: NodeAddress,
}

impl Comparison {
    async fn run(self) {
        let mut backoff = Backoff::new(PAUSE_MIN, PAUSE_MAX);
        // Without this node's id, since the other history may have removed it, or may have another node under it.
        let Some(peers) = self.replica.upgrade().map(|now| now.peers.anonymous(now.peers.cluster_id()))
        else {
            return;
        };
        while self.agrees(&peers).await != Some(true) {
            runtime::sleep(backoff.pause()).await;
        }

        if let Some(replica) = self.replica.upgrade() {
            replica
                .peers
                .uncompared
                .send_modify(|members| members.retain(|member| *member != self.peer.node));
        }
        peers.close().await;
    }

    /// Acts on a difference. `None`: the peer does not answer, or this node has no quorum.
    async fn agrees(&self, peers: &Peers) -> Option<bool> {
        let answer = OtherSide::ask(peers, &self.peer.address, Some(self.peer.node)).await?;
        let HistoryAnswer::Told(other) = answer else { return Some(true) };

        let replica = self.replica.upgrade()?;
        let Some(own) = own_history_if_different(&replica, &other.history).await? else {
            // A fresh copy lacks nothing yet, and still must not take the learners of its original.
            let is_held_back = replica.peers.uncompared.borrow().contains(&self.peer.node);
            return Some(!is_held_back || !self.is_refused_as_duplicate(peers, &replica).await?);
        };

        let verdict = Deciding::of(&replica).verdict(&own, &other.history);
        if verdict == HistoryVerdict::Continue {
            self.warn(&other.name, &replica)?;
        } else if !self.is_refused_as_duplicate(peers, &replica).await? {
            other.yield_later(
                self.node.upgrade()?,
                self.replica.clone(),
                verdict == HistoryVerdict::StopAndRejoin,
            );
        }
        Some(false)
    }

    /// Stops this node if the peer reaches another node under this node's id.
    async fn is_refused_as_duplicate(&self, peers: &Peers, replica: &Arc<Replica>) -> Option<bool> {
        let call = Call::CheckIncarnation { incarnation: replica.incarnation, last: None };
        let Answer::Incarnation(status) = peers.call(&self.peer.address, &call).await.ok()? else {
            return None;
        };

        let is_duplicate = matches!(status, IncarnationStatus::Duplicate { .. });
        if is_duplicate {
            accept_later(&self.node.upgrade()?, Arc::downgrade(replica), status);
        }
        Some(is_duplicate)
    }

    fn warn(&self, peer: &NodeName, replica: &Replica) -> Option<()> {
        let warning = format!(
            "{peer} at {} has shown another history of this cluster than {}, and seems to run on restored or copied files; \
             keep clients away from {peer}, and read its status",
            self.peer.address, replica.name
        );
        warn_of_other_cluster(&*self.node.upgrade()?, peer, warning);
        Some(())
    }
}

/// The outer `None`: this node cannot tell.
async fn own_history_if_different(
    replica: &Replica,
    theirs: &HistorySummary,
) -> Option<Option<HistorySummary>> {
    let own = HistorySummary::of(replica);
    // A recovered cluster also answers the members that it has given up.
    if own.cluster_id != theirs.cluster_id {
        return None;
    }
    if !own.lacks_part_of(theirs, &replica.log) {
        return Some(None);
    }

    // After the peer's answer. In one history, this node then has all that the peer had.
    replica.catch_up().await?;
    let own = HistorySummary::of(replica);
    Some(own.lacks_part_of(theirs, &replica.log).then_some(own))
}
