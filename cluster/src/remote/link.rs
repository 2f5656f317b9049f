//! Brings a request to a node that serves it. A write is sent again only if it has certainly not happened.

use std::pin::pin;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use futures::future::BoxFuture;
use parking_lot::Mutex;
use tabularaft_engine::base::backoff::Backoff;
use tabularaft_engine::base::host::Host;
use tabularaft_engine::base::runtime;
use tabularaft_engine::error::RemoteError;
use tabularaft_engine::error::fate::Classified;
use tabularaft_engine::transport::TransportConfig;

use super::carrier::{ATTEMPT, Tunnel, most_telling, silent};
use super::failure::Failure;
use super::message::{Ask, Head, Outcome, Reply};
use super::route::Route;
use super::seeds::choose_cluster;
use super::seen::Seen;
use super::server;
use super::state::SharedSeen;
use super::watcher::Watcher;
use super::write_order::WriteOrder;
use crate::node::shared::NodeShared;

/// How often a URL is tried before a node's refusal counts: a load balancer may lead to a node that serves.
const URL_TRIES: u32 = 3;
/// After one node has lacked the history of a poll: how long the nodes that are busy or away get to show that they have it.
const OTHER_HISTORY_WAIT: Duration = Duration::from_secs(5);

/// What all clones and handles of one client share.
pub(super) struct Link {
    pub(super) route: Route,
    /// The newest state that an answer has shown. Each request carries it, so no node of another cluster serves the link, and no
    /// read goes back in time. Outside of a member, `None` until the cluster is chosen.
    seen: SharedSeen,
    /// Whether the link takes a cluster that was recovered for another cluster. Otherwise it follows the recovery.
    is_pinned: bool,
    /// Held while the cluster is chosen.
    choosing: tokio::sync::Mutex<()>,
    pub(super) order: WriteOrder,
}

/// An outcome, and the state that it is of.
pub(super) type Answered = Result<(Outcome, Seen), Failure>;

impl Link {
    fn new(route: Route, seen: SharedSeen, is_pinned: bool, order: WriteOrder) -> Arc<Self> {
        Arc::new(Self { route, seen, is_pinned, choosing: tokio::sync::Mutex::default(), order })
    }

    /// The one link of this node.
    pub(super) fn of_member(node: &Arc<NodeShared>) -> Arc<Self> {
        let mut known = node.remote.link.lock();
        if let Some(link) = known.as_ref().and_then(Weak::upgrade).and_then(|link| link.downcast().ok()) {
            return link;
        }

        let link = Self::new(
            Route::Member(Arc::clone(node)),
            Arc::clone(&node.remote.seen),
            false,
            node.remote.order.for_another_link(),
        );
        *known = Some(Arc::<Self>::downgrade(&link));
        link
    }

    /// Without the id of a cluster, the seeds decide before the first request.
    pub(super) fn to_seeds(
        seeds: Vec<Arc<str>>,
        config: TransportConfig,
        cluster: Option<u128>,
        order: WriteOrder,
    ) -> Arc<Self> {
        let seen = Arc::new(Mutex::new(cluster.map(Seen::start_of)));
        Self::watched(seeds, config, seen, false, order)
    }

    /// A link of the same caller, which speaks only to this cluster.
    pub(super) fn pinned(&self, seeds: Vec<Arc<str>>, config: TransportConfig, cluster: u128) -> Arc<Self> {
        let seen = Arc::new(Mutex::new(Some(Seen::start_of(cluster))));
        Self::watched(seeds, config, seen, true, self.order.for_another_link())
    }

    /// A link to the same cluster, which shares what this link has seen.
    pub(super) fn at_seeds(&self, seeds: Vec<Arc<str>>, config: TransportConfig) -> Arc<Self> {
        Self::watched(seeds, config, Arc::clone(&self.seen), self.is_pinned, self.order.for_another_link())
    }

    fn watched(
        seeds: Vec<Arc<str>>,
        config: TransportConfig,
        seen: SharedSeen,
        is_pinned: bool,
        order: WriteOrder,
    ) -> Arc<Self> {
        let route = Route::Watched(Box::new(Watcher::new(seeds, config, Arc::clone(&seen))));
        Self::new(route, seen, is_pinned, order)
    }

    pub(super) fn newest_seen(&self) -> Option<Seen> {
        *self.seen.lock()
    }

    pub(super) fn to_url(url: &str, tunnel: Box<dyn Tunnel>) -> Arc<Self> {
        let route = Route::Url {
            url: url.into(),
            tunnel,
            token_changes: AtomicU64::new(0),
            _host: Host::for_timers(),
        };
        Self::new(route, Arc::default(), false, WriteOrder::default())
    }

    /// The node, if this is the link of a member.
    pub(super) fn member(&self) -> Option<&Arc<NodeShared>> {
        if let Route::Member(node) = &self.route { Some(node) } else { None }
    }

    /// Binds the link to the cluster of its seeds, unless it has a cluster.
    pub(super) fn choose_cluster<'a>(
        &'a self,
        expected: Option<&'a str>,
        deadline: Instant,
    ) -> BoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            let seeds = match &self.route {
                Route::Member(_) => return Ok(()),
                Route::Watched(watcher) => watcher.seeds.as_slice(),
                Route::Url { url, .. } => std::slice::from_ref(url),
            };
            let choosing = runtime::until(deadline, self.choosing.lock()).await;
            let _choosing = choosing.ok_or_else(|| silent(&seeds.join(", ")))?;
            if self.seen.lock().is_some() {
                return Ok(());
            }

            let began = runtime::now();
            let chosen = choose_cluster(self.route.carrier(), seeds, expected, deadline).await?;
            *self.seen.lock() = chosen.iter().filter_map(|seed| seed.reply.at).max();

            // Only now, so that each greeting of the watcher names the cluster.
            if let Route::Watched(watcher) = &self.route {
                chosen.iter().for_each(|seed| watcher.note_end(&seed.address, began, Ok(&seed.reply)));
                watcher.keep_running();
            }
            Ok(())
        })
    }

    /// Asks one node after the other, until one serves the request, none ever will, or the time is over.
    pub(super) fn ask<'a>(&'a self, ask: &'a Ask, deadline: Instant) -> BoxFuture<'a, Answered> {
        self.poll(ask, Duration::ZERO, deadline)
    }

    /// As [`Link::ask`], for a request that a node may hold for `wait`. Every request of a handle passes here, so the
    /// caller's earlier writes are settled here.
    pub(super) fn poll<'a>(
        &'a self,
        ask: &'a Ask,
        wait: Duration,
        deadline: Instant,
    ) -> BoxFuture<'a, Answered> {
        // As `yield_if_retryable`, which would copy the large future twice for each request.
        Box::pin(async move {
            let answered = self.ask_in_rounds(ask, wait, deadline).await;
            if answered.as_ref().is_err_and(|failure| failure.fate().is_retryable()) {
                tokio::task::yield_now().await;
            }
            answered
        })
    }

    async fn ask_in_rounds(&self, ask: &Ask, wait: Duration, deadline: Instant) -> Answered {
        if self.member().is_none() && self.seen.lock().is_none() {
            self.choose_cluster(None, deadline).await?;
        }
        self.settle_before(ask, deadline).await?;

        let began = runtime::now();
        let mut backoff = Backoff::new(runtime::ms(10), runtime::ms(200));
        let mut patience = wait + ATTEMPT;
        let mut failures = Vec::new();
        let mut rounds = 0;
        let mut deadline = deadline;
        loop {
            let earlier = failures.len();
            if let Some(answered) = self.ask_each(ask, deadline, &mut patience, &mut failures).await {
                return answered;
            }
            rounds += 1;
            let has_untried_node = match &self.route {
                Route::Member(_) => false,
                Route::Watched(watcher) => {
                    failures.extend(watcher.want_silent(began));
                    watcher.health().has_new_node()
                }
                Route::Url { .. } => rounds < URL_TRIES,
            };

            let latest = failures.get(earlier..).unwrap_or_default();
            if latest.iter().any(|failure| matches!(failure, Failure::Compacted { .. })) {
                deadline = deadline.min(runtime::after(OTHER_HISTORY_WAIT));
            }
            let pause = backoff.pause();
            if (is_hopeless(latest) && !has_untried_node) || runtime::after(pause) >= deadline {
                return Err(most_telling(failures));
            }
            failures.drain(..earlier);
            runtime::sleep(pause).await;
        }
    }

    /// One round over the nodes. `None` if each has failed in a way that lets another node try; nothing has happened then.
    async fn ask_each(
        &self,
        ask: &Ask,
        deadline: Instant,
        patience: &mut Duration,
        failures: &mut Vec<Failure>,
    ) -> Option<Answered> {
        if let Route::Member(node) = &self.route {
            let until = if ask.is_poll() { deadline.min(runtime::after(*patience)) } else { deadline };
            match self.take(server::answer_own(node, self.head(until), ask).await) {
                Err(failure) if failure.is_of_node() && !node.is_stopping() => failures.push(failure),
                answered => return Some(answered),
            }
        }

        let mut tried = Vec::new();
        let mut stale_answer = None;
        // The watcher may learn more during an attempt, so the next node is chosen only after it.
        while let Some(address) = self.route.next_node(ask, &tried) {
            let now = runtime::now();
            if now >= deadline {
                break;
            }
            // Settling waits for the leader's entries in flight, so it may take as long as a write.
            let until =
                if ask.changes() || ask.is_settling() { deadline } else { deadline.min(now + *patience) };
            let token_changes = self.route.token_changes();
            match self.attempt(&address, ask, until).await {
                // The refusal may be of the former token, which a waiting poll still carries. The next round has the new token.
                Err(Failure::Remote(RemoteError::Forbidden(_)))
                    if self.route.token_changes() != token_changes =>
                {
                    failures.push(Failure::unavailable("the token has changed during the request"));
                }
                Err(failure) if failure.is_of_node() => failures.push(failure),
                Ok(answer) if matches!(ask, Ask::Read(_)) && self.route.has_better_node(&address) => {
                    stale_answer = Some(Ok(answer));
                }
                answered => return Some(answered),
            }
            // The read may be a long one. A node would only hold a poll for longer.
            if runtime::now() >= until && !ask.is_poll() {
                *patience *= 2;
            }
            tried.push(address);
        }
        stale_answer
    }

    async fn attempt(&self, address: &Arc<str>, ask: &Ask, until: Instant) -> Answered {
        let sent_at = runtime::now();
        let mut head = self.head(until);
        let write = ask.writes_records().then(|| self.order.stamp());
        head.stamp = write.as_ref().map(|write| write.stamp);

        // Pinned, so that this future has room for the exchange only once.
        let exchange = pin!(self.route.carrier().exchange(address, head, ask, until));
        let end = if ask.is_poll() {
            runtime::unless(self.route.until_silent(address), exchange)
                .await
                .ok_or_else(|| silent(address))?
        } else {
            if let Route::Watched(watcher) = &self.route {
                // A client that only reads asks the leader just to open its tables.
                let keeps_connection = !matches!(ask, Ask::Open { .. } | Ask::Read(_));
                watcher.note_request(address, keeps_connection);
            }
            let term = head.after.unwrap_or_default().applied.term;
            if ask.changes() {
                let outrun = || {
                    Failure::Unknown(format!("{address} has not answered, and the cluster has a new leader"))
                };
                runtime::unless(self.route.until_outrun(address, term), exchange).await.ok_or_else(outrun)?
            } else if ask.is_settling() {
                runtime::unless(self.route.until_left(address, term), exchange)
                    .await
                    .ok_or_else(|| silent(address))?
            } else {
                exchange.await
            }
        };

        self.route.note_end(address, sent_at, end.as_ref());
        let answered = end.and_then(|reply| self.take(reply));
        if let Some(mut write) = write {
            write.is_known = !matches!(answered, Err(Failure::Unknown(_)));
        }
        answered
    }

    fn head(&self, until: Instant) -> Head {
        match &self.route {
            Route::Member(node) => {
                // A member has seen all that it has applied, and may have joined another cluster.
                let own = node.replica_guard().as_ref().map(|replica| server::seen(&replica.store.read()));
                let mut seen = self.seen.lock();
                seen.take_if(|seen| own.is_some_and(|own| own.cluster != seen.cluster));
                Head::new(own.max(*seen), false, until)
            }
            Route::Watched(watcher) => {
                let wants_voters = watcher.health().wants_voters(runtime::now());
                Head::new(*self.seen.lock(), wants_voters, until)
            }
            Route::Url { .. } => Head::new(*self.seen.lock(), false, until),
        }
    }

    fn take(&self, Reply { at, outcome, .. }: Reply) -> Answered {
        let mut seen = self.seen.lock();
        let is_lost = matches!(outcome, Err(Failure::Remote(RemoteError::PositionLost)));
        if self.is_pinned && is_lost && at.zip(*seen).is_some_and(|(at, seen)| at.cluster != seen.cluster) {
            return Err(Failure::Remote(RemoteError::OtherCluster));
        }

        *seen = at.max(*seen);
        Ok((outcome?, at.unwrap_or_default()))
    }
}

/// Whether another round over the same nodes would end as this one has. A round may have found no node to try.
fn is_hopeless(round: &[Failure]) -> bool {
    !round.is_empty() && !round.iter().any(Failure::may_pass)
}

#[cfg(test)]
mod tests {
    use tabularaft_store::LogIndex;

    use super::*;

    #[test]
    fn a_node_without_the_history_is_not_the_last_word_while_another_node_is_busy() {
        let compacted = Failure::Compacted { wanted: LogIndex(1), oldest: LogIndex(5) };
        assert!(!is_hopeless(&[compacted.clone(), silent("n2:1")]));
        assert!(is_hopeless(&[compacted.clone(), compacted]));
    }
}
