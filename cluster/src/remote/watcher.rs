//! The task that greets the nodes of a client, so that requests go only to nodes that answer.
//!
//! Requests alone cannot tell that: a caller may drop a request before it fails, and should not wait for a silent address.
//!
//! # Invariants
//!
//! A client binds to one cluster, which `seeds.rs` chooses from the answers of all seeds. `health/` decides
//! which nodes of that cluster count as answering (decision 0046).

use std::future::pending;
use std::sync::Arc;
use std::time::Instant;

use futures::future::BoxFuture;
use parking_lot::{Mutex, MutexGuard};
use tabularaft_engine::base::runtime;
use tabularaft_engine::base::task::OwnedTask;
use tabularaft_engine::transport::{Lane, Pool, TransportConfig};
use tokio::sync::Notify;

use super::carrier::{ATTEMPT, Carrier};
use super::failure::Failure;
use super::health::{DueGreeting, NEWS_AGE_MAX, NodeHealth, SUSPECTED_AFTER};
use super::message::{Ask, Head, Reply};
use super::state::SharedSeen;
use crate::admin::client::link::hello;

/// Each client draws its idle pause from this range, so that a fleet does not greet in step.
const IDLE_PAUSE_MS: std::ops::Range<u64> = 10_000..20_000;

/// The task ends when this is dropped.
pub(super) struct Watcher {
    pub(super) config: TransportConfig,
    pub(super) seeds: Vec<Arc<str>>,
    watched: Arc<Watched>,
    task: Mutex<Option<OwnedTask>>,
}

/// What the task shares with the requests.
struct Watched {
    pool: Pool,
    /// The task only reads it: a lost position must be reported to a caller before the client moves on.
    seen: SharedSeen,
    health: Mutex<NodeHealth>,
    /// Makes the task look at `health`.
    wake: Notify,
    /// Tells waiting polls that the choice of nodes has changed.
    changed: Notify,
}

impl Watcher {
    pub(super) fn new(seeds: Vec<Arc<str>>, config: TransportConfig, seen: SharedSeen) -> Self {
        let level = config.feature_level;
        let pool = Pool::new(config.clone(), Arc::new(move |_, _| hello(level)), Arc::new(|_, _, _| ()));

        let home = runtime::random_u64() as usize;
        let idle_ms = IDLE_PAUSE_MS.start + runtime::random_u64() % (IDLE_PAUSE_MS.end - IDLE_PAUSE_MS.start);
        let health = Mutex::new(NodeHealth::new(seeds.clone(), home, runtime::ms(idle_ms), runtime::now()));
        let watched = Arc::new(Watched { pool, seen, health, wake: Notify::new(), changed: Notify::new() });
        Self { config, seeds, watched, task: Mutex::default() }
    }

    pub(super) fn carrier(&self) -> Carrier<'_> {
        Carrier::Pool(&self.watched.pool)
    }

    pub(super) fn health(&self) -> MutexGuard<'_, NodeHealth> {
        self.watched.health.lock()
    }

    /// Starts the task unless it runs. Like the connections, it runs on the runtime of a caller, and may end with that runtime.
    pub(super) fn keep_running(&self) {
        let mut task = self.task.lock();
        if task.as_ref().is_none_or(OwnedTask::is_finished) {
            self.health().forget_greetings();
            *task = Some(self.config.runtimes.own.spawn_owned(Arc::clone(&self.watched).watch()));
        }
    }

    /// See [`NodeHealth::note_request`].
    pub(super) fn note_request(&self, address: &str, keeps_connection: bool) {
        if self.health().note_request(address, keeps_connection, runtime::now()) {
            self.watched.wake.notify_one();
        }
    }

    pub(super) fn note_end(&self, address: &str, sent_at: Instant, end: Result<&Reply, &Failure>) {
        self.watched.note_end(address, sent_at, end);
    }

    /// See [`NodeHealth::want_silent`].
    pub(super) fn want_silent(&self, request_began: Instant) -> Vec<Failure> {
        let failures = self.health().want_silent(request_began);
        self.watched.wake.notify_one();
        failures
    }

    /// Lets the next greetings dial at once, where the pool would repeat the last refusal for a while.
    pub(super) fn end_backoffs(&self) {
        let addresses = self.health().addresses();
        addresses.iter().for_each(|address| self.watched.pool.end_backoff(address));
    }

    /// Waits until this node no longer answers. Cancel-safe.
    pub(super) async fn until_silent(&self, address: &str) {
        loop {
            // Before the look, so that no change is missed.
            let changed = self.watched.changed.notified();
            if !self.health().answers(address) {
                return;
            }
            changed.await;
        }
    }

    /// Waits until the client has left this node, and knows of a leader after this term. Cancel-safe.
    pub(super) async fn until_outrun(&self, address: &str, term: u64) {
        let sent_at = runtime::now();
        runtime::sleep(SUSPECTED_AFTER).await;
        loop {
            // Before the look, so that no change is missed.
            let changed = self.watched.changed.notified();
            if self.health().is_outrun(address, term, runtime::now() - sent_at) {
                return;
            }

            self.health().want_news_of_leader(address, term, runtime::now());
            self.watched.wake.notify_one();
            runtime::within(NEWS_AGE_MAX, changed).await;
        }
    }
}

impl Watched {
    async fn watch(self: Arc<Self>) {
        let mut greetings = Vec::new();
        loop {
            let (due, next_look) = self.health.lock().begin_greetings(runtime::now());
            greetings.extend(due.into_iter().map(|due| Arc::clone(&self).greet(due)));
            let unmeasured = self.health.lock().begin_measuring(runtime::now());
            greetings.extend(unmeasured.into_iter().map(|voter| Arc::clone(&self).measure(voter)));

            // Each connection takes one of its node's seats. A request in flight keeps its connection until it ends.
            let unused = self.health.lock().unused(runtime::now());
            unused.iter().for_each(|address| self.pool.forget_connections(address));

            let home = self.health.lock().resting_home();
            tokio::select! {
                // Each arm is cancel-safe: the greetings stay in their list. A fixed order keeps simulations repeatable.
                biased;
                () = runtime::next_ready(&mut greetings) => {}
                () = self.wake.notified() => {}
                () = runtime::sleep_until(Some(next_look)) => {}
                () = self.want_when_closed(home) => {}
            }
        }
    }

    fn greet(self: Arc<Self>, DueGreeting { address, patience }: DueGreeting) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let sent_at = runtime::now();
            let until = sent_at + patience;
            let head = Head::new(*self.seen.lock(), true, until);
            let end = Carrier::Pool(&self.pool).exchange(&address, head, &Ask::Greet, until).await;

            self.health.lock().end_greeting(&address);
            self.note_end(&address, sent_at, end.as_ref());
            if self.health.lock().is_unfit_seed(&address) {
                self.pool.forget_connections(&address);
            }
        })
    }

    fn measure(self: Arc<Self>, voter: Arc<str>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let round_trip = Carrier::Pool(&self.pool).round_trip(&voter).await;
            self.health.lock().distances.note(&voter, round_trip.unwrap_or(ATTEMPT), runtime::now());
        })
    }

    /// A node that stops or leaves closes its connections. So an idle client learns of that at once, and at no cost before.
    async fn want_when_closed(&self, home: Option<Arc<str>>) {
        let Some(home) = home else { return pending().await };
        if let Ok(connection) = self.pool.get(&home, Lane::Calls, None).await {
            connection.closed().await;
        }
        self.health.lock().want(&home);
    }

    fn note_end(&self, address: &str, sent_at: Instant, end: Result<&Reply, &Failure>) {
        let has_changed = self.health.lock().note_end(address, sent_at, end, runtime::now());
        if end.is_err() && !self.health.lock().answers(address) {
            // The fault may be the connection's, as when a firewall has dropped it, or a load balancer has led it to a hung node.
            self.pool.forget_connections(address);
        }
        if has_changed {
            self.wake.notify_one();
            self.changed.notify_waiters();
        }
    }
}
