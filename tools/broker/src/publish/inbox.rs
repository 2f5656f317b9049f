//! Merges the backlogs that several brokers have kept for this broker.
//!
//! Normally a publisher waits until its message is in the mailboxes, and that wait orders the messages. After a stall, or
//! after this broker was unreachable, backlogs arrive in any order:
//!
//! ```text
//! b1 has kept:  "offline", the will of a device    stamp 41
//! b2 has kept:  "online", from its next connection stamp 45    arrives first
//! ```
//!
//! So the inbox holds all messages until each broker has sent its backlog, and then releases them by their stamps. A backlog
//! may be larger than a mailbox, so the release waits for the subscribers.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tabularaft::services::{Availability, Provider};
use tabularaft::{CallError, Node};
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep};

use super::dispatch::{dispatch, dispatch_held};
use crate::broker::Broker;
use crate::clients::client::Client;
use crate::clients::jobs::Loan;
use crate::routing::backlog::BACKLOG_BYTES_MAX;
use crate::routing::service::{Parcel, Peer, SERVICE};

const HELD_BYTES_MAX: usize = 2 * BACKLOG_BYTES_MAX;
/// How long the inbox waits for backlogs. A broker that counts as unreachable may be only a moment behind the others.
const COLLECT_TIMEOUT: Duration = Duration::from_secs(3);
/// How long one release waits for subscribers in all.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(5);
/// A subscriber that takes no message for so long is a slow consumer.
const ROOM_TIMEOUT: Duration = Duration::from_secs(2);
const RETRY_PAUSE: Duration = Duration::from_millis(50);
const ROOM_POLL_INTERVAL: Duration = Duration::from_millis(1);

#[derive(Default)]
pub(crate) struct Inbox {
    /// It is cleared only under the lock of `held`, when the last message is in the mailboxes.
    is_holding: AtomicBool,
    began_holding: Notify,
    /// Publishers wait while it is set, which bounds the memory and lets a release end.
    is_full: watch::Sender<bool>,
    held: Mutex<HeldParcels>,
}

#[derive(Default)]
struct HeldParcels {
    /// By log index, and then by arrival.
    parcels: BTreeMap<(u64, u64), (Parcel, Option<Loan>)>,
    arrivals: u64,
    bytes: usize,
}

impl Inbox {
    pub(crate) fn hold(&self) {
        if !self.is_holding.swap(true, Ordering::AcqRel) {
            self.began_holding.notify_one();
        }
    }

    pub(crate) fn is_holding(&self) -> bool {
        self.is_holding.load(Ordering::Acquire)
    }

    /// To be awaited after each batch of parcels.
    pub(crate) async fn until_room(&self) {
        if self.is_holding() {
            // Boxed, since each idle connection would otherwise carry the room for it.
            Box::pin(self.until_full_is(false)).await;
        }
    }

    async fn until_full_is(&self, wanted: bool) {
        let _ = self.is_full.subscribe().wait_for(|is_full| *is_full == wanted).await;
    }

    fn set_full(&self, wanted: bool) {
        self.is_full.send_if_modified(|is_full| std::mem::replace(is_full, wanted) != wanted);
    }

    /// The oldest parcel. Without a parcel, the inbox stops holding.
    fn pop_or_open(&self) -> Option<(Parcel, Option<Loan>)> {
        let mut held = self.held.lock();
        let Some((_, (parcel, loan))) = held.parcels.pop_first() else {
            self.is_holding.store(false, Ordering::Release);
            self.set_full(false);
            return None;
        };
        held.bytes -= parcel.bytes();
        Some((parcel, loan))
    }
}

impl HeldParcels {
    /// A parcel without a stamp follows all others.
    fn add(&mut self, parcel: Parcel, loan: Option<Loan>) {
        let last = self.parcels.last_key_value().map_or(0, |((index, _), _)| *index);
        let index = parcel.stamp.map_or(last, |stamp| stamp.index);

        self.arrivals += 1;
        self.bytes += parcel.bytes();
        self.parcels.insert((index, self.arrivals), (parcel, loan));
    }
}

/// Dispatches a parcel, or holds it. False if a job is refused.
pub(crate) fn receive(broker: &Broker, parcel: Parcel, loan: Option<Loan>) -> bool {
    let inbox = &broker.inbox;
    if inbox.is_holding() {
        let mut held = inbox.held.lock();
        if inbox.is_holding() {
            held.add(parcel, loan);
            if held.bytes >= HELD_BYTES_MAX {
                inbox.set_full(true);
            }
            return true;
        }
    }
    dispatch(broker, parcel, loan)
}

/// The task that ends each hold.
pub(crate) async fn run(broker: Arc<Broker>) {
    loop {
        broker.inbox.began_holding.notified().await;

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
    while is_running(node, peer) {
        match proxy.await_backlog(node.name()).await {
            Ok(()) | Err(CallError::NoSuchMethod(_)) => return,
            Err(_) => sleep(RETRY_PAUSE).await,
        }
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
