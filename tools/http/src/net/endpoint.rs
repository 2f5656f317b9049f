//! Connections to `POST /api/v1/admin` at one URL. Redirects are not followed, so a token reaches no other host.

use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Bytes;
use axum::http::{HeaderValue, Request, StatusCode, Uri, header};
use futures::FutureExt as _;
use futures::future::{BoxFuture, Fuse, FusedFuture as _, pending};
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use serde_json::Value;
use tabularaft::admin::AdminError;
use tabularaft::internal::dial;
use tokio::time::{Instant, timeout, timeout_at};
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::ServerName;
use tokio_rustls::rustls::{self, ClientConfig, RootCertStore};

use super::connections::{KEEP_ALIVE, Stream};
use super::tls::provider;

const REPLY_BYTES_MAX: usize = 256 << 20;
/// Persistent: lets a load balancer tell a waiting subscription from a request that a hung node leaves unanswered.
const POLL_HEADER: &str = "tabularaft-poll";
/// How long an answer that has begun in time may pause.
const PAUSE_MAX: Duration = Duration::from_secs(10);

pub(super) const NO_ANSWER: &str = "no answer in time";

pub(super) type Failure = Box<dyn std::error::Error + Send + Sync>;

pub(super) struct Endpoint {
    pub(super) url: Uri,
    tls: Option<TlsConnector>,
    authorization: Mutex<Option<HeaderValue>>,
}

/// It has no task: its socket is served only while a caller uses it.
pub(super) struct OpenConnection {
    sender: SendRequest<Full<Bytes>>,
    driver: Fuse<BoxFuture<'static, ()>>,
    /// For how long the other side has promised to keep the connection while it is idle.
    pub(super) kept_for: Option<Duration>,
}

impl Endpoint {
    /// It trusts the authorities of the system, or those in the file `SSL_CERT_FILE`.
    pub(super) fn new(url: Uri, token: Option<&str>) -> Result<Self, AdminError> {
        let mut endpoint = Self { url, tls: None, authorization: Mutex::default() };
        if endpoint.url.scheme_str() == Some("https") {
            let mut roots = RootCertStore::empty();
            roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
            let config =
                ClientConfig::builder_with_provider(provider()).with_safe_default_protocol_versions();
            let config =
                config.expect("ring has both versions").with_root_certificates(roots).with_no_client_auth();
            endpoint.tls = Some(Arc::new(config).into());
        }
        token.map(|token| endpoint.set_token(token)).transpose()?;
        Ok(endpoint)
    }

    pub(super) fn set_token(&self, token: &str) -> Result<(), AdminError> {
        let authorization = HeaderValue::try_from(format!("Bearer {token}"));
        let authorization = authorization.map_err(|_| AdminError::invalid("a token is one line of ASCII"))?;
        if self.tls.is_none() && !self.is_loopback() {
            let why = format!("the token would travel unencrypted to {}; use https", self.url);
            return Err(AdminError::invalid(why));
        }
        *self.authorization.lock() = Some(authorization);
        Ok(())
    }

    pub(super) fn is_loopback(&self) -> bool {
        self.host() == "localhost" || self.host().parse().is_ok_and(|host: IpAddr| host.is_loopback())
    }

    fn host(&self) -> &str {
        self.url.host().unwrap_or_default().trim_matches(['[', ']'])
    }

    pub(super) async fn connect(&self) -> Result<OpenConnection, Failure> {
        let (sender, driver) = handshake(TokioIo::new(self.open_stream().await?)).await?;
        Ok(OpenConnection { sender, driver: driver.map(drop).boxed().fuse(), kept_for: None })
    }

    async fn open_stream(&self) -> Result<Box<dyn Stream>, Failure> {
        let port = self.url.port_u16().unwrap_or(if self.tls.is_some() { 443 } else { 80 });
        let stream = dial::connect(&format!("{}:{port}", self.url.host().unwrap_or_default())).await?;
        // A connection works without this option.
        let _ = stream.set_nodelay(true);
        let Some(tls) = &self.tls else { return Ok(Box::new(stream)) };
        let secured = tls.connect(ServerName::try_from(self.host().to_owned())?, stream).await;
        Ok(Box::new(secured.map_err(explain_tls)?))
    }

    /// After an error the request may have arrived. Only a poll has `begins_by`, the deadline for the beginning of its answer.
    pub(super) async fn exchange(
        &self,
        connection: &mut OpenConnection,
        body: Bytes,
        begins_by: Option<Instant>,
    ) -> Result<(StatusCode, Bytes), Failure> {
        let mut post = Request::post(format!("{}/api/v1/admin", self.url.path().trim_end_matches('/')))
            .header(header::HOST, self.url.authority().map_or("", |host| host.as_str()))
            .header(header::CONTENT_TYPE, "application/octet-stream")
            .body(Full::new(body))?;
        if begins_by.is_some() {
            post.headers_mut().insert(POLL_HEADER, HeaderValue::from_static("1"));
        }
        let authorization = self.authorization.lock().clone();
        post.headers_mut().extend(authorization.map(|value| (header::AUTHORIZATION, value)));

        let OpenConnection { sender, driver, kept_for } = connection;
        let receiving = async {
            let sending = sender.send_request(post);
            let response = match begins_by {
                Some(deadline) => timeout_at(deadline, sending).await.map_err(|_| NO_ANSWER)?,
                None => sending.await,
            };
            let (head, body) = response.map_err(explain_http)?.into_parts();
            *kept_for = head.headers.get(KEEP_ALIVE).and_then(idle_timeout_in);

            let pause_max = if begins_by.is_some() { PAUSE_MAX } else { Duration::MAX };
            let mut body = Limited::new(body, REPLY_BYTES_MAX);
            let mut bytes = Vec::new();
            while let Some(frame) = timeout(pause_max, body.frame()).await.map_err(|_| NO_ANSWER)? {
                bytes.extend_from_slice(&frame?.into_data().unwrap_or_default());
            }
            Ok((head.status, bytes.into()))
        };
        // When the connection ends, the first arm gets what has arrived, or the error.
        tokio::select! {
            received = receiving => received,
            never = async { driver.await; pending().await } => never,
        }
    }

    /// The message in a node's refusal. `Err` for the answer of something else, such as a proxy.
    pub(super) fn message_in(&self, status: StatusCode, body: &[u8]) -> Result<String, String> {
        let document: Value = serde_json::from_slice(body).unwrap_or_default();
        let message = document.pointer("/error/message").and_then(Value::as_str).map(str::to_owned);

        // Only a hint, since a program may have mounted the node's routes under this very path.
        let is_api_path = status == StatusCode::NOT_FOUND && self.url.path().contains("/api/v1");
        let hint = if is_api_path {
            "; drop the path /api/v1 from the URL, since the client adds that path"
        } else {
            ""
        };
        message
            .map(|message| message + hint)
            .ok_or_else(|| format!("{} answers with status {status}, and not as a node does{hint}", self.url))
    }
}

/// Reads `Keep-Alive: timeout=75, max=100`.
fn idle_timeout_in(header: &HeaderValue) -> Option<Duration> {
    let seconds = header.to_str().ok()?.split(',').find_map(|part| part.trim().strip_prefix("timeout="))?;
    seconds.parse().ok().map(Duration::from_secs)
}

fn explain_tls(error: io::Error) -> Failure {
    let way_out = match error.get_ref().and_then(|cause| cause.downcast_ref()) {
        Some(rustls::Error::InvalidCertificate(_)) => {
            "SSL_CERT_FILE names a file with the authorities to trust"
        }
        Some(rustls::Error::InvalidMessage(_)) => {
            "the port does not speak TLS; use the node's HTTP port, with http:// if the node has no certificate"
        }
        _ => return error.into(),
    };
    format!("{error}; {way_out}").into()
}

fn explain_http(error: hyper::Error) -> Failure {
    if !error.is_parse() {
        return error.into();
    }
    "the answer is not HTTP; use the node's HTTP port, such as 7180, in place of its own port, with https:// if the node \
     has a certificate"
        .into()
}

impl OpenConnection {
    /// Whether it takes a request now. It first reads what has arrived while it was idle, such as the other side's close.
    pub(super) fn is_usable(&mut self) -> bool {
        (&mut self.driver).now_or_never();
        !self.driver.is_terminated() && self.sender.is_ready()
    }
}
