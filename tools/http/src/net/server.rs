//! A server with a port of its own.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwapOption;
use axum::Router;
use axum::extract::ConnectInfo;
use axum::http::StatusCode;
use hyper::server::conn::http1;
use hyper::service::{Service as _, service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use tabularaft::Node;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio_io_timeout::TimeoutWriter;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::ServerConfig;
use tokio_rustls::rustls::server::WebPkiClientVerifier;

use super::settings::Settings;
use super::tls::server_config;
use crate::problem::Problem;
use crate::routes::router;
use crate::system;

/// Half of the usual limit of file descriptors. Further connections wait until one ends.
const CONNECTIONS_MAX: usize = 512;
/// Beyond this number a connection serves one request, so that pools of idle connections do not keep probes out.
const KEPT_ALIVE_MAX: usize = 448;
/// For the TLS handshake, and for the head of each request. So an idle connection ends after this time too.
const HEAD_TIMEOUT: Duration = Duration::from_secs(10);
const HEAD_BYTES_MAX: usize = 64 << 10;
/// A connection ends if its client has read nothing for this long.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Serves the [routes](crate::router) of a node.
pub struct Server {
    socket: TcpListener,
    settings: Settings,
    tls: ArcSwapOption<ServerConfig>,
}

/// Why a server cannot start, or cannot read its certificate again. The message names the way out.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct ServerError(String);

impl Server {
    /// Checks the settings, reads the certificate, and listens. Connections wait until [`Server::serve`].
    ///
    /// # Errors
    /// If the address is in use or needs TLS, or a TLS file is missing, wrong or expired.
    ///
    /// # Cancel safety
    /// Safe: dropping the future releases the address.
    pub async fn bind(mut settings: Settings) -> Result<Self, ServerError> {
        let (tls, address) = (load_tls(&settings)?, settings.listen);
        if tls.is_none() && !settings.is_loopback() && !settings.behind_proxy {
            return Err(ServerError(format!(
                "HTTP on {address} would send tokens and records unencrypted; give a certificate and its key, say that a \
                 proxy provides TLS, or listen on 127.0.0.1"
            )));
        }
        let failed = |error| {
            ServerError(format!("cannot listen for HTTP on {address}: {error}; choose another address"))
        };
        let socket = TcpListener::bind(address).await.map_err(failed)?;
        settings.listen = socket.local_addr().map_err(failed)?;
        Ok(Self { socket, settings, tls: tls.into() })
    }

    /// Where it listens, with the real port.
    pub fn url(&self) -> String {
        format!("{}://{}", if self.tls.load().is_some() { "https" } else { "http" }, self.settings.listen)
    }

    /// Reads the certificate and its key again, for the connections from now on.
    ///
    /// # Errors
    /// If a file is missing, wrong or expired. The former certificate stays in use.
    pub fn reload(&self) -> Result<(), ServerError> {
        load_tls(&self.settings).map(|tls| self.tls.store(tls))
    }

    /// Serves until the future is dropped.
    ///
    /// # Cancel safety
    /// Dropping the future closes all connections. A write that has begun may happen all the same.
    pub async fn serve(&self, node: &Node) -> Infallible {
        let routes = router(node, self.settings.access()).fallback(async || {
            Problem::new(
                StatusCode::NOT_FOUND,
                "not-found",
                "there is no such route; /api/v1/openapi.json lists them",
            )
        });
        let mut connections = JoinSet::new();
        loop {
            // Both arms are cancel-safe.
            tokio::select! {
                Some(_) = connections.join_next() => {}
                accepted = self.socket.accept(), if connections.len() < CONNECTIONS_MAX => match accepted {
                    Ok((stream, peer)) => {
                        let client = Client { peer, routes: routes.clone(), is_kept_alive: connections.len() < KEPT_ALIVE_MAX };
                        connections.spawn(connection(stream, self.tls.load_full(), client));
                    }
                    Err(error) => {
                        tracing::debug!(%error, "cannot accept an HTTP connection");
                        tokio::time::sleep(ACCEPT_PAUSE).await;
                    }
                },
            }
        }
    }
}

impl std::fmt::Debug for Server {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Server").field("settings", &self.settings).finish_non_exhaustive()
    }
}

fn load_tls(settings: &Settings) -> Result<Option<Arc<ServerConfig>>, ServerError> {
    match (&settings.certificate_file, &settings.key_file) {
        (Some(certificate), Some(key)) => {
            server_config(certificate, key, WebPkiClientVerifier::no_client_auth()).map(Some)
        }
        (None, None) => Ok(None),
        _ => Err("TLS needs both a certificate file and a key file".to_owned()),
    }
    .map_err(ServerError)
}

struct Client {
    peer: SocketAddr,
    routes: Router,
    is_kept_alive: bool,
}

async fn connection(stream: TcpStream, tls: Option<Arc<ServerConfig>>, client: Client) {
    // A connection works without this option.
    let _ = stream.set_nodelay(true);
    let stream = match system::limit_stall(&stream, STALL_TIMEOUT) {
        Ok(()) => Box::new(stream),
        Err(_) => with_write_timeout(stream),
    };
    let Some(tls) = tls else { return requests(stream, client).await };
    match tokio::time::timeout(HEAD_TIMEOUT, TlsAcceptor::from(tls).accept(stream)).await {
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

async fn requests(stream: Box<dyn Stream>, Client { peer, routes, is_kept_alive }: Client) {
    let routes = TowerToHyperService::new(routes);
    let service = service_fn(move |mut request: hyper::Request<_>| {
        request.extensions_mut().insert(ConnectInfo(peer));
        routes.call(request)
    });
    let mut builder = http1::Builder::new();
    builder
        .keep_alive(is_kept_alive)
        .timer(TokioTimer::new())
        .header_read_timeout(HEAD_TIMEOUT)
        .max_buf_size(HEAD_BYTES_MAX);
    if let Err(error) = builder.serve_connection(TokioIo::new(stream), service).await {
        tracing::debug!(%peer, %error, "an HTTP connection has failed");
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncWriteExt as _;

    #[tokio::test(start_paused = true)]
    async fn a_stalled_client_is_dropped_without_the_help_of_the_kernel() {
        let (stream, _client) = tokio::io::duplex(1);
        let error = super::with_write_timeout(stream).write_all(b"unread").await.unwrap_err();
        assert_eq!(error.kind(), std::io::ErrorKind::TimedOut);
    }
}
