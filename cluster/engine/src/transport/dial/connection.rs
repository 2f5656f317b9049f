//! The dialing side of a connection, with many requests in flight at once.

use std::fmt;
use std::future::Future;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use bytes::Bytes;
use tokio::sync::Mutex as FairMutex;
use tracing::Instrument;

use super::detour::{self, DetourTaken};
use super::pending::{self, Calls, PendingCall};
use crate::base::handover::chained;
use crate::base::runtime::Boxed;
use crate::base::task::OwnedTask;
use crate::base::{logging, runtime};
use crate::transport::error::NotSentWhy;
use crate::transport::handshake::hello::Accepted;
use crate::transport::handshake::steps::{self, Halves};
use crate::transport::net::links::{self, Gate};
use crate::transport::net::socket::{self, Stream};
use crate::transport::wire::outbox::{Order, Outbox};
use crate::transport::wire::parts::Incoming;
use crate::transport::wire::window::Window;
use crate::transport::wire::writer::Side;
use crate::transport::{Closed, ConnectError, Hello, PeerIdentity, Refusal, RequestError, TransportConfig};

/// How long the next part of a large reply may take once the deadline of a poll has passed.
const PART_TIMEOUT: Duration = Duration::from_secs(4);

/// A connection to one peer on one lane. Clones share it; it is closed when the last one is dropped.
#[derive(Clone)]
pub struct Connection {
    link: Arc<Link>,
}

/// A connection with the tasks that work for it.
struct Link {
    reader: OwnedTask,
    calls: Arc<Calls>,
    peer: Accepted,
    /// Set if the peer was not reached where its host name leads.
    detour: OnceLock<DetourTaken>,
    message_bytes_max: usize,
    /// Callers that wait for room: with requests that keep their order, and with those that need not.
    in_order: Waiters,
    in_any_order: Waiters,
}

/// Callers that wait for room.
#[derive(Default)]
struct Waiters {
    /// How many callers wait. While there are any, no other caller may pass them.
    queueing: AtomicUsize,
    /// Held by the caller whose turn it is. Callers are served in the order of arrival.
    first_in_line: FairMutex<()>,
}

impl Connection {
    /// Connects to `addr` (host and port) and introduces this side with `hello`.
    ///
    /// # Errors
    ///
    /// No node answers, or the node refuses; the error names the address and the reason.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future cancels the attempt.
    pub fn open<'a>(
        addr: &'a str,
        hello: Hello,
        config: &'a TransportConfig,
    ) -> Boxed<'a, Result<Self, ConnectError>> {
        runtime::boxed(async move { detour::open(addr, &hello, config).await })
    }

    /// Connects to one of the `targets`, which stand for `addr`.
    pub(super) fn open_at<'a>(
        addr: &'a str,
        targets: &'a [SocketAddr],
        hello: &'a Hello,
        config: &'a TransportConfig,
    ) -> Boxed<'a, Result<Self, ConnectError>> {
        runtime::boxed(async move {
            let secret = config.secret.get();
            let mut secrets = secret.each().peekable();
            let timed_out = |stage, after| ConnectError::TimedOut { addr: addr.to_owned(), stage, after };
            loop {
                let secret = secrets.next().expect("a further attempt needs a further secret");
                let stream = runtime::within(config.connect_timeout, connect(addr, targets, hello, config))
                    .await
                    .ok_or_else(|| timed_out("connecting", config.connect_timeout))??;
                let dialing = steps::dial(addr, stream, hello, secret, config);
                match runtime::within(config.handshake_timeout, dialing).await {
                    Some(Ok((halves, accepted))) => {
                        return Ok(Self::start_tasks(addr, halves, hello, accepted, config));
                    }
                    // During a rotation the peer may have only the former secret.
                    Some(Err(ConnectError::Refused { refusal: Refusal::WrongSecret, .. }))
                        if secrets.peek().is_some() => {}
                    Some(Err(error)) => return Err(error),
                    None => return Err(timed_out("handshake", config.handshake_timeout)),
                }
            }
        })
    }

    fn start_tasks(
        addr: &str,
        halves: Halves,
        hello: &Hello,
        peer: Accepted,
        config: &TransportConfig,
    ) -> Self {
        let outbox = Arc::new(Outbox::new(config, Some(Window::default())));
        let calls = Arc::new(Calls::new(addr, Arc::clone(&outbox)));
        let Halves { mut reader, writer } = halves;
        let gate = Gate::new(config, &peer.identity, &hello.from, true);
        reader.open_up(gate);
        let span = logging::debug_span!("peer", addr, lane = %hello.lane);
        let incoming = Incoming::new(config.message_bytes_max);
        let reading = pending::read_replies(reader, incoming, Arc::clone(&calls));
        let writing = writer.run(outbox, Side::Client, config.close_timeout);
        let link = Link {
            reader: config.runtimes.own.spawn_owned(reading.instrument(span.clone())),
            calls,
            peer,
            detour: OnceLock::new(),
            message_bytes_max: config.message_bytes_max,
            in_order: Waiters::default(),
            in_any_order: Waiters::default(),
        };
        config.runtimes.own.spawn(chained(writing.instrument(span)));
        Self { link: Arc::new(link) }
    }

    /// Sends a request as soon as there is room for it. Requests arrive in the order in which they were started,
    /// except those of [`Order::Any`], which need not wait behind messages larger than a frame.
    ///
    /// # Errors
    ///
    /// [`RequestError::NotSent`] or [`RequestError::TooLarge`]: the peer will not see it.
    ///
    /// # Cancel safety
    ///
    /// Safe: a request whose start was dropped is not sent.
    pub async fn start(&self, payload: Bytes, order: Order) -> Result<PendingCall, RequestError> {
        self.start_request(payload, order, false).await
    }

    async fn start_request(
        &self,
        payload: Bytes,
        order: Order,
        parks: bool,
    ) -> Result<PendingCall, RequestError> {
        let (bytes, limit) = (payload.len(), self.link.message_bytes_max);
        if bytes > limit {
            return Err(RequestError::TooLarge { bytes, limit });
        }
        let room = self.link.calls.outbox.room_order(bytes, order);
        if !self.link.has_room(room) {
            let waiters = self.link.waiters(room);
            let _queued = QueuedCaller::take(&waiters.queueing);
            let _first = waiters.first_in_line.lock().await;
            self.link.calls.outbox.room(room).await;
            return self.link.calls.begin(payload, order, parks);
        }
        self.link.calls.begin(payload, order, parks)
    }

    /// Sends a request and waits for its reply until `deadline`.
    ///
    /// # Errors
    ///
    /// [`RequestError::may_have_arrived`] says whether the peer may have seen the request.
    ///
    /// # Cancel safety
    ///
    /// A dropped call may or may not have been sent.
    pub async fn call(&self, payload: Bytes, deadline: Instant) -> Result<Bytes, RequestError> {
        self.exchange(payload, deadline, false, Duration::ZERO).await
    }

    /// As [`Self::call`], for a request that waits at the peer for an event. It takes no room from other requests.
    pub async fn poll(&self, payload: Bytes, deadline: Instant) -> Result<Bytes, RequestError> {
        self.exchange(payload, deadline, true, PART_TIMEOUT).await
    }

    /// As [`Self::call`]. Like [`Self::poll`], it waits beyond the deadline for as long as a large message is being transferred.
    pub async fn call_while_active(&self, payload: Bytes, deadline: Instant) -> Result<Bytes, RequestError> {
        self.exchange(payload, deadline, false, PART_TIMEOUT).await
    }

    async fn exchange(
        &self,
        payload: Bytes,
        mut deadline: Instant,
        parks: bool,
        after_part: Duration,
    ) -> Result<Bytes, RequestError> {
        let began = runtime::now();
        let Some(started) = runtime::until(deadline, self.start_request(payload, Order::Kept, parks)).await
        else {
            return Err(self.link.calls.not_sent(NotSentWhy::Deadline { after: runtime::now() - began }));
        };

        let mut reply = std::pin::pin!(started?);
        loop {
            if let Some(result) = runtime::until(deadline, &mut reply).await {
                return result;
            }

            let active_at = self.link.calls.outbox.active_at();
            let now = runtime::now();
            deadline = active_at + after_part;
            if active_at <= began || deadline <= now {
                return Err(RequestError::TimedOut { peer: self.addr().to_owned(), after: now - began });
            }
        }
    }

    /// Sends a request and waits for its reply. There is no overall deadline: the call times out once no part of a
    /// large message has arrived on this connection for `idle_timeout`.
    ///
    /// # Errors
    ///
    /// As [`Self::call`].
    ///
    /// # Cancel safety
    ///
    /// A dropped call may or may not have been sent.
    pub(crate) async fn call_unless_idle(
        &self,
        payload: Bytes,
        order: Order,
        idle_timeout: Duration,
    ) -> Result<Bytes, RequestError> {
        let Some(started) = self.unless_idle(idle_timeout, self.start(payload, order)).await else {
            return Err(self.link.calls.not_sent(NotSentWhy::Deadline { after: idle_timeout }));
        };
        self.reply_of(started?, idle_timeout).await
    }

    /// The reply to a started request, waited for as by [`Self::call_unless_idle`].
    ///
    /// # Errors
    ///
    /// As [`Self::call`].
    ///
    /// # Cancel safety
    ///
    /// Dropping the future abandons the reply, not the request.
    pub(crate) async fn reply_of(
        &self,
        started: PendingCall,
        idle_timeout: Duration,
    ) -> Result<Bytes, RequestError> {
        let timed_out = || RequestError::TimedOut { peer: self.addr().to_owned(), after: idle_timeout };
        self.unless_idle(idle_timeout, started).await.unwrap_or_else(|| Err(timed_out()))
    }

    /// Runs `work` until no part of a message has arrived on this connection for `idle_timeout`.
    async fn unless_idle<F: Future>(&self, idle_timeout: Duration, work: F) -> Option<F::Output> {
        let mut work = std::pin::pin!(work);
        let mut since = runtime::now();
        loop {
            if let Some(done) = runtime::until(since + idle_timeout, &mut work).await {
                return Some(done);
            }
            let active_at = self.link.calls.outbox.active_at();
            if active_at <= since {
                return None;
            }
            since = active_at;
        }
    }

    /// Waits for the end of the connection. A peer whose process dies is noticed at once, because the operating
    /// system closes its sockets.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn closed(&self) -> Closed {
        self.link.calls.outbox.closed().await
    }

    /// Whether the connection has ended, or is about to.
    pub fn is_closed(&self) -> bool {
        // The tasks of a client end with the runtime of the call that has dialed.
        self.link.calls.outbox.has_ended() || self.link.reader.is_finished()
    }

    /// Closes the connection for all its clones, after what is queued has been written.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future closes the connection at once, without sending what is queued.
    pub(crate) async fn close(&self) {
        self.link.calls.outbox.finish();
        self.closed().await;
    }

    /// The node at the other end.
    pub fn peer(&self) -> &PeerIdentity {
        &self.link.peer.identity
    }

    /// The newest feature level that the node at the other end understands.
    pub fn peer_level(&self) -> u32 {
        self.link.peer.feature_level
    }

    /// Where the peer was reached, if that is the place of its last sighting. Such a peer may be the clone of a member.
    pub fn detour_place(&self) -> Option<&str> {
        self.detour().get().map(|detour| detour.place.as_str())
    }

    pub(super) fn detour(&self) -> &OnceLock<DetourTaken> {
        &self.link.detour
    }

    /// The address that was dialed.
    pub(crate) fn addr(&self) -> &str {
        self.link.calls.addr()
    }
}

impl fmt::Debug for Connection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Connection").field("addr", &self.addr()).finish_non_exhaustive()
    }
}

impl Link {
    /// Whether a request may be sent without waiting; `true` also for an ended connection, where it fails at once.
    fn has_room(&self, order: Order) -> bool {
        let outbox = &self.calls.outbox;
        let nobody_waits = self.waiters(order).queueing.load(Ordering::Acquire) == 0;
        (nobody_waits && outbox.has_room(order)) || outbox.has_ended()
    }

    fn waiters(&self, order: Order) -> &Waiters {
        match order {
            Order::Kept => &self.in_order,
            Order::Any | Order::Stream(_) => &self.in_any_order,
        }
    }
}

/// Counts a caller that waits for room, until it is dropped.
struct QueuedCaller<'a>(&'a AtomicUsize);

impl<'a> QueuedCaller<'a> {
    fn take(queueing: &'a AtomicUsize) -> Self {
        queueing.fetch_add(1, Ordering::AcqRel);
        Self(queueing)
    }
}

impl Drop for QueuedCaller<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::AcqRel);
    }
}

impl Drop for Link {
    fn drop(&mut self) {
        // The reader ends now; the writer writes what is queued and then ends by itself, within the close timeout.
        self.calls.outbox.finish();
    }
}

pub(super) async fn resolve(addr: &str, config: &TransportConfig) -> Result<Vec<SocketAddr>, ConnectError> {
    let resolved = match config.network.as_ref().and_then(|network| network.resolve(addr)) {
        Some(simulated) => simulated.map_err(Arc::new),
        None => config.resolutions.resolve(addr, socket::resolve(addr.to_owned())).await,
    };
    let mut targets = resolved.map_err(|error| unresolved(addr, error))?;
    if config.secret.is_default() {
        targets.retain(|target| target.ip().to_canonical().is_loopback());
        if targets.is_empty() {
            return Err(ConnectError::SecretRequired { addr: addr.to_owned() });
        }
    }
    targets.iter().for_each(|target| config.known_addresses.note(target.ip()));
    Ok(targets)
}

/// The resolver does not say what is wrong with a malformed address, such as a missing port.
fn unresolved(addr: &str, of_resolver: Arc<std::io::Error>) -> ConnectError {
    let malformed = |why| Arc::new(std::io::Error::new(std::io::ErrorKind::InvalidInput, why));
    let error = crate::transport::split_address(addr).err().map_or(of_resolver, malformed);
    ConnectError::Resolve { addr: addr.to_owned(), error }
}

async fn connect(
    addr: &str,
    targets: &[SocketAddr],
    hello: &Hello,
    config: &TransportConfig,
) -> Result<Stream, ConnectError> {
    let unreachable = |error| ConnectError::Unreachable { addr: addr.to_owned(), error: Arc::new(error) };
    links::passable(config, &hello.from, addr).await.map_err(unreachable)?;
    socket::connect(targets, config).await.map_err(unreachable)
}
