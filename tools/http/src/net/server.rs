//! A server with a port of its own.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use arc_swap::ArcSwapOption;
use axum::Router;
use tabularaft::Node;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio_rustls::rustls::ServerConfig;
use tokio_rustls::rustls::server::WebPkiClientVerifier;

use super::connections::Connections;
use super::settings::Settings;
use super::tls::{RENEWAL_INTERVAL, config_and_end};
use crate::figures::Figures;
use crate::problem::Problem;
use crate::routes::routes;
use crate::shared::{REQUESTS_MAX, Shared};
use crate::system;

/// A configuration, and the end of its certificate.
type Tls = Option<(Arc<ServerConfig>, SystemTime)>;

const FINISH_TIMEOUT: Duration = Duration::from_secs(2);

/// Serves the [routes](crate::router) of a node.
pub struct Server {
    socket: ListeningSocket,
    settings: Settings,
    tls: ArcSwapOption<ServerConfig>,
    figures: Arc<Figures>,
    /// Each connection holds a receiver.
    closing: watch::Sender<bool>,
}

/// A socket that releases its address when the socket is dropped.
struct ListeningSocket(TcpListener);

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
        if !(1_000..=86_400_000).contains(&settings.idle_timeout_ms) {
            return Err(ServerError("the idle timeout must be from 1 s to a day".to_owned()));
        }
        let failed = |error| {
            ServerError(format!("cannot listen for HTTP on {address}: {error}; choose another address"))
        };
        let socket = system::listen(address).map_err(failed)?;
        settings.listen = socket.local_addr().map_err(failed)?;
        let server = Self {
            socket: ListeningSocket(socket),
            settings,
            tls: None.into(),
            figures: Arc::default(),
            closing: watch::Sender::new(false),
        };
        server.install(tls);
        Ok(server)
    }

    /// Where it listens, with the real port.
    pub fn url(&self) -> String {
        format!("{}://{}", if self.tls.load().is_some() { "https" } else { "http" }, self.settings.listen)
    }

    /// Reads the certificate and its key again, for the connections from now on. [`Server::serve`] does so every 15 s.
    ///
    /// # Errors
    /// If a file is missing, wrong or expired. The former certificate stays in use.
    pub fn reload(&self) -> Result<(), ServerError> {
        load_tls(&self.settings).map(|tls| self.install(tls))
    }

    /// Serves until the future is dropped, also after the node has stopped. The server keeps its port until the server is dropped.
    ///
    /// # Cancel safety
    /// Dropping the future closes all connections. A write that has begun may happen all the same.
    pub async fn serve(&self, node: &Node) -> Infallible {
        let unknown =
            async || Problem::not_found("route", "there is no such route; /api/v1/openapi.json lists them");
        let routes = routes(
            Shared::new(node, Arc::clone(&self.figures), REQUESTS_MAX),
            self.settings.access(),
            Router::new().fallback(unknown),
        );
        // Neither arm ends.
        tokio::select! {
            never = self.accept(routes) => never,
            never = self.renew() => never,
        }
    }

    /// Waits up to 2 s until the answers that are under way are sent, and ends their connections. Call it after the node has
    /// stopped, while [`Server::serve`] still runs. The server then accepts no more connections.
    ///
    /// # Cancel safety
    /// The connections end all the same.
    pub async fn finish(&self) {
        self.closing.send_replace(true);
        let _ = tokio::time::timeout(FINISH_TIMEOUT, self.closing.closed()).await;
    }

    async fn accept(&self, routes: Router) -> Infallible {
        let connections = Connections::new(routes, Duration::from_millis(self.settings.idle_timeout_ms));
        let report = |count| *self.figures.connections.lock() = Some(count as u64);
        connections.accept_all(&self.socket.0, &self.tls, &self.closing, report).await
    }

    async fn renew(&self) -> Infallible {
        let mut logged = None;
        while self.tls.load().is_some() {
            tokio::time::sleep(RENEWAL_INTERVAL).await;
            let settings = self.settings.clone();
            let Ok(loaded) = tokio::task::spawn_blocking(move || load_tls(&settings)).await else { continue };
            let error = loaded.map(|tls| self.install(tls)).err().map(|error| error.0);
            if error.is_some() && error != logged {
                tracing::warn!(
                    error,
                    "the certificate cannot be read again, so its last version stays in use"
                );
            }
            logged = error;
        }
        std::future::pending().await
    }

    fn install(&self, tls: Tls) {
        let (config, end) = tls.unzip();
        self.tls.store(config);
        let since_1970 = end.and_then(|end| end.duration_since(SystemTime::UNIX_EPOCH).ok());
        *self.figures.certificate_end_unix_s.lock() = since_1970.map(|time| time.as_secs());
    }
}

impl Drop for ListeningSocket {
    /// Closing alone may not release the address: a child process that another thread is just starting has a copy of
    /// every descriptor until it calls `exec`.
    fn drop(&mut self) {
        let _ = system::stop_listening(&self.0);
    }
}

impl std::fmt::Debug for Server {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Server").field("settings", &self.settings).finish_non_exhaustive()
    }
}

/// Serves routes without TLS, within the limits that a [`Server`] has by default.
///
/// # Cancel safety
/// Dropping the future closes all connections.
pub async fn serve_routes(socket: TcpListener, routes: Router) -> Infallible {
    let connections = Connections::new(routes, Duration::from_millis(Settings::default().idle_timeout_ms));
    connections.accept_all(&socket, &None.into(), &watch::Sender::new(false), drop).await
}

fn load_tls(settings: &Settings) -> Result<Tls, ServerError> {
    match (&settings.certificate_file, &settings.key_file) {
        (Some(certificate), Some(key)) => {
            config_and_end(certificate, key, WebPkiClientVerifier::no_client_auth()).map(Some)
        }
        (None, None) => Ok(None),
        _ => Err("TLS needs both a certificate file and a key file".to_owned()),
    }
    .map_err(ServerError)
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[tokio::test]
    async fn an_address_is_released_although_a_child_process_has_a_copy_of_the_descriptor() {
        // No other test gets the port while this socket is bound.
        let reservation = tokio::net::TcpSocket::new_v4().unwrap();
        reservation.set_reuseaddr(true).unwrap();
        reservation.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let settings = Settings { listen: reservation.local_addr().unwrap(), ..Settings::default() };

        let server = Server::bind(settings.clone()).await.unwrap();
        let _inherited = socket2::SockRef::from(&server.socket.0).try_clone().unwrap();
        Server::bind(settings.clone()).await.unwrap_err();

        drop(server);
        Server::bind(settings).await.unwrap();
    }
}
