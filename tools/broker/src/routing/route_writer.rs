//! Keeps this node's routes in the store equal to its subscriptions, in rounds that all subscribers share.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::{Mutex, RwLock};
use tabularaft::services::{Availability, Provider};
use tabularaft::{Node, ReadError, TransactionError};
use tokio::sync::{Notify, oneshot};
use tokio::time::Instant;

use super::service::{Peer, SERVICE};
use super::subscribers::Subscribers;
use crate::chunks::chunk_length;
use crate::mqtt::reason::Reason;
use crate::mqtt::topic::Interest;
use crate::runtime;
use crate::status::{OBSERVATION_LIFETIME, Status};
use crate::store::routes::Routes;
use crate::store::tables::{FilterRoute, Route};

const RETRY_PAUSE: Duration = Duration::from_millis(50);
/// Between the calls to a silent broker, the failure detector is asked.
const CALLS_PER_PEER: u32 = 4;
/// A broker acknowledges messages only for so long after it has last caught up with the log.
const PEER_TIMEOUT: Duration = OBSERVATION_LIFETIME.saturating_mul(2);
/// Routes lie far apart, so each copies a page of its table on every node. The allocator keeps as much memory for each
/// thread as one transaction has copied: with 1,000 routes in each, a million routes take a quarter more.
const ROUTES_PER_TRANSACTION: usize = 128;
/// So transactions travel together only between distant nodes: a further one for each such part of a commit's time.
const TIME_PER_TRANSACTION: Duration = Duration::from_millis(2);
/// A slow commit lengthens the time of a quick commit by only this part, so the time follows a distance that has grown.
const RELEARNING_PART: u32 = 16;

#[derive(Default)]
pub(crate) struct RouteWriter {
    subscribers: RwLock<Subscribers>,
    waiting: Mutex<Waiting>,
    /// The time of a quick commit, which goes to distance. The time of a usual commit grows with the transactions that
    /// travel together, and would ask for ever more of them.
    commit_time: Mutex<Option<Duration>>,
    /// It is not known which routes the store has.
    is_invalid: AtomicBool,
    wanted: Notify,
}

#[derive(Default)]
struct Waiting {
    /// One for each connection at most.
    senders: Vec<oneshot::Sender<()>>,
    needs_catch_up: bool,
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
        self.join_round(true).await.map_err(|_| Reason::Unavailable)
    }

    /// As [`sync`](Self::sync), for a caller whose own commit has just brought this node up to date.
    pub(crate) async fn sync_after_commit(&self) -> Result<(), Reason> {
        self.join_round(false).await.map_err(|_| Reason::Unavailable)
    }

    fn join_round(&self, needs_catch_up: bool) -> oneshot::Receiver<()> {
        let (done, wait) = oneshot::channel();
        let mut waiting = self.waiting.lock();
        waiting.senders.push(done);
        waiting.needs_catch_up |= needs_catch_up;
        self.wanted.notify_one();
        wait
    }

    pub(crate) async fn run(&self, node: &Node, routes: &Routes, status: &Status) {
        loop {
            self.wanted.notified().await;
            // They are taken before the changes, so the round has the changes of each.
            let Waiting { senders: waiting, needs_catch_up } = std::mem::take(&mut *self.waiting.lock());
            if status.unless_lost(self.round(node, routes, needs_catch_up)).await.is_ok() {
                // A broker that does not answer must not hold up the next round.
                if !waiting.is_empty() {
                    tokio::spawn(answer_after_peers(node.clone(), waiting, status.patience(PEER_TIMEOUT)));
                }
            } else {
                drop((waiting, self.subscribers.write().take_changes()));
                self.invalidate();
                tokio::time::sleep(RETRY_PAUSE).await;
            }
        }
    }

    async fn round(&self, node: &Node, routes: &Routes, needs_catch_up: bool) -> Result<(), Reason> {
        if self.is_invalid.swap(false, Ordering::Relaxed) {
            routes.catch_up().await?;
            let node = node.clone();
            let stored =
                runtime::blocking(move || stored_routes(&node)).await.map_err(|_| Reason::Internal)??;
            self.subscribers.write().invalidate(stored);
        }
        let changes = self.subscribers.write().take_changes();
        self.write_routes(routes, &changes).await?;
        // A subscriber gets each retained message that was acknowledged before. A write catches up by itself.
        if needs_catch_up && changes.is_empty() {
            routes.catch_up().await?;
        }
        Ok(())
    }

    /// Adds (true) and deletes any number of distinct routes.
    pub(super) async fn write_routes(
        &self,
        routes: &Routes,
        mut changes: &[(Interest, bool)],
    ) -> Result<(), TransactionError> {
        while !changes.is_empty() {
            let quick = *self.commit_time.lock();
            let transactions = 1 + quick.unwrap_or_default().div_duration_f64(TIME_PER_TRANSACTION) as usize;
            // A route is its own key, so it counts twice.
            let sizes = changes.iter().map(|(route, _)| 2 * route.bytes());
            let (together, later) =
                changes.split_at(chunk_length(sizes.take(transactions * ROUTES_PER_TRANSACTION)));
            changes = later;

            let mut writes = Vec::new();
            for some in together.chunks(ROUTES_PER_TRANSACTION) {
                writes.push(timed_write(routes, some));
            }
            // All end before an error returns, so that no transaction is still under way when the routes are compared.
            let times: Result<Vec<_>, _> = futures::future::join_all(writes).await.into_iter().collect();
            let relearned = quick.map(|quick| quick + quick / RELEARNING_PART);
            *self.commit_time.lock() = times?.into_iter().chain(relearned).min();
        }
        Ok(())
    }
}

async fn timed_write(routes: &Routes, changes: &[(Interest, bool)]) -> Result<Duration, TransactionError> {
    let began = Instant::now();
    routes.write(changes).await.map(|()| began.elapsed())
}

async fn answer_after_peers(node: Node, waiting: Vec<oneshot::Sender<()>>, timeout: Duration) {
    let Ok(brokers) = node.providers(SERVICE) else { return };
    let peers = brokers.into_iter().filter(|peer| peer.node != *node.name());
    let _ = tokio::time::timeout(
        timeout,
        futures::future::join_all(peers.map(|peer| await_peer(&node, peer, timeout / CALLS_PER_PEER))),
    )
    .await;
    waiting.into_iter().for_each(|done| done.send(()).unwrap_or(()));
}

/// A broker that is unreachable has also missed its leader, so it catches up before it acknowledges a message.
async fn await_peer(node: &Node, peer: Provider, call_timeout: Duration) {
    let (proxy, index) = (Peer(node.proxy(&peer).fail_fast().timeout(call_timeout)), node.applied());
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
