//! Finds another broker that serves its publishers, and whose messages do not reach this broker.
//!
//! The failure detector ignores one broken link, so only the age of a backlog shows that link. A single disconnect would
//! not help the subscribers, since they would return to this broker.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::{join, join_all};
use tabularaft::services::{Availability, Provider};
use tabularaft::{Incarnation, Node};
use tokio::time::sleep;

use crate::broker::Broker;
use crate::bugs::Bug;
use crate::routing::registration::keeps_messages_for;
use crate::routing::service::{Peer, SERVICE};
use crate::status::Quorum;

const LOOK_INTERVAL: Duration = Duration::from_secs(1);
/// A link counts as broken when its backlog has not moved at so many looks.
const STUCK_LOOKS_MAX: u32 = 10;
/// A sender that returns from a stall gets this many looks to deliver its backlog.
const REACHABLE_LOOKS_MIN: u32 = 3;

/// A backlog for this broker that does not move.
#[derive(Clone, Copy, Default)]
struct StuckBacklog {
    looks: u32,
    /// For how many of the last looks other members have reached the sender. An unreachable sender accepts no new messages,
    /// so for its backlog the one disconnect of `losses` is enough.
    reachable_looks: u32,
    /// The subscribers have been disconnected for this backlog.
    is_reported: bool,
}

impl StuckBacklog {
    fn after_look(self, sender: Availability) -> Self {
        let reachable_looks = if sender <= Availability::Draining { self.reachable_looks + 1 } else { 0 };
        Self { looks: self.looks + 1, reachable_looks, ..self }
    }

    fn shows_broken_link(self) -> bool {
        self.looks >= STUCK_LOOKS_MAX && self.reachable_looks >= REACHABLE_LOOKS_MIN
    }
}

pub(super) async fn run(broker: Arc<Broker>) {
    let mut stuck = BTreeMap::<Incarnation, StuckBacklog>::new();
    loop {
        // Without a quorum the log is stale, and this broker may be the one that nobody reaches.
        broker.status.until(Quorum::Present).await;
        let senders = senders_with_backlog(&broker.node);
        let questions = join_all(senders.iter().map(|sender| has_delivered(&broker.node, sender)));
        let (delivered, ()) = join(questions, sleep(LOOK_INTERVAL)).await;

        // A large backlog on a slow link is old too, but it moves.
        let heard = broker.incoming_links.take_heard();
        let mut broken = None;
        let former = std::mem::take(&mut stuck);
        for (sender, is_delivered) in senders.into_iter().zip(delivered) {
            if is_delivered || heard.contains(&sender.node) || Bug::BrokenLinkIgnored.is_back() {
                continue;
            }

            let mut backlog =
                former.get(&sender.incarnation).copied().unwrap_or_default().after_look(sender.state);
            if backlog.shows_broken_link() && !broker.node.is_leader() {
                broken.get_or_insert(sender.node);
            } else if backlog.shows_broken_link() && !std::mem::replace(&mut backlog.is_reported, true) {
                // A sender that does not reach the leader has no quorum, so no further message joins its backlog.
                broker.report_gap("a broker with a backlog for this broker does not reach this broker");
            }
            stuck.insert(sender.incarnation, backlog);
        }
        broker.incoming_links.set_broken(broken);
    }
}

fn senders_with_backlog(node: &Node) -> Vec<Provider> {
    let mut senders = node.providers(SERVICE).unwrap_or_default();
    senders.retain(|peer| {
        peer.node != *node.name()
            && node.incarnation().is_some_and(|own| keeps_messages_for(&peer.metadata, own))
    });
    senders
}

/// A sender without a quorum cannot take this broker out of its registration, so the sender itself is asked.
async fn has_delivered(node: &Node, sender: &Provider) -> bool {
    Peer(node.proxy(sender).fail_fast().timeout(LOOK_INTERVAL)).await_backlog(node.name()).await.is_ok()
}
