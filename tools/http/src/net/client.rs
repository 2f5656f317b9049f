//! Administrative requests over HTTP, with one connection each.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use axum::body::Bytes;
use axum::http::{StatusCode, Uri};
use futures::future::BoxFuture;
use tabularaft::admin::{AdminClient, AdminError, AdminErrorKind};
use tabularaft::internal::gateway::Link;
use tabularaft::internal::wire::{AdminReply, AdminRequest};
use tokio::time::{Instant, timeout_at};

use super::endpoint::{Endpoint, Failure};

const RETRY_PAUSE: Duration = Duration::from_millis(100);

struct OverHttp {
    endpoint: Endpoint,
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
    let endpoint = Endpoint::new(check_url(url).map_err(AdminError::invalid)?, token)?;
    if token.is_none() && !endpoint.is_loopback() {
        let own = format!("{}:7100", endpoint.url.host().unwrap_or_default());
        return Err(AdminError::invalid(format!(
            "{url} is a URL, which needs a token in --token-file or STORE_TOKEN; for the node's own port write HOST:PORT, such as {own}"
        )));
    }
    Ok(AdminClient::over(OverHttp { endpoint, timeout, has_answered: false.into() }, url, timeout))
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
    async fn attempt(&self, request: &AdminRequest, deadline: Instant) -> Result<Bytes, AdminError> {
        let url = &self.endpoint.url;
        let connected = timeout_at(deadline, self.endpoint.connect()).await.unwrap_or_else(|_| Err(late()));
        let mut connection = connected
            .map_err(|error| AdminError::unreachable(format!("cannot connect to {url}: {error}")))?;

        let exchange = self.endpoint.exchange(&mut connection, request.encode(), None);
        match timeout_at(deadline, exchange).await.unwrap_or_else(|_| Err(late())) {
            Ok((StatusCode::OK, body)) => Ok(body),
            Ok((status, body)) => Err(match self.endpoint.message_in(status, &body) {
                Ok(message) => AdminError::new(kind_of(status), message),
                Err(why) => lost(request, why),
            }),
            Err(error) => Err(lost(request, format!("{url}: {error}"))),
        }
    }
}

fn late() -> Failure {
    "no answer in time; a longer --timeout may help".into()
}

/// For a node's refusal.
fn kind_of(status: StatusCode) -> AdminErrorKind {
    match status {
        StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => AdminErrorKind::Forbidden,
        StatusCode::SERVICE_UNAVAILABLE | StatusCode::TOO_MANY_REQUESTS => AdminErrorKind::NotReady,
        _ => AdminErrorKind::Refused,
    }
}
