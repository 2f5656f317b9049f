//! The requests of a typed client over HTTP. The URL may lead to a load balancer, so each request may reach another node.

use std::time::Duration;

use axum::body::Bytes;
use axum::http::StatusCode;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use serde_json::Value;
use tabularaft::RemoteError;
use tabularaft::admin::{AdminError, AdminErrorKind};
use tabularaft::internal::Tunnel;
use tabularaft::remote::Client;
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout_at};

use super::client::check_url;
use super::endpoint::{Endpoint, Failure, NO_ANSWER, OpenConnection};
use crate::access::WRONG_TOKENS;

/// How long connecting may take, so that a write has time for another attempt.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(4);
/// Reads and writes wait for one of these. Each poll of a subscription has a further connection.
const CONNECTIONS_MAX: usize = 64;
/// A read on a connection that the other side has just closed is sent again.
const IDLE_BEFORE_READ_MAX: Duration = Duration::from_secs(30);
/// The outcome of a write would be unknown then. A node closes no connection for being idle this briefly.
const IDLE_BEFORE_WRITE_MIN: Duration = Duration::from_millis(200);
/// If the other side tells its idle timeout, a write trusts half of that time, up to this limit.
const IDLE_BEFORE_WRITE_MAX: Duration = Duration::from_secs(10);

struct HttpTunnel {
    endpoint: Endpoint,
    /// One permit for each read or write under way.
    calls: Semaphore,
    /// With the time of their last answer, the newest last.
    idle: Mutex<Vec<(OpenConnection, Instant)>>,
}

/// Connects a typed [`Client`] to the HTTP port of a node, or to a load balancer in front of several nodes.
///
/// The token's role, tables, expiry and revocation apply to each request, and [`Client::set_token`] renews the token. The client
/// reads its own writes whichever node answers, and never repeats a write that may have arrived. The load balancer must not repeat
/// a `POST` either. Sharded tables need the cluster's secret.
///
/// Outside of loopback the URL must be `https`, and needs a token. The client trusts the authorities of the system, or those in the
/// file `SSL_CERT_FILE`.
///
/// ```
/// # #[derive(tabularaft::Record, serde::Serialize, serde::Deserialize)]
/// # #[record(table = "user")]
/// # struct User { #[key] id: u64, name: String }
/// async fn add_ann(token: &str) -> Result<(), Box<dyn std::error::Error>> {
///     let client = tabularaft_http::connect("https://store.example.com", Some(token)).await?;
///     client.table::<User>().await?.insert(&User { id: 1, name: "ann".into() }).await?;
///     Ok(())
/// }
/// ```
///
/// # Errors
/// [`RemoteError::Forbidden`] for a token that is not valid, [`RemoteError::OlderRelease`] for nodes that speak an older
/// protocol, and [`RemoteError::Unavailable`] if no node answers for 10 s.
///
/// # Cancel safety
/// Safe: dropping the future changes nothing.
pub async fn connect(url: &str, token: Option<&str>) -> Result<Client, RemoteError> {
    Client::over(HttpTunnel::open(url, token)?, url, None).await
}

/// Connects as [`connect`] does, but only to the cluster with this name or id; see [`Client::connect_to_cluster`].
///
/// # Errors
/// As [`connect`], and [`RemoteError::Refused`] if the URL leads to another cluster. Only a token that may read the cluster's
/// status can check a name; every token can check an id.
///
/// # Cancel safety
/// Safe: dropping the future changes nothing.
pub async fn connect_to_cluster(
    cluster: &str,
    url: &str,
    token: Option<&str>,
) -> Result<Client, RemoteError> {
    Client::over(HttpTunnel::open(url, token)?, url, Some(cluster)).await
}

impl HttpTunnel {
    fn open(url: &str, token: Option<&str>) -> Result<Box<Self>, RemoteError> {
        let token = token.map(trim_token).transpose().map_err(|error| RemoteError::Invalid(error.message))?;
        let endpoint = Endpoint::new(check_url(url).map_err(RemoteError::Invalid)?, token);
        let endpoint = endpoint.map_err(|error| RemoteError::Invalid(error.message))?;
        if token.is_none() && !endpoint.is_loopback() {
            let why = format!("{url} needs a token; `store-admin token create NAME --role write` makes one");
            return Err(RemoteError::Invalid(why));
        }
        Ok(Box::new(Self { endpoint, calls: Semaphore::new(CONNECTIONS_MAX), idle: Mutex::default() }))
    }

    /// Nothing was sent if this fails.
    async fn connection(&self, changes: bool, deadline: Instant) -> Result<OpenConnection, AdminError> {
        loop {
            let Some((mut connection, since)) = self.idle.lock().pop() else { break };
            let idle_max = if changes { idle_before_write(&connection) } else { IDLE_BEFORE_READ_MAX };
            if since.elapsed() <= idle_max && connection.is_usable() {
                return Ok(connection);
            }
        }

        let until = deadline.min(Instant::now() + CONNECT_TIMEOUT);
        let connected = timeout_at(until, self.endpoint.connect()).await;
        connected.unwrap_or_else(|_| Err(NO_ANSWER.into())).map_err(|error| {
            AdminError::unreachable(format!("cannot connect to {}: {error}", self.endpoint.url))
        })
    }

    fn finish(
        &self,
        connection: OpenConnection,
        answer: Result<(StatusCode, Bytes), Failure>,
    ) -> Result<Bytes, AdminError> {
        match answer {
            Ok((StatusCode::OK, body)) => {
                self.keep(connection);
                Ok(body)
            }
            Ok((status, body)) => Err(self.refusal(status, &body)),
            Err(error) => Err(AdminError::unknown(format!("{}: {error}", self.endpoint.url))),
        }
    }

    fn keep(&self, connection: OpenConnection) {
        let mut idle = self.idle.lock();
        if idle.len() < CONNECTIONS_MAX {
            idle.push((connection, Instant::now()));
        }
    }

    /// For any status but 200.
    fn refusal(&self, status: StatusCode, body: &[u8]) -> AdminError {
        let told = self.endpoint.message_in(status, body);
        let is_of_node = told.is_ok();
        let (Ok(message) | Err(message)) = told;
        let document: Value = serde_json::from_slice(body).unwrap_or_default();
        let field = |name| document.get("error").and_then(|error| error.get(name)).and_then(Value::as_str);
        let kind = match status {
            StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => AdminErrorKind::Forbidden,
            StatusCode::TOO_MANY_REQUESTS if field("limit") == Some(WRONG_TOKENS) => {
                AdminErrorKind::Forbidden
            }
            StatusCode::TOO_MANY_REQUESTS | StatusCode::REQUEST_TIMEOUT => AdminErrorKind::NotReady,
            // Some proxies answer 503 also when the node's connection breaks after the request, and their error may be
            // JSON with a message too. Only these kinds say that a node has not run the request.
            StatusCode::SERVICE_UNAVAILABLE if matches!(field("kind"), Some("not-ready" | "unreachable")) => {
                AdminErrorKind::NotReady
            }
            StatusCode::PAYLOAD_TOO_LARGE if is_of_node => AdminErrorKind::Invalid,
            StatusCode::PAYLOAD_TOO_LARGE => {
                return AdminError::invalid(format!(
                    "{message}; split the request, or raise a proxy's limit"
                ));
            }
            _ if status.is_client_error() || status.is_redirection() => AdminErrorKind::Refused,
            _ => AdminErrorKind::Unknown,
        };
        AdminError::new(kind, message)
    }
}

fn idle_before_write(connection: &OpenConnection) -> Duration {
    (connection.kept_for.unwrap_or_default() / 2).clamp(IDLE_BEFORE_WRITE_MIN, IDLE_BEFORE_WRITE_MAX)
}

fn trim_token(token: &str) -> Result<&str, AdminError> {
    match token.trim() {
        "" => Err(AdminError::invalid(
            "the token is empty; pass the text that `store-admin token create` has printed",
        )),
        token => Ok(token),
    }
}

impl Tunnel for HttpTunnel {
    fn post(
        &self,
        body: Bytes,
        changes: bool,
        timeout: Duration,
    ) -> BoxFuture<'_, Result<Bytes, AdminError>> {
        Box::pin(async move {
            let deadline = Instant::now() + timeout;
            // A write that leaves at its last moment would only get an unknown outcome.
            let _permit =
                tokio::time::timeout(timeout / 4 * 3, self.calls.acquire()).await.map_err(|_| {
                    AdminError::unreachable(format!(
                        "all {CONNECTIONS_MAX} connections to {} are waiting for answers",
                        self.endpoint.url
                    ))
                })?;

            let mut connection = self.connection(changes, deadline).await?;
            let answer = timeout_at(deadline, self.endpoint.exchange(&mut connection, body, None)).await;
            self.finish(connection, answer.unwrap_or_else(|_| Err(NO_ANSWER.into())))
        })
    }

    fn poll(&self, body: Bytes, timeout: Duration) -> BoxFuture<'_, Result<Bytes, AdminError>> {
        Box::pin(async move {
            let deadline = Instant::now() + timeout;
            let mut connection = self.connection(false, deadline).await?;
            let answer = self.endpoint.exchange(&mut connection, body, Some(deadline)).await;
            self.finish(connection, answer)
        })
    }

    fn disconnect(&self) {
        self.idle.lock().clear();
    }

    fn set_token(&self, token: &str) -> Result<(), AdminError> {
        self.endpoint.set_token(trim_token(token)?)
    }
}
