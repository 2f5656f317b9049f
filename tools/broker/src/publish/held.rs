//! Ends each hold of the [`Inbox`](crate::routing::inbox::Inbox): collects the backlogs, and releases their messages.
//!
//! A backlog may be larger than a mailbox, so the release waits for the subscribers.

use std::sync::Arc;
use std::time::Duration;

use tabularaft::Node;
use tabularaft::services::{Availability, Provider};
use tokio::time::{Instant, sleep};

use super::dispatch::dispatch_held;
use crate::broker::Broker;
use crate::clients::client::Client;
use crate::routing::service::{Peer, SERVICE};

/// How long the inbox waits for backlogs. A broker that counts as unreachable may be only a moment behind the others.
const COLLECT_TIMEOUT: Duration = Duration::from_secs(3);
/// How long one release waits for subscribers in all.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(5);
/// A subscriber that takes no message for so long is a slow consumer.
const ROOM_TIMEOUT: Duration = Duration::from_secs(2);
const RETRY_PAUSE: Duration = Duration::from_millis(50);
const ROOM_POLL_INTERVAL: Duration = Duration::from_millis(1);

pub(crate) async fn run(broker: Arc<Broker>) {
    loop {
        broker.inbox.until_hold().await;

        // All arms only wait.
        tokio::select! {
            () = collect_backlogs(&broker.node) => {}
            () = broker.inbox.until_full_is(true) => {}
            () = sleep(COLLECT_TIMEOUT) => {}
        }

        release(&broker).await;
        // Queues wait for a hold too.
        broker.clients.wake_sessions();
    }
}

async fn collect_backlogs(node: &Node) {
    let brokers = node.providers(SERVICE).unwrap_or_default();
    let peers = brokers.iter().filter(|peer| peer.node != *node.name());
    futures::future::join_all(peers.map(|peer| collect_backlog(node, peer))).await;
}

async fn collect_backlog(node: &Node, peer: &Provider) {
    let proxy = Peer(node.proxy(peer).fail_fast());
    while is_running(node, peer) && proxy.await_backlog(node.name()).await.is_err() {
        sleep(RETRY_PAUSE).await;
    }
}

fn is_running(node: &Node, peer: &Provider) -> bool {
    let brokers = node.providers(SERVICE).unwrap_or_default();
    brokers.iter().any(|now| now.incarnation == peer.incarnation && now.state != Availability::Down)
}

async fn release(broker: &Broker) {
    let deadline = Instant::now() + RELEASE_TIMEOUT;
    while let Some((parcel, loan)) = broker.inbox.pop_or_open() {
        let crowded = dispatch_held(broker, parcel, loan);
        if Instant::now() < deadline {
            wait_for_room(broker, crowded).await;
        } else {
            broker.inbox.set_full(true);
        }
        tokio::task::coop::consume_budget().await;
    }
}

async fn wait_for_room(broker: &Broker, crowded: Vec<Arc<Client>>) {
    let mut crowded: Vec<_> = crowded.into_iter().map(|client| (client.mailbox.len(), client)).collect();
    let began = Instant::now();
    while !crowded.is_empty() && began.elapsed() < ROOM_TIMEOUT {
        sleep(ROOM_POLL_INTERVAL).await;
        crowded.retain(|(_, client)| client.mailbox.is_crowded(&broker.config.limits));
    }

    for (_, client) in
        crowded.iter().filter(|(letters_before, client)| client.mailbox.len() >= *letters_before)
    {
        client.mailbox.mark_slow();
    }
}
