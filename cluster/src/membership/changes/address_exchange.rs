//! Finds the other nodes again when addresses have changed while this node was away.
//!
//! A connecting node introduces itself with its id and address, so both sides learn an address from a single
//! connection (`learned_addresses`). A node without a leader asks its [`informants`] for the addresses that
//! are known there, and is then known to them:
//!
//! ```text
//! all nodes have moved, and each knows the new address of the next one:
//! n1 -> n2: n1, n2 know each other | n2 -> n3: n2, n3 know each other | n1 -> n2: n1 learns of n3
//! ```

use std::collections::BTreeSet;
use std::sync::{Arc, Weak};

use tabularaft_engine::base::concurrent::join_all;
use tabularaft_engine::base::runtime;
use tabularaft_engine::replica::reconcile::{Next, Reconcile};
use tabularaft_engine::replica::{Replica, informants};
use tabularaft_engine::rpc::message::{Answer, Call};
use tabularaft_schema::__private::LeanCollect;

use crate::node::shared::NodeShared;

const ANSWER_MS: u64 = 1_000;
/// Pause between two checks of a node that is [connected](is_connected).
const RECHECK_MS: u64 = 3_000;

pub(crate) struct AddressExchange(pub(crate) Weak<NodeShared>);

impl Reconcile for AddressExchange {
    const PAUSE_MS: u64 = 300;

    async fn reconcile(&mut self, replica: &Arc<Replica>) -> Next {
        let Some(node) = self.0.upgrade().filter(|_| !is_connected(replica)) else {
            return next_look(replica);
        };
        node.membership.formation.look_for_members();
        let stored = node.storage.identity().into_iter().flat_map(|identity| identity.peers);
        let hints: Vec<String> = stored.flat_map(|peer| peer.addresses).chain(node.hint.clone()).collect();
        drop(node);
        // A newly learned node may know further nodes.
        while !is_connected(replica) && ask(replica, &hints).await {}
        next_look(replica)
    }
}

/// When a node checks again whether it is [connected](is_connected). A new leader triggers a check. A leader
/// that becomes unreachable does not, so there is also a timer.
pub(crate) fn next_look(replica: &Replica) -> Next {
    // The learners of a large cluster would keep the voters busy when these have to elect a leader.
    let is_one_of_many = informants::is_large(replica) && !replica.electorate().has(replica.node());
    match replica.raft().filter(|_| is_one_of_many || is_connected(replica)) {
        Some(raft) if raft.is_alone() => Next::OnChange,
        Some(_) => Next::At(runtime::now() + runtime::ms(RECHECK_MS)),
        None => Next::Soon,
    }
}

/// Whether this node has a leader that a majority answers, and has announced this incarnation with its address.
pub(crate) fn is_connected(replica: &Replica) -> bool {
    replica.hearing().leader(replica.node()).is_some() && replica.own_status().is_some()
}

/// Exchanges addresses with the informants. Returns whether it has learned any.
async fn ask(replica: &Replica, hints: &[String]) -> bool {
    let known = replica.peers.addresses();
    let mut reported = informants::addresses(replica);
    let mut to_ask: BTreeSet<String> = reported.iter().map(|known| known.address.clone()).lean_collect();
    to_ask.extend(hints.iter().filter(|hint| known.iter().all(|known| known.address != **hint)).cloned());
    to_ask.remove(&replica.advertise);

    reported.push(replica.own_address());
    let call = Call::Addresses(reported);
    let asked = to_ask
        .iter()
        .map(|address| replica.peers.call_within(address, &call, replica.config.patience_ms(ANSWER_MS)));
    for answer in join_all(asked).await {
        match answer {
            Ok(Answer::Addresses(addresses)) => {
                for address in addresses.iter().take(tabularaft_engine::rpc::learned_addresses::ADDRESSES_MAX)
                {
                    replica.peers.learn(address);
                }
            }
            Ok(other) => tracing::debug!(?other, "a node did not answer with addresses"),
            Err(error) => tracing::debug!(%error, "a node was not asked for addresses"),
        }
    }
    replica.peers.addresses() != known
}
