//! Brings a request to a node that serves it. A write is sent to another node only if it has certainly not happened.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::future::BoxFuture;
use parking_lot::Mutex;

use super::failure::Failure;
use super::message::{Ask, Head, Outcome, Reply, Seen};
use super::server::{self, Origin, WATCH_WAIT};
use crate::admin::handlers::response::with_sources;
use crate::base::backoff::Backoff;
use crate::base::runtime;
use crate::engine::error::RemoteError;
use crate::engine::rpc::message::{Answer, Call};
use crate::node::shared::NodeShared;
use crate::transport::listen::metered::ADMIN_REQUEST_BYTES_MAX;
use crate::transport::{ConnectError, Connection, Lane, Pool, TransportConfig};

/// How long a node may take to accept a connection, or at first to answer a read.
const ATTEMPT: Duration = WATCH_WAIT.saturating_mul(2);
/// How old the list of the voters may be.
const VOTERS_FOR: Duration = Duration::from_secs(2);
/// How long a node that has failed is the last one to be asked.
const AVOIDED_FOR: Duration = Duration::from_secs(10);

pub(super) enum Way {
    Member(Arc<NodeShared>),
    Client { pool: Pool, config: Box<TransportConfig>, seeds: Vec<Arc<str>> },
}

pub(super) struct Link {
    pub(super) way: Way,
    /// Which of the voters serves the reads of this link.
    home: usize,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// The newest state that an answer has shown.
    seen: Option<Seen>,
    voters: Vec<Arc<str>>,
    voters_until: Option<Instant>,
    failed_at: BTreeMap<Arc<str>, Instant>,
}

/// An outcome, and the state that it is of.
pub(super) type Answered = Result<(Outcome, Seen), Failure>;

impl Link {
    pub(super) fn new(way: Way) -> Arc<Self> {
        Arc::new(Self { way, home: runtime::random_u64() as usize, state: Mutex::default() })
    }

    /// Only nodes that have reached this state serve the link from now on.
    pub(super) fn require(&self, seen: Seen) {
        let mut state = self.state.lock();
        state.seen = state.seen.max(Some(seen));
    }

    pub(super) fn is_same_as(&self, other: &Self) -> bool {
        match (&self.way, &other.way) {
            (Way::Member(one), Way::Member(other)) => Arc::ptr_eq(one, other),
            _ => std::ptr::eq(self, other),
        }
    }

    /// Asks one node after the other, until one serves the request, none ever will, or the time is over.
    pub(super) fn ask<'a>(&'a self, ask: &'a Ask, deadline: Instant) -> BoxFuture<'a, Answered> {
        Box::pin(async move {
            let mut backoff = Backoff::new(runtime::ms(10), runtime::ms(200));
            let mut patience = ATTEMPT;
            let mut failures = Vec::new();
            loop {
                let round = failures.len();
                if let Way::Member(node) = &self.way {
                    let reply = server::answer(node, self.head(deadline), ask, Origin::ThisNode).await;
                    match self.take(reply, None) {
                        Err(failure) if failure.is_of_node() && !node.is_stopping() => failures.push(failure),
                        answered => return answered,
                    }
                }
                for address in self.addresses(ask) {
                    let began = runtime::now();
                    if began >= deadline {
                        break;
                    }
                    let until = if changes(ask) { deadline } else { deadline.min(began + patience) };
                    match self.attempt(&address, ask, until).await {
                        Err(failure) if failure.is_of_node() => failures.push(failure),
                        answered => return answered,
                    }
                    // The read may be a long one.
                    if runtime::now() >= until {
                        patience *= 2;
                    }
                }
                // A dead seed does not hide that the others refuse the secret.
                let is_refused = |failure: &Failure| {
                    matches!(failure, Failure::Compacted { .. })
                        || (matches!(ask, Ask::Greet) && !failure.may_pass())
                };
                let latest = failures.get(round..).unwrap_or_default();
                let pause = backoff.pause();
                if latest.iter().any(is_refused)
                    || !latest.iter().any(Failure::may_pass)
                    || runtime::after(pause) >= deadline
                {
                    return Err(most_telling(failures));
                }
                failures.drain(..round);
                runtime::sleep(pause).await;
            }
        })
    }

    /// Writes go to the leader, and reads to the home of this link. A member writes only through its own proposer.
    fn addresses(&self, ask: &Ask) -> Vec<Arc<str>> {
        let reads = matches!(ask, Ask::Read(_) | Ask::Watch { .. });
        let (mut addresses, seeds) = match &self.way {
            Way::Client { seeds, .. } => (self.state.lock().voters.clone(), seeds.as_slice()),
            Way::Member(node) => {
                let Some(replica) = node.replica().filter(|_| reads) else { return Vec::new() };
                let others = server::voters(node, &replica)
                    .into_iter()
                    .filter(|address| *address != replica.advertise);
                (others.map(Arc::from).collect(), [].as_slice())
            }
        };
        if let Some(home) = self.home.checked_rem(addresses.len()).filter(|_| reads) {
            addresses.rotate_left(home);
        }
        for seed in seeds {
            if !addresses.contains(seed) {
                addresses.push(Arc::clone(seed));
            }
        }
        let failed_at = &mut self.state.lock().failed_at;
        failed_at.retain(|_, at| runtime::now() < *at + AVOIDED_FOR);
        addresses.sort_by_key(|address| failed_at.get(address));
        addresses
    }

    fn head(&self, until: Instant) -> Head {
        let now = runtime::now();
        let mut state = self.state.lock();
        // The node's own error should arrive in time.
        let wait_ms =
            u32::try_from(until.saturating_duration_since(now).as_millis() * 9 / 10).unwrap_or(u32::MAX);
        if let Way::Member(node) = &self.way {
            // A member has seen all that it has applied, and may have joined another cluster.
            let own = node.replica_guard().as_ref().map(|replica| server::seen(&replica.store.read()));
            state.seen.take_if(|seen| own.is_some_and(|own| own.2 != seen.2));
            return Head { after: state.seen.max(own), wait_ms, wants_voters: false };
        }
        Head { after: state.seen, wait_ms, wants_voters: state.voters_until.is_none_or(|until| now >= until) }
    }

    /// Notes what a reply says about the cluster.
    fn take(&self, reply: Reply, from: Option<&Arc<str>>) -> Answered {
        let Reply { at, is_fit, voters, outcome } = reply;
        let mut state = self.state.lock();
        state.seen = state.seen.max(at);
        if !voters.is_empty() && (is_fit || state.voters.is_empty()) {
            state.voters = voters.into_iter().map(Arc::from).collect();
            state.voters_until = Some(runtime::after(VOTERS_FOR));
        }
        match from {
            Some(address) if !is_fit => state.avoid(address),
            Some(address) => drop(state.failed_at.remove(address)),
            None => {}
        }
        Ok((outcome?, at.unwrap_or_default()))
    }

    async fn attempt(&self, address: &Arc<str>, ask: &Ask, until: Instant) -> Answered {
        let reply =
            self.exchange(address, ask, until).await.inspect_err(|_| self.state.lock().avoid(address))?;
        self.take(reply, Some(address))
    }

    async fn exchange(&self, address: &str, ask: &Ask, until: Instant) -> Result<Reply, Failure> {
        let connected = runtime::until(until.min(runtime::after(ATTEMPT)), self.connect(address)).await;
        let connection =
            connected.ok_or_else(|| Failure::unavailable(format!("{address} does not answer")))??;
        let request = postcard::to_stdvec(&(self.head(until), ask)).map_err(Failure::invalid)?;
        let call = Call::Remote(request.into()).encode().map_err(Failure::invalid)?;
        if call.len() > ADMIN_REQUEST_BYTES_MAX {
            return Err(Failure::invalid(format!(
                "the request has more than {ADMIN_REQUEST_BYTES_MAX} bytes; split it into smaller ones"
            )));
        }
        let lost = |why: String| if changes(ask) { Failure::Unknown(why) } else { Failure::unavailable(why) };
        let answer = connection.call(call, until).await.map_err(|error| match error.may_have_arrived() {
            true => lost(error.to_string()),
            false => Failure::unavailable(error),
        })?;
        let reply = match postcard::from_bytes(&answer) {
            Ok(Answer::Remote(reply)) => postcard::from_bytes(&reply).ok(),
            Ok(Answer::Failed(_)) => {
                return Err(Failure::Remote(RemoteError::OlderRelease(address.to_owned())));
            }
            _ => None,
        };
        reply.ok_or_else(|| lost(format!("the answer of {address} cannot be read; upgrade this program")))
    }

    async fn connect(&self, address: &str) -> Result<Connection, Failure> {
        let connected = match &self.way {
            Way::Client { pool, .. } => pool.get(address, Lane::Calls, None).await,
            Way::Member(node) => {
                let replica = node.replica().ok_or_else(|| Failure::unavailable(node.why_no_replica()))?;
                replica.peers.connect(address, Lane::Calls, None).await
            }
        };
        connected.map_err(|error| {
            let error = if let ConnectError::BackingOff { last, .. } = error { *last } else { error };
            let why = with_sources(&error);
            Failure::Remote(if error.is_retryable() {
                RemoteError::Unavailable(why)
            } else {
                RemoteError::Refused(why)
            })
        })
    }
}

impl State {
    fn avoid(&mut self, address: &Arc<str>) {
        self.failed_at.insert(Arc::clone(address), runtime::now());
        self.voters_until = None;
    }
}

/// Whether the request must not be sent twice.
fn changes(ask: &Ask) -> bool {
    match ask {
        Ask::Write { request, .. } => !request.ops.is_empty(),
        other => matches!(other, Ask::Declare { .. } | Ask::Contract { .. } | Ask::Drop(_)),
    }
}

/// What a node has answered says more than that another one is away.
fn most_telling(failures: Vec<Failure>) -> Failure {
    let mut reasons = Vec::new();
    let mut answers = Vec::new();
    for failure in failures {
        match failure {
            Failure::Remote(RemoteError::Unavailable(why)) if reasons.contains(&why) => {}
            Failure::Remote(RemoteError::Unavailable(why)) => reasons.push(why),
            other => answers.push(other),
        }
    }
    let best = answers
        .into_iter()
        .max_by_key(|failure| (matches!(failure, Failure::Compacted { .. }), failure.may_pass()));
    best.unwrap_or_else(|| {
        Failure::unavailable(if reasons.is_empty() {
            "the timeout has passed".to_owned()
        } else {
            reasons.join("; ")
        })
    })
}
