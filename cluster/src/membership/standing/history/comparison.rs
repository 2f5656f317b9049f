//! A voter compares its history with that of each other voter, and of each node that it has never admitted.
//!
//! Files are put back between two starts, so each incarnation of a peer is compared once. `standing/rollback.rs` handles a
//! machine that returns to a snapshot without a start.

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

use super::other_side::OtherSide;
use super::summary::HistorySummary;
use super::verdict::{Deciding, HistoryVerdict};
use crate::membership::formation::probe::warn_of_other_cluster;
use crate::membership::standing::not_member::accept_later;
use crate::node::shared::NodeShared;

/// Each write of a lock or a name wakes the task too.
const LOOK_PAUSE: Duration = Duration::from_millis(100);
const PAUSE_MIN: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(2);

/// To be called before Raft starts. On old files, a sole voter would make its learners give up their newer history.
pub(crate) fn hold_entries_back(replica: &Replica) {
    let Some(stored) = replica.stored_voters.get() else { return };
    if replica.began_as_sole_voter() && !simulation::has(Mutation::HistoriesUncompared) {
        replica.findings.uncompared.send_replace(stored.learners.clone());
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
    let uncompared = replica.findings.uncompared.borrow().clone();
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

#[derive(PartialEq, Eq)]
enum Outcome {
    /// Both nodes have one history, so the peer may get this node's entries.
    Agreed,
    /// This node has warned of the peer, or has begun to stop.
    Differs,
    /// The peer does not answer, or this node has no quorum.
    Undecided,
}

/// How this node's history relates to a peer's history.
enum OwnHistory {
    LacksNothing,
    LacksPart(HistorySummary),
    /// The peer is in another cluster by now, or this node has no quorum and may only lag.
    Unknown,
}

/// Whether a peer reaches another node under this node's id.
enum Duplicate {
    /// This node has begun to stop.
    Found,
    NotFound,
    NoAnswer,
}

impl Comparison {
    async fn run(self) {
        let mut backoff = Backoff::new(PAUSE_MIN, PAUSE_MAX);
        // Without this node's id, since the other history may have removed it, or may have another node under it.
        let Some(peers) = self.replica.upgrade().map(|now| now.peers.anonymous(now.peers.cluster_id()))
        else {
            return;
        };
        while self.compare(&peers).await != Outcome::Agreed {
            runtime::sleep(backoff.pause()).await;
        }

        if let Some(replica) = self.replica.upgrade() {
            replica
                .findings
                .uncompared
                .send_modify(|members| members.retain(|member| *member != self.peer.node));
        }
        peers.close().await;
    }

    /// Acts on a difference.
    async fn compare(&self, peers: &Peers) -> Outcome {
        let Some(other) = OtherSide::ask(peers, &self.peer.address, Some(self.peer.node)).await else {
            return Outcome::Undecided;
        };
        let Some(replica) = self.replica.upgrade() else { return Outcome::Undecided };

        match own_history(&replica, &other.history).await {
            OwnHistory::Unknown => Outcome::Undecided,
            OwnHistory::LacksPart(own) => self.act_on_difference(peers, &replica, &own, other).await,
            OwnHistory::LacksNothing if !replica.findings.uncompared.borrow().contains(&self.peer.node) => {
                Outcome::Agreed
            }
            // A fresh copy lacks nothing yet, and still must not take the learners of its original.
            OwnHistory::LacksNothing => match self.stop_if_duplicate(peers, &replica).await {
                Duplicate::Found => Outcome::Differs,
                Duplicate::NotFound => Outcome::Agreed,
                Duplicate::NoAnswer => Outcome::Undecided,
            },
        }
    }

    async fn act_on_difference(
        &self,
        peers: &Peers,
        replica: &Arc<Replica>,
        own: &HistorySummary,
        other: OtherSide,
    ) -> Outcome {
        let verdict = Deciding::of(replica).verdict(own, &other.history);
        if verdict == HistoryVerdict::Continue {
            self.warn(&other.name, replica);
            return Outcome::Differs;
        }

        match (self.stop_if_duplicate(peers, replica).await, self.node.upgrade()) {
            (Duplicate::Found, _) => Outcome::Differs,
            (Duplicate::NotFound, Some(node)) => {
                other.yield_later(node, self.replica.clone(), verdict);
                Outcome::Differs
            }
            _ => Outcome::Undecided,
        }
    }

    async fn stop_if_duplicate(&self, peers: &Peers, replica: &Arc<Replica>) -> Duplicate {
        let call = Call::CheckIncarnation { incarnation: replica.incarnation, last: None };

        match (peers.call(&self.peer.address, &call).await, self.node.upgrade()) {
            (Ok(Answer::Incarnation(status @ IncarnationStatus::Duplicate { .. })), Some(node)) => {
                accept_later(&node, Arc::downgrade(replica), status);
                Duplicate::Found
            }
            (Ok(Answer::Incarnation(_)), Some(_)) => Duplicate::NotFound,
            _ => Duplicate::NoAnswer,
        }
    }

    fn warn(&self, peer: &NodeName, replica: &Replica) {
        let Some(node) = self.node.upgrade() else { return };

        let warning = format!(
            "{peer} at {} has shown another history of this cluster than {}, and seems to run on restored or copied files; \
             keep clients away from {peer}, and read its status",
            self.peer.address, replica.name
        );
        warn_of_other_cluster(&node, peer, warning);
    }
}

async fn own_history(replica: &Replica, theirs: &HistorySummary) -> OwnHistory {
    let own = HistorySummary::of(replica);
    // A recovered cluster also answers the members that it has given up.
    if own.cluster_id != theirs.cluster_id {
        return OwnHistory::Unknown;
    }
    if !own.lacks_part_of(theirs, &replica.log) {
        return OwnHistory::LacksNothing;
    }

    // After the peer's answer. In one history, this node then has all that the peer had.
    if replica.catch_up().await.is_none() {
        return OwnHistory::Unknown;
    }
    let own = HistorySummary::of(replica);
    if own.lacks_part_of(theirs, &replica.log) {
        OwnHistory::LacksPart(own)
    } else {
        OwnHistory::LacksNothing
    }
}
