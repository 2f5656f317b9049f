//! How a node learns that the cluster has removed it.

use std::sync::{Arc, Weak};

use tabularaft_engine::base::runtime;
use tabularaft_engine::replica::reconcile::{Next, Reconcile};
use tabularaft_engine::replica::{Replica, informants};
use tabularaft_engine::rpc::error::PeerError;
use tabularaft_engine::rpc::message::{Answer, Call};
use tabularaft_engine::transport::Lane;
use tabularaft_schema::NodeId;
use tabularaft_store::LogIndex;

use super::not_member::become_removed_later;
use super::rejoin_attempt::rejoin_later;
use crate::membership::changes::address_exchange;
use crate::node::shared::NodeShared;

const ASK_EVERY_MS: u64 = 300;
const ANSWER_MS: u64 = 1_000;
const FATE_ANSWER_MS: u64 = 2_000;

/// Checks whether the cluster has removed this node: the members then refuse its connections and give the reason.
/// The leader that this node knows may date from an earlier incarnation, so the check does not depend on it.
///
/// A crash-recovering node that died while it rejoined has lost its old id, but is a member under the new one: it
/// rejoins again.
pub(crate) struct RemovalWatch {
    node: Weak<NodeShared>,
    asked_next: RoundRobin,
}

impl RemovalWatch {
    pub(crate) fn new(node: Weak<NodeShared>) -> Self {
        Self { node, asked_next: RoundRobin::default() }
    }
}

impl Reconcile for RemovalWatch {
    const PAUSE_MS: u64 = ASK_EVERY_MS;

    async fn reconcile(&mut self, replica: &Arc<Replica>) -> Next {
        // A recovery makes the other nodes another cluster, and may leave behind a leader without a majority.
        if !replica.leads_a_majority() {
            // The log of a crash-recovering node, which does not run Raft yet, may be outdated.
            let in_own_log = replica.raft().and_then(|_| removed_in_own_log(replica));
            // One member after the other: the first may be unable to help. Any member can report the removal, so the
            // cost of a check does not grow with the number of members.
            if let Some(peer) = self.asked_next.next_of(other_members(replica)) {
                let found = match in_own_log {
                    Some(at) => Some(at),
                    None => reported_removal(replica, &peer).await,
                };
                if let (Some(at), Some(node)) = (found, self.node.upgrade()) {
                    accept_removal(&node, Arc::downgrade(replica), vec![peer], at).await;
                }
            }
        }
        address_exchange::next_look(replica)
    }
}

/// Handles the report that the cluster has removed this node's id. If the cluster knows the node under another id,
/// from a rejoin that the node did not survive, or autoheal applies, it rejoins; else it is removed. Both replace
/// the replica, so they run in tasks of their own. They do nothing during another membership change of this node,
/// so [`RemovalWatch`] repeats the report.
pub(crate) async fn accept_removal(
    node: &Arc<NodeShared>,
    notified: Weak<Replica>,
    peers: Vec<String>,
    at: LogIndex,
) {
    let Some(id) = notified.upgrade().map(|replica| replica.node()) else { return };
    for peer in peers {
        match ask_for_fate(node, id, &peer).await {
            // The report does not apply any more: the node runs another replica by now, perhaps under the other id.
            _ if !node.is_run_by(&notified) => return,
            Fate::Rejoins => return rejoin_later(node, peer),
            Fate::StaysRemoved => return become_removed_later(node, notified, at),
            Fate::NotKnownYet => {}
        }
    }
}

/// What becomes of a node whose id the cluster has removed.
enum Fate {
    /// The cluster knows the node under another id, which the node got for a rejoin and could not use. Or autoheal applies,
    /// or the node is disposable.
    Rejoins,
    StaysRemoved,
    /// The peer does not answer, or has not applied the removal.
    NotKnownYet,
}

async fn ask_for_fate(node: &NodeShared, id: NodeId, peer: &str) -> Fate {
    let peers = node.peers_without_id(node.storage.identity().map(|identity| identity.cluster_id));
    let call = Call::MayRejoin {
        node: id,
        name: node.name.clone(),
        address: node.advertise(),
        autoheal: node.config.membership.autoheal,
    };
    let answer = peers.call_within(peer, &call, FATE_ANSWER_MS).await;
    peers.close().await;

    match answer {
        Ok(Answer::MayRejoin(true)) => Fate::Rejoins,
        Ok(Answer::MayRejoin(false)) => Fate::StaysRemoved,
        _ => Fate::NotKnownYet,
    }
}

/// A removed node still receives the log until it is notified, so its own log may contain the removal.
fn removed_in_own_log(replica: &Replica) -> Option<LogIndex> {
    replica.store.view().system().removal(replica.node())
}

/// The log index of this node's removal, if the member at this address reports one.
async fn reported_removal(replica: &Replica, address: &str) -> Option<LogIndex> {
    let connected = replica.peers.connect(address, Lane::Calls, None);
    let answer = runtime::within(runtime::ms(replica.config.patience_ms(ANSWER_MS)), connected).await?;
    PeerError::from(answer.err()?).removed_at()
}

/// Selects the member to ask next: all in turn, beginning with a random one.
#[derive(Default)]
pub(super) struct RoundRobin(Option<u64>);

impl RoundRobin {
    pub(super) fn next_of(&mut self, members: Vec<String>) -> Option<String> {
        let number = self.0.get_or_insert_with(|| runtime::random_u64() >> 1);
        *number += 1;
        let at = number.checked_rem(members.len() as u64)?;
        members.into_iter().nth(at as usize)
    }
}

/// The addresses of the [`informants`], without this node's own, which may be listed for another id of it.
pub(crate) fn other_members(replica: &Replica) -> Vec<String> {
    let addresses = informants::addresses(replica).into_iter().map(|known| known.address);
    addresses.filter(|address| *address != replica.advertise).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_look_for_a_removal_asks_one_member_and_all_are_asked_in_turn() {
        let members = || ["a", "b", "c"].map(str::to_owned).to_vec();
        let mut asked_next = RoundRobin(Some(6));
        let asked: Vec<_> = (0..3).filter_map(|_| asked_next.next_of(members())).collect();
        assert_eq!(asked, ["b", "c", "a"]);
        assert_eq!(asked_next.next_of(Vec::new()), None);
    }
}
