//! Keeps this node's routes in the store equal to its subscriptions, in rounds that all subscribers share.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::{Mutex, RwLock};
use tabularaft::services::{Availability, Provider};
use tabularaft::{Node, ReadError, TransactionError};
use tokio::sync::{Notify, oneshot};

use super::service::{Peer, SERVICE};
use super::subscribers::Subscribers;
use crate::chunks::chunks;
use crate::mqtt::reason::Reason;
use crate::mqtt::topic::Interest;
use crate::status::{OBSERVATION_LIFETIME, Status};
use crate::store::routes::Routes;
use crate::store::tables::{FilterRoute, Route};

const RETRY_PAUSE: Duration = Duration::from_millis(50);
const CALL_TIMEOUT: Duration = Duration::from_millis(500);
/// A broker acknowledges messages only for so long after it has last caught up with the log.
const PEER_TIMEOUT: Duration = OBSERVATION_LIFETIME.saturating_mul(2);
/// Routes lie far apart, so each copies a page of its table on every node. The allocator keeps as much memory for each
/// thread as one transaction has copied: with 1,000 routes in each, a million routes take a quarter more.
const ROUTES_PER_TRANSACTION: usize = 128;

#[derive(Default)]
pub(crate) struct RouteWriter {
    subscribers: RwLock<Subscribers>,
    /// One for each connection at most.
    waiting: Mutex<Vec<oneshot::Sender<()>>>,
    /// It is not known which routes the store has.
    is_invalid: AtomicBool,
    wanted: Notify,
}

impl RouteWriter {
    pub(crate) fn subscribers(&self) -> impl std::ops::Deref<Target = Subscribers> {
        self.subscribers.read()
    }

    pub(crate) fn change(&self, change: impl FnOnce(&mut Subscribers)) {
        change(&mut self.subscribers.write());
        self.wanted.notify_one();
    }

    /// Has all routes written again.
    pub(crate) fn invalidate(&self) {
        self.is_invalid.store(true, Ordering::Relaxed);
        self.wanted.notify_one();
    }

    /// Waits until each reachable broker has the changes so far, and all else that this node has written.
    pub(crate) async fn sync(&self) -> Result<(), Reason> {
        let (done, wait) = oneshot::channel();
        self.waiting.lock().push(done);
        self.wanted.notify_one();
        wait.await.map_err(|_| Reason::Unavailable)
    }

    pub(crate) async fn run(&self, node: &Node, routes: &Routes, status: &Status) {
        loop {
            self.wanted.notified().await;
            // They are taken before the changes, so the round has the changes of each.
            let waiting = std::mem::take(&mut *self.waiting.lock());
            if status.unless_lost(self.round(node, routes, !waiting.is_empty())).await.is_ok() {
                // A broker that does not answer must not hold up the next round.
                if !waiting.is_empty() {
                    tokio::spawn(answer_after_peers(node.clone(), waiting));
                }
            } else {
                drop((waiting, self.subscribers.write().take_changes()));
                self.invalidate();
                tokio::time::sleep(RETRY_PAUSE).await;
            }
        }
    }

    async fn round(&self, node: &Node, routes: &Routes, is_awaited: bool) -> Result<(), Reason> {
        if self.is_invalid.swap(false, Ordering::Relaxed) {
            routes.catch_up().await?;
            let stored = tokio::task::block_in_place(|| stored_routes(node))?;
            self.subscribers.write().invalidate(stored);
        }
        let changes = self.subscribers.write().take_changes();
        write_routes(routes, &changes).await?;
        // A subscriber gets each retained message that was acknowledged before. A write catches up by itself.
        if is_awaited && changes.is_empty() {
            routes.catch_up().await?;
        }
        Ok(())
    }
}

/// Adds (true) and deletes any number of routes, one transaction after the other.
pub(super) async fn write_routes(
    routes: &Routes,
    changes: &[(Interest, bool)],
) -> Result<(), TransactionError> {
    // A route is its own key, so it counts twice.
    let bytes_of = |(route, _): &(Interest, bool)| 2 * route.bytes();
    for some in changes.chunks(ROUTES_PER_TRANSACTION) {
        for chunk in chunks(some, bytes_of) {
            routes.write(chunk).await?;
        }
    }
    Ok(())
}

async fn answer_after_peers(node: Node, waiting: Vec<oneshot::Sender<()>>) {
    let Ok(brokers) = node.providers(SERVICE) else { return };
    let peers = brokers.into_iter().filter(|peer| peer.node != *node.name());
    let _ = tokio::time::timeout(
        PEER_TIMEOUT,
        futures::future::join_all(peers.map(|peer| await_peer(&node, peer))),
    )
    .await;
    waiting.into_iter().for_each(|done| done.send(()).unwrap_or(()));
}

/// A broker that is unreachable has also missed its leader, so it catches up before it acknowledges a message.
async fn await_peer(node: &Node, peer: Provider) {
    let (proxy, index) = (Peer(node.proxy(&peer).fail_fast().timeout(CALL_TIMEOUT)), node.applied());
    let is_reachable =
        |now: &Provider| now.incarnation == peer.incarnation && now.state <= Availability::Draining;
    while proxy.await_index(&index).await.is_err()
        && node.providers(SERVICE).is_ok_and(|all| all.iter().any(is_reachable))
    {
        tokio::time::sleep(RETRY_PAUSE).await;
    }
}

fn stored_routes(node: &Node) -> Result<Vec<Interest>, ReadError> {
    let own = node.incarnation().ok_or(ReadError::Stopped)?.node;
    let exact = |Route { topic, node, .. }| (node == own).then(|| Interest::unshared(topic));
    let filter = |FilterRoute { pattern, node, group, client }| {
        (node == own).then_some(Interest { pattern, group, client })
    };
    let exact = node.table()?.iter()?.map(|route| route.map(exact));
    let filters = node.table()?.iter()?.map(|route| route.map(filter));
    filters.chain(exact).filter_map(Result::transpose).collect()
}
