//! The listening side: accepts connections and serves them until it is shut down.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use tokio::sync::{oneshot, watch};
use tokio::task::JoinSet;
use tracing::Instrument;

use super::newcomers::{Displaced, Newcomers, Slot};
use super::served;
use crate::base::backoff::Backoff;
use crate::base::runtime::Boxed;
use crate::base::task::OwnedTask;
use crate::base::{logging, runtime};
use crate::transport::error::HandshakeError;
use crate::transport::fault_log::{FaultLog, Report};
use crate::transport::handshake::refusal::Refusal;
use crate::transport::handshake::steps::{self, Arrival};
use crate::transport::net::socket::{self, Acceptor, Inbound, Stream};
use crate::transport::{Admission, Closed, Hello, Lane, SessionFactory, TransportConfig, TransportError};

/// The pause after a failed accept, as when the process has no file descriptors left; it doubles up to the maximum.
const ACCEPT_PAUSE: Duration = Duration::from_millis(10);
const ACCEPT_PAUSE_MAX: Duration = Duration::from_secs(1);

/// A bound address and all connections that were accepted there.
///
/// Dropping it is like a crash: all sockets close at once, and no [`Session`](crate::transport::Session) is notified.
#[derive(Debug)]
pub struct Listener {
    addr: SocketAddr,
    orders: watch::Sender<Orders>,
    accepting: OwnedTask,
}

/// What the owner of the listener has asked for so far.
#[derive(Clone, Copy, Debug, Default)]
struct Orders {
    /// Connections accepted under a smaller number are to end.
    generation: u64,
    /// Nothing is to be accepted or served any more.
    stop: bool,
}

/// What all connections of a listener share.
struct Shared {
    config: TransportConfig,
    admission: Arc<dyn Admission>,
    service: Arc<dyn SessionFactory>,
    newcomers: Newcomers,
    /// Limits the log lines about rejected peers, by address.
    rejected: FaultLog,
}

impl Listener {
    /// Listens on `addr` (host and port; port 0 lets the system choose, see [`Self::local_addr`]).
    ///
    /// # Errors
    ///
    /// The address is in use or cannot be bound, or lies outside of loopback while there is no secret.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future releases the address.
    pub fn bind(
        addr: &str,
        config: TransportConfig,
        admission: Arc<dyn Admission>,
        service: Arc<dyn SessionFactory>,
    ) -> Boxed<'_, Result<Self, TransportError>> {
        runtime::boxed(async move {
            let socket = socket::listen(addr, &config).await?;
            let addr = socket
                .local_addr()
                .map_err(|error| TransportError::Bind { listen: addr.to_owned(), error })?;
            let orders = watch::Sender::new(Orders::default());
            let newcomers = Newcomers::new(
                config.seats.clients_max as usize,
                config.max_handshakes,
                Arc::clone(&config.known_addresses),
            );
            let shared =
                Arc::new(Shared { newcomers, config, admission, service, rejected: FaultLog::default() });
            let runtimes = shared.config.runtimes.clone();
            let accepting = accept_all(socket, shared, orders.subscribe())
                .instrument(logging::info_span!("listener", %addr));
            let accepting = runtimes.own.spawn_owned(runtimes.lasting("listener", accepting.boxed()));
            Ok(Self { addr, orders, accepting })
        })
    }

    /// The address that is listened on, with the port that the system chose.
    pub fn local_addr(&self) -> SocketAddr {
        self.addr
    }

    /// Closes all present connections cleanly and continues listening. Called when the local node's identity has
    /// changed, so that its peers repeat the handshake.
    pub fn disconnect_all(&self) {
        self.orders.send_modify(|orders| orders.generation += 1);
    }

    /// Ends the connections of peers that [`Admission::admit`] no longer admits, or whose secret was withdrawn.
    pub fn check_admissions(&self) {
        self.orders.send_modify(|_| {});
    }

    /// Stops listening, closes all connections cleanly (replies that were given are still written, for at most the
    /// close timeout), and waits until all have ended.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future closes what is left at once.
    pub fn shutdown(self) -> Boxed<'static, ()> {
        runtime::boxed(async move {
            self.orders.send_modify(|orders| orders.stop = true);
            let _ = self.accepting.await;
        })
    }
}

/// Owns all connections of the listener; returns after the order to stop, once all of them have ended.
async fn accept_all(socket: Acceptor, shared: Arc<Shared>, orders: watch::Receiver<Orders>) {
    let mut stop = orders.clone();
    let mut connections = JoinSet::new();
    let mut backoff = Backoff::new(ACCEPT_PAUSE, ACCEPT_PAUSE_MAX);
    loop {
        // All arms are cancel-safe: an accept and a finished task are lost by none of them.
        tokio::select! {
            // Many dialers must not starve the order to stop or the end of a connection.
            biased;
            () = ordered_to_stop(&mut stop) => break,
            Some(ended) = connections.join_next() => {
                if let Err(error) = ended {
                    logging::warn!(%error, "a connection ended by a panic");
                }
            }
            // Accepts without waiting for a free slot: a full kernel backlog would keep members out.
            accepted = socket.accept() => match accepted {
                Ok((stream, inbound)) => {
                    backoff.reset();
                    let span = logging::debug_span!("peer", remote = %inbound.remote);
                    let newcomer = shared.newcomers.admit(inbound.remote.ip(), inbound.files);
                    let connection = serve_socket(stream, inbound, Arc::clone(&shared), newcomer, orders.clone());
                    shared.config.runtimes.own.spawn_in(&mut connections, connection.instrument(span).boxed());
                }
                Err(error) => {
                    logging::warn!(%error, "cannot accept a connection");
                    shared.newcomers.displace_one();
                    let _ = runtime::within(backoff.pause(), ordered_to_stop(&mut stop.clone())).await;
                }
            },
        }
    }
    drop(socket);
    while connections.join_next().await.is_some() {}
}

/// Serves one accepted socket, from its handshake to its end.
async fn serve_socket(
    stream: Stream,
    inbound: Inbound,
    shared: Arc<Shared>,
    (slot, displaced): (Slot, Displaced),
    orders: watch::Receiver<Orders>,
) {
    let remote = inbound.remote;
    let generation = orders.borrow().generation;
    let mut until = orders.clone();
    // All arms may be dropped anywhere: no request has been accepted yet.
    let arrival = tokio::select! {
        biased;
        result = shake_hands(stream, inbound, &shared, &slot) => result,
        () = ordered_to_end(&mut until, generation) => return,
        _ = displaced => Err(HandshakeError::Displaced { slots: shared.config.max_handshakes }),
    };
    drop(slot);
    match arrival {
        Ok(arrival) => {
            let (hello, proven) = (arrival.hello.clone(), arrival.proven.clone());
            // Both arms only wait, so that either may be dropped.
            let changed = orders.clone();
            let over = async {
                tokio::select! {
                    biased;
                    () = ordered_to_end(&mut until, generation) => {}
                    () = admitted_no_more(&shared, &hello, proven, changed) => {}
                }
            };
            match hello.lane {
                Lane::Services => serve_calls(arrival, remote, &shared, over).await,
                _ => served::serve(arrival, remote, shared.service.as_ref(), &shared.config, over).await,
            }
        }
        Err(why) => {
            if matches!(why, HandshakeError::Refused(_)) {
                shared.config.counters.connections_refused.add(1);
            }
            report(&shared.rejected, remote, &why);
            shared.admission.rejected(remote, &why);
        }
    }
}

/// Serves a connection of the services lane on the application's runtime, which may be blocked.
async fn serve_calls(
    mut arrival: Arrival,
    remote: SocketAddr,
    shared: &Arc<Shared>,
    over: impl Future<Output = ()>,
) {
    let ((end, ended), listener) = (oneshot::channel::<()>(), Arc::clone(shared));
    let serving = async move {
        arrival.halves = match arrival.halves.on_this_runtime() {
            Ok(halves) => halves,
            Err(error) => return logging::warn!(%error, "cannot serve a connection"),
        };
        served::serve(arrival, remote, listener.service.as_ref(), &listener.config, ended.map(drop)).await;
    };
    let mut serving = shared.config.runtimes.application.spawn_owned(serving.in_current_span());
    if runtime::unless(over, &mut serving).await.is_none() {
        drop(end);
        runtime::within(2 * shared.config.close_timeout, serving).await;
    }
}

async fn shake_hands(
    stream: Stream,
    inbound: Inbound,
    shared: &Shared,
    slot: &Slot,
) -> Result<Arrival, HandshakeError> {
    let config = &shared.config;
    let handshake = steps::accept(stream, config, shared.admission.as_ref(), inbound, slot);
    let timed_out = HandshakeError::TimedOut { after: config.handshake_timeout };
    runtime::within(config.handshake_timeout, handshake).await.unwrap_or(Err(timed_out))
}

/// Rejected peers retry, some of them without a pause, so an address gets at most one log line a minute for each
/// kind of refusal.
fn report(rejected: &FaultLog, remote: SocketAddr, why: &HandshakeError) {
    let kind = match why {
        // Health checks and port scans connect and leave without sending anything.
        HandshakeError::Broken(Closed::Vanished) => {
            return logging::debug!(%remote, "a dialer left before the handshake");
        }
        HandshakeError::Refused(Refusal::NotReady { .. }) => {
            return logging::debug!(%remote, "a dialer came before this node was ready");
        }
        HandshakeError::Refused(refusal) => refusal.kind(),
        HandshakeError::TimedOut { .. } => "timed out",
        HandshakeError::Displaced { .. } => "displaced",
        HandshakeError::Broken(_) => "broken",
    };
    if let Some(Report { subject, times }) = rejected.note(&remote.ip().to_string(), kind) {
        logging::warn!(from = subject, %remote, %why, times, "a connection was rejected");
    }
}

/// Returns when the peer is no longer admitted. The peer receives the reason when it connects again.
async fn admitted_no_more(
    shared: &Shared,
    hello: &Hello,
    proven: String,
    mut orders: watch::Receiver<Orders>,
) {
    while orders.changed().await.is_ok() {
        let is_withdrawn = !shared.config.secret.fingerprints().contains(&proven);
        if is_withdrawn || shared.admission.admit(hello).is_err() {
            return;
        }
    }
    // As in `ordered`.
    std::future::pending().await
}

async fn ordered_to_stop(orders: &mut watch::Receiver<Orders>) {
    ordered(orders, |orders| orders.stop).await;
}

async fn ordered_to_end(orders: &mut watch::Receiver<Orders>, generation: u64) {
    ordered(orders, |orders| orders.stop || orders.generation != generation).await;
}

async fn ordered(orders: &mut watch::Receiver<Orders>, what: impl FnMut(&Orders) -> bool) {
    if orders.wait_for(what).await.is_err() {
        // The listener was dropped without an order to stop, so this task is about to be aborted.
        std::future::pending::<()>().await;
    }
}
