//! The connections of a server.

use std::collections::HashMap;
use std::convert::Infallible;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use arc_swap::ArcSwapOption;
use axum::Router;
use axum::extract::ConnectInfo;
use axum::http::HeaderValue;
use futures::TryFutureExt as _;
use hyper::server::conn::http1;
use hyper::service::{Service as _, service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Notify, watch};
use tokio::task::{Id, JoinSet};
use tokio_io_timeout::TimeoutWriter;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::ServerConfig;

use crate::flow::holding;
use crate::shared::REQUESTS_MAX;
use crate::system;

/// Half of the usual limit of file descriptors. Beyond it a new connection replaces the one that has been idle longest.
const CONNECTIONS_MAX: usize = 512;
/// The time that a new connection has for its first request in any case.
const IDLE_MIN: Duration = Duration::from_millis(250);
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
const HEAD_BYTES_MAX: usize = 64 << 10;
/// A connection ends if its client has read nothing for this long.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) const KEEP_ALIVE: &str = "keep-alive";

/// `None` while a request is served.
type IdleSince = Arc<Mutex<Option<Instant>>>;

/// Dropping this ends all of them.
pub(super) struct Connections {
    routes: Router,
    idle_timeout: Duration,
    tasks: JoinSet<()>,
    /// For each connection, the signal that asks it to end, and since when it is idle.
    open: HashMap<Id, (Arc<Notify>, IdleSince)>,
}

impl Connections {
    pub(super) fn new(routes: Router, idle_timeout: Duration) -> Self {
        Self { routes, idle_timeout, tasks: JoinSet::new(), open: HashMap::new() }
    }

    /// Serves each connection of the socket until `closing` is true. `report` learns how many are open.
    pub(super) async fn accept_all(
        mut self,
        socket: &TcpListener,
        tls: &ArcSwapOption<ServerConfig>,
        closing: &watch::Sender<bool>,
        report: impl Fn(usize),
    ) -> Infallible {
        loop {
            report(self.count());
            // Both arms are cancel-safe.
            let accepted = tokio::select! {
                biased;
                Some(()) = self.ended() => continue,
                accepted = socket.accept() => accepted,
            };
            let closing = closing.subscribe();
            let is_closing = *closing.borrow();
            match accepted {
                Ok(_) if is_closing => {}
                Ok((stream, peer)) => self.add(stream, peer, tls.load_full(), closing).await,
                Err(error) => {
                    tracing::debug!(%error, "cannot accept an HTTP connection");
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                }
            }
        }
    }

    fn count(&self) -> usize {
        self.open.len()
    }

    /// Waits until one has ended; `None` if there is none. Cancel-safe.
    async fn ended(&mut self) -> Option<()> {
        let id = self.tasks.join_next_with_id().await?.map_or_else(|error| error.id(), |(id, ())| id);
        self.open.remove(&id);
        Some(())
    }

    /// The connection holds `closing` until it ends.
    async fn add(
        &mut self,
        stream: TcpStream,
        peer: SocketAddr,
        tls: Option<Arc<ServerConfig>>,
        closing: watch::Receiver<bool>,
    ) {
        self.make_room().await;
        let idle_since = Arc::new(Mutex::new(Some(Instant::now())));
        let client = Client {
            peer,
            routes: self.routes.clone(),
            // The last connections serve one request each, so that busy clients do not keep probes out.
            is_kept_alive: self.count() < REQUESTS_MAX,
            // A full server closes idle connections early.
            promises_idle_timeout: self.count() < CONNECTIONS_MAX / 2,
            idle_timeout: self.idle_timeout,
            idle_since: Arc::clone(&idle_since),
            closing,
        };
        let eviction = Arc::new(Notify::new());
        let serving = Box::pin(connection(stream, tls, client));
        let task = self.tasks.spawn(until_evicted(serving, Arc::clone(&eviction), Arc::clone(&idle_since)));
        self.open.insert(task.id(), (eviction, idle_since));
    }

    /// It does not wait long, since fewer requests are served at once than there are connections.
    async fn make_room(&mut self) {
        while self.count() >= CONNECTIONS_MAX {
            let idle = self.open.values().filter_map(|(eviction, since)| Some((eviction, (*since.lock())?)));
            if let Some((eviction, since)) = idle.min_by_key(|(_, since)| *since)
                && since.elapsed() >= IDLE_MIN
            {
                eviction.notify_one();
            }
            let _ = tokio::time::timeout(IDLE_MIN / 10, self.ended()).await;
        }
    }
}

/// Serves a connection until it ends, or until it is asked to end and is still idle.
///
/// On a busy machine a request may have arrived while the connection's task has not run. So the task itself decides, after it
/// has read what is there: ending the task from outside would reset a connection with an unread request.
async fn until_evicted(
    mut serving: impl Future<Output = ()> + Unpin,
    eviction: Arc<Notify>,
    idle_since: IdleSince,
) {
    loop {
        tokio::select! {
            // The connection is polled in place, and first.
            biased;
            () = &mut serving => return,
            () = eviction.notified() => {}
        }

        // A new connection learns that it is readable only in the runtime's next round.
        tokio::select! {
            biased;
            () = &mut serving => return,
            () = tokio::time::sleep(IDLE_MIN / 50) => {}
        }
        if idle_since.lock().is_some_and(|since| since.elapsed() >= IDLE_MIN) {
            return;
        }
    }
}

/// Marks a connection as not idle.
struct Serving(IdleSince);

impl Serving {
    fn begin(idle_since: &IdleSince) -> Self {
        *idle_since.lock() = None;
        Self(Arc::clone(idle_since))
    }
}

impl Drop for Serving {
    fn drop(&mut self) {
        *self.0.lock() = Some(Instant::now());
    }
}

struct Client {
    peer: SocketAddr,
    routes: Router,
    is_kept_alive: bool,
    promises_idle_timeout: bool,
    idle_timeout: Duration,
    idle_since: IdleSince,
    closing: watch::Receiver<bool>,
}

async fn connection(stream: TcpStream, tls: Option<Arc<ServerConfig>>, client: Client) {
    // A connection works without this option.
    let _ = stream.set_nodelay(true);
    let stream = match system::limit_stall(&stream, STALL_TIMEOUT) {
        Ok(()) => Box::new(stream),
        Err(_) => with_write_timeout(stream),
    };
    let Some(tls) = tls else { return requests(stream, client).await };
    match tokio::time::timeout(HANDSHAKE_TIMEOUT, TlsAcceptor::from(tls).accept(stream)).await {
        Ok(Ok(stream)) => requests(Box::new(stream), client).await,
        failed => {
            tracing::debug!(peer = %client.peer, error = ?failed.map(Result::err), "a TLS handshake has failed")
        }
    }
}

fn with_write_timeout(stream: impl Stream + 'static) -> Box<dyn Stream> {
    let mut stream = TimeoutWriter::new(stream);
    stream.set_timeout(Some(STALL_TIMEOUT));
    Box::new(Box::pin(stream))
}

/// A connection with or without TLS.
pub(super) trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> Stream for S {}

async fn requests(stream: Box<dyn Stream>, client: Client) {
    let Client { peer, routes, is_kept_alive, promises_idle_timeout, idle_timeout, idle_since, mut closing } =
        client;
    let promise = HeaderValue::try_from(format!("timeout={}", idle_timeout.as_secs()))
        .ok()
        .filter(|_| promises_idle_timeout);
    let routes = TowerToHyperService::new(routes);
    let service = service_fn(move |mut request: hyper::Request<_>| {
        request.extensions_mut().insert(ConnectInfo(peer));
        let serving = Serving::begin(&idle_since);
        let promise = promise.clone();
        routes.call(request).map_ok(|mut response| {
            if let Some(promise) = promise {
                response.headers_mut().insert(KEEP_ALIVE, promise);
            }
            holding(response, serving)
        })
    });
    let mut builder = http1::Builder::new();
    builder
        .keep_alive(is_kept_alive)
        .timer(TokioTimer::new())
        .header_read_timeout(idle_timeout)
        .max_buf_size(HEAD_BYTES_MAX);
    let mut serving = pin!(builder.serve_connection(TokioIo::new(stream), service));
    // The connection is polled in place, and the other arm only waits.
    let served = tokio::select! {
        served = &mut serving => served,
        _ = closing.changed() => {
            serving.as_mut().graceful_shutdown();
            serving.await
        }
    };
    if let Err(error) = served {
        tracing::debug!(%peer, %error, "an HTTP connection has failed");
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncWriteExt as _;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn an_eviction_ends_an_idle_connection_and_spares_one_whose_request_is_unread() {
        for has_request in [false, true] {
            let idle_since = Arc::new(Mutex::new(Instant::now().checked_sub(2 * IDLE_MIN)));
            let eviction = Arc::new(Notify::new());
            eviction.notify_one();
            let serving = Box::pin(async {
                let _serving = has_request.then(|| Serving::begin(&idle_since));
                std::future::pending::<()>().await;
            });

            let connection = until_evicted(serving, eviction, Arc::clone(&idle_since));
            assert_eq!(tokio::time::timeout(STALL_TIMEOUT, connection).await.is_err(), has_request);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_stalled_client_is_dropped_without_the_help_of_the_kernel() {
        let (stream, _client) = tokio::io::duplex(1);
        let error = with_write_timeout(stream).write_all(b"unread").await.unwrap_err();
        assert_eq!(error.kind(), std::io::ErrorKind::TimedOut);
    }
}
