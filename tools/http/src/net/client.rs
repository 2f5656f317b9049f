//! Administrative requests over HTTP, with one connection each. Redirects are not followed, so a token reaches no other host.

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use axum::body::Bytes;
use axum::http::{HeaderValue, Request, StatusCode, Uri, header};
use futures::future::{BoxFuture, pending};
use http_body_util::{BodyExt as _, Full, Limited};
use hyper_util::rt::TokioIo;
use serde_json::Value;
use tabularaft::admin::gateway::Link;
use tabularaft::admin::protocol::{AdminReply, AdminRequest};
use tabularaft::admin::{AdminClient, AdminError, AdminErrorKind};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout_at};
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::ServerName;
use tokio_rustls::rustls::{ClientConfig, RootCertStore};

use super::connections::Stream;
use super::tls::provider;

const REPLY_BYTES_MAX: usize = 256 << 20;
const RETRY_PAUSE: Duration = Duration::from_millis(100);

type Failure = Box<dyn std::error::Error + Send + Sync>;

struct OverHttp {
    url: Uri,
    tls: Option<TlsConnector>,
    authorization: Option<HeaderValue>,
    timeout: Duration,
    has_answered: AtomicBool,
}

/// Reads `http://HOST[:PORT][/PATH]`, or the same with `https`.
pub fn check_url(text: &str) -> Result<Uri, String> {
    let url = text.parse::<Uri>().ok().filter(|url| {
        let is_plain =
            url.query().is_none() && url.authority().is_some_and(|host| !host.as_str().contains('@'));
        is_plain && matches!(url.scheme_str(), Some("http" | "https"))
    });
    url.ok_or_else(|| {
        "write a URL as http://HOST:PORT or https://HOST:PORT, without a user and a query".to_owned()
    })
}

/// A client for the node at this URL. It trusts the authorities of the system, or those in the file `SSL_CERT_FILE`.
pub fn client(url: &str, token: Option<&str>, timeout: Duration) -> Result<AdminClient, AdminError> {
    let authorization = token.map(|token| HeaderValue::try_from(format!("Bearer {token}"))).transpose();
    let authorization = authorization.map_err(|_| AdminError::invalid("a token is one line of ASCII"))?;
    let mut link = OverHttp {
        url: check_url(url).map_err(AdminError::invalid)?,
        tls: None,
        authorization,
        timeout,
        has_answered: false.into(),
    };
    let is_loopback =
        link.host() == "localhost" || link.host().parse().is_ok_and(|host: IpAddr| host.is_loopback());
    if token.is_none() && !is_loopback {
        let own = format!("{}:7100", link.url.host().unwrap_or_default());
        return Err(AdminError::invalid(format!(
            "{url} is a URL, which needs a token in --token-file or STORE_TOKEN; for the node's own port write HOST:PORT, such as {own}"
        )));
    }
    if link.url.scheme_str() == Some("https") {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
        let config = ClientConfig::builder_with_provider(provider()).with_safe_default_protocol_versions();
        let config =
            config.expect("ring has both versions").with_root_certificates(roots).with_no_client_auth();
        link.tls = Some(Arc::new(config).into());
    } else if !is_loopback {
        return Err(AdminError::invalid(format!("the token would travel unencrypted to {url}; use https")));
    }
    Ok(AdminClient::over(link, url, timeout))
}

impl Link for OverHttp {
    /// As on the node's own port, a read is repeated once the node has answered: an operation may restart it.
    fn ask<'a>(&'a self, request: &'a AdminRequest) -> BoxFuture<'a, Result<AdminReply, AdminError>> {
        Box::pin(async move {
            let deadline = Instant::now() + self.timeout;
            loop {
                let error = match self.attempt(request, deadline).await {
                    Ok(body) => {
                        self.has_answered.store(true, Ordering::Relaxed);
                        return AdminReply::decode(&body);
                    }
                    Err(error) => error,
                };
                let may_pass = matches!(error.kind, AdminErrorKind::NotReady | AdminErrorKind::Unreachable);
                let has_time = Instant::now() + RETRY_PAUSE < deadline;
                if !(may_pass && has_time && request.is_read() && self.has_answered.load(Ordering::Relaxed)) {
                    return Err(error);
                }
                tokio::time::sleep(RETRY_PAUSE).await;
            }
        })
    }
}

fn lost(request: &AdminRequest, why: String) -> AdminError {
    match request.is_read() {
        true => AdminError::unreachable(why),
        false => AdminError::unknown(format!("{why}; the request may have been carried out")),
    }
}

impl OverHttp {
    fn host(&self) -> &str {
        self.url.host().unwrap_or_default().trim_matches(['[', ']'])
    }

    async fn attempt(&self, request: &AdminRequest, deadline: Instant) -> Result<Bytes, AdminError> {
        let (url, late) = (&self.url, || Failure::from("no answer in time; a longer --timeout may help"));
        let stream = timeout_at(deadline, self.connect()).await.unwrap_or_else(|_| Err(late()));
        let stream =
            stream.map_err(|error| AdminError::unreachable(format!("cannot connect to {url}: {error}")))?;
        match timeout_at(deadline, self.exchange(stream, request)).await.unwrap_or_else(|_| Err(late())) {
            Ok((StatusCode::OK, body)) => Ok(body),
            Ok((status, body)) => Err(self.refusal(status, &body).unwrap_or_else(|why| lost(request, why))),
            Err(error) => Err(lost(request, format!("{url}: {error}"))),
        }
    }

    async fn connect(&self) -> Result<Box<dyn Stream>, Failure> {
        let port = self.url.port_u16().unwrap_or(if self.tls.is_some() { 443 } else { 80 });
        let stream = TcpStream::connect((self.host(), port)).await?;
        // A connection works without this option.
        let _ = stream.set_nodelay(true);
        let Some(tls) = &self.tls else { return Ok(Box::new(stream)) };
        let secured = tls.connect(ServerName::try_from(self.host().to_owned())?, stream).await;
        Ok(Box::new(
            secured.map_err(|error| {
                format!("{error}; SSL_CERT_FILE names a file with the authorities to trust")
            })?,
        ))
    }

    async fn exchange(
        &self,
        stream: Box<dyn Stream>,
        request: &AdminRequest,
    ) -> Result<(StatusCode, Bytes), Failure> {
        let mut post = Request::post(format!("{}/api/v1/admin", self.url.path().trim_end_matches('/')))
            .header(header::HOST, self.url.authority().map_or("", |host| host.as_str()))
            .header(header::CONTENT_TYPE, "application/octet-stream")
            .body(Full::new(request.encode()))?;
        post.headers_mut().extend(self.authorization.clone().map(|value| (header::AUTHORIZATION, value)));
        let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await?;
        let receiving = async {
            let (head, body) = sender.send_request(post).await?.into_parts();
            Ok((head.status, Limited::new(body, REPLY_BYTES_MAX).collect().await?.to_bytes()))
        };
        // When the connection ends, the first arm gets what has arrived, or the error.
        tokio::select! {
            received = receiving => received,
            never = async { drop(connection.await); pending().await } => never,
        }
    }

    /// The node's refusal. `Err` for the answer of something else, such as a proxy.
    fn refusal(&self, status: StatusCode, body: &[u8]) -> Result<AdminError, String> {
        let document: Value = serde_json::from_slice(body).unwrap_or_default();
        let message = document.pointer("/error/message").and_then(Value::as_str);
        let message = message
            .ok_or_else(|| format!("{} answers with status {status}, and not as a node does", self.url))?;
        let kind = match status {
            StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => AdminErrorKind::Forbidden,
            StatusCode::SERVICE_UNAVAILABLE | StatusCode::TOO_MANY_REQUESTS => AdminErrorKind::NotReady,
            _ => AdminErrorKind::Refused,
        };
        Ok(AdminError::new(kind, message))
    }
}
