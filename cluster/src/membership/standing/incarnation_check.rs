//! Checks whether this node may use the identity in its data directory, which may be an older copy that was
//! restored, or a copy of another node's.
//!
//! Each start draws a nonce (see `Incarnation`) and announces it in the log. Before a node participates in Raft, it
//! asks the members what they know of it, and it keeps asking until the log has its incarnation:
//!
//! ```text
//! a member knows                                          so this node
//! a node at work under the same id                        runs on a copy of that one's data, and is refused by name
//! a later start, or another one with the same count       was put back: it rejoins, as after a crash of its machine
//! more acknowledged entries than its log has              the same
//! ```
//!
//! A node that no member answers starts nevertheless: it needs a majority to do anything, or is the only node.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};

use tabularaft_engine::base::concurrent::join_all;
use tabularaft_engine::base::runtime;
use tabularaft_engine::base::simulation::{self, Mutation};
use tabularaft_engine::replica::Replica;
use tabularaft_engine::replica::reconcile::{Next, Reconcile};
use tabularaft_engine::rpc::client::Peers;
use tabularaft_engine::rpc::message::{Answer, Call, IncarnationStatus};
use tabularaft_engine::transport::{Lane, Order};
use tabularaft_store::{Incarnation, Member, Position};

use super::not_member::accept_later;
use super::removal_watch::{RoundRobin, other_members};
use crate::membership::changes::address_exchange;
use crate::node::shared::NodeShared;

const ASK_EVERY_MS: u64 = 300;
/// How long a start waits for unreachable members. If a process is gone, its connection is refused at once.
const START_MS: u64 = 500;
const ANSWER_MS: u64 = 1_500;
/// How long a member tries to reach another running incarnation. Less than [`START_MS`] and [`ANSWER_MS`], for
/// which the asking node waits.
const LOOK_MS: u64 = 400;

/// What this node knows of the incarnation that asks. `last` is the end of its log, if that log should be complete.
pub(crate) async fn check(
    replica: &Replica,
    asking: Incarnation,
    last: Option<Position>,
) -> IncarnationStatus {
    let own = replica.incarnation;
    if asking.node == own.node {
        return match asking == own {
            true => IncarnationStatus::Current,
            false => IncarnationStatus::Duplicate { at: replica.advertise.clone() },
        };
    }
    let member = replica.store.view().system().members.get(&asking.node).cloned();
    let Some(Member { start: newest, address, .. }) = member else { return IncarnationStatus::Current };
    if newest != asking.start
        && let Some(at) = another_at_work(replica, asking, newest, &address).await
    {
        return IncarnationStatus::Duplicate { at };
    }
    let acknowledged = replica.raft().and_then(|raft| raft.acknowledged_by(asking.node));
    if asking.is_current(newest) && last.is_none_or(|last| Some(last) >= acknowledged) {
        return IncarnationStatus::Current;
    }
    IncarnationStatus::Outdated { newest, term: replica.term() }
}

/// Where another incarnation of the node answers, if one answers for the address that the log has for the node.
async fn another_at_work(
    replica: &Replica,
    asking: Incarnation,
    announced: u64,
    address: &str,
) -> Option<String> {
    let asked = async {
        // The probes have a connection to a running original. A new dial could take a detour to the clone that asks.
        let connection = replica.peers.connect(address, Lane::Probes, Some(asking.node)).await.ok()?;
        let call = Call::Describe.encode().ok()?;
        connection.start(call, Order::Any).await.ok()?.await.ok()?;

        // A detour may lead to a clone that waits for its rejoin, and the original must not be refused for that clone.
        let (found, detour) = (connection.peer().incarnation, connection.detour_place());
        let is_at_work = found != asking && (found.start == announced || detour.is_none());
        is_at_work.then(|| detour.unwrap_or(address).to_owned())
    };
    runtime::until(runtime::now() + runtime::ms(LOOK_MS), asked).await.flatten()
}

/// Asks all members at once, before the node participates in Raft. Returns whether it may.
pub(crate) async fn passes_at_start(node: &Arc<NodeShared>, replica: &Arc<Replica>) -> bool {
    if simulation::has(Mutation::CopiesTrusted) {
        return true;
    }
    let mut places: BTreeSet<String> = other_members(replica).into_iter().collect();
    // The log may name more members than the checkpoint. This node's former address counts too: a copy of its data
    // may have been started there.
    places.extend(replica.stored_voters.get().into_iter().flat_map(|known| known.voters.values().cloned()));
    places.extend(replica.store.view().system().members.get(&replica.node()).map(|own| own.address.clone()));
    places.remove(&replica.advertise);
    // Connections without the node id: if another node runs under it, no peer may look for that node here. They
    // carry the cluster id: a node that has left answers for another cluster, in which the same id may be its own.
    let peers = replica.peers.anonymous(replica.peers.cluster_id());
    let asked = places.iter().map(|address| ask(&peers, replica, address, START_MS));
    let answers = join_all(asked).await;
    peers.close().await;
    match answers.into_iter().flatten().max() {
        Some(found) => passes_with(node, replica, found),
        None => {
            // A sole voter has no leader to ask later.
            replica.findings.is_unchecked.store(!replica.began_as_sole_voter(), Ordering::Release);
            true
        }
    }
}

/// Asks the leader before a rejoin, which ends the node's former id. On a copy, that id belongs to the running original.
pub(super) async fn passes_before_rejoin(
    node: &Arc<NodeShared>,
    replica: &Arc<Replica>,
    leader: &str,
) -> bool {
    if simulation::has(Mutation::CopiesTrusted) {
        return true;
    }

    let answer = ask(&replica.peers, replica, leader, replica.config.patience_ms(ANSWER_MS)).await;
    answer.is_some_and(|found| passes_with(node, replica, found))
}

/// Acts on a member's objection to this incarnation. True if the member has no objection.
fn passes_with(node: &Arc<NodeShared>, replica: &Arc<Replica>, found: IncarnationStatus) -> bool {
    if found == IncarnationStatus::Current {
        return true;
    }

    accept_later(node, Arc::downgrade(replica), found);
    false
}

/// Asks one member after the other until the log has this incarnation and there is a leader with a majority. A node
/// that did not pass the check at its start is excluded from Raft until it has accepted a member's answer.
pub(crate) struct IncarnationCheck {
    node: Weak<NodeShared>,
    is_held_back: bool,
    asked_next: RoundRobin,
}

impl IncarnationCheck {
    pub(crate) fn of_member(node: Weak<NodeShared>) -> Self {
        Self { node, is_held_back: false, asked_next: RoundRobin::default() }
    }

    pub(crate) fn of_held_back(node: Weak<NodeShared>) -> Self {
        Self { is_held_back: true, ..Self::of_member(node) }
    }
}

impl Reconcile for IncarnationCheck {
    const PAUSE_MS: u64 = ASK_EVERY_MS;

    async fn reconcile(&mut self, replica: &Arc<Replica>) -> Next {
        if !address_exchange::is_connected(replica)
            && !simulation::has(Mutation::CopiesTrusted)
            && let Some(address) = self.asked_next.next_of(other_members(replica))
        {
            let found = ask(&replica.peers, replica, &address, replica.config.patience_ms(ANSWER_MS)).await;
            let found = found.filter(|found| self.is_held_back || *found != IncarnationStatus::Current);
            if let (Some(found), Some(node)) = (found, self.node.upgrade()) {
                accept_later(&node, Arc::downgrade(replica), found);
            }
        }
        address_exchange::next_look(replica)
    }
}

async fn ask(peers: &Peers, replica: &Replica, address: &str, within_ms: u64) -> Option<IncarnationStatus> {
    // While Raft runs, the log changes, and `raft::restored_log` checks it.
    let last = replica.complete_until().filter(|_| replica.raft().is_none());
    let call = Call::CheckIncarnation { incarnation: replica.incarnation, last };
    match peers.call_within(address, &call, within_ms).await {
        Ok(Answer::Incarnation(status)) => Some(status),
        _ => None,
    }
}
