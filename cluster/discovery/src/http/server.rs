//! A request with a deadline and a bounded answer. It follows no redirect and uses no proxy, so a token reaches no other host.

use std::error::Error;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use http_body_util::{BodyExt as _, LengthLimitError, Limited};
use parking_lot::Mutex;
use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use reqwest::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE};
use reqwest::redirect::Policy;
use serde::Deserialize as _;
use serde_json::Value;

use super::tls::{self, TlsFiles};
use crate::address::excerpt;
use crate::config::ServerUrl;
use crate::discovery::DiscoveryError;

const MAX_BODY_BYTES: usize = 4 << 20;
const JSON: &str = "application/json";

type Failure = Box<dyn Error + Send + Sync>;

pub(crate) struct Server {
    /// What kind of server it is, for messages.
    pub(crate) kind: &'static str,
    pub(crate) url: ServerUrl,
    /// `tls.is_some() == url.tls`
    pub(crate) tls: Option<TlsFiles>,
    pub(crate) timeout_ms: u64,
    /// Is tried first, so that only one request waits for a silent address of the host.
    pub(crate) last_answered: Mutex<Option<IpAddr>>,
}

pub(crate) struct Response {
    pub(crate) status: u16,
    /// The first JSON value of the body, or else the start of its text.
    pub(crate) body: Value,
}

impl Server {
    /// A request with a body is a POST.
    pub(crate) async fn send(
        &self,
        path: &str,
        authorization: Option<&str>,
        body: Option<&Value>,
    ) -> Result<Response, DiscoveryError> {
        let deadline = Duration::from_millis(self.timeout_ms);
        let problem = match tokio::time::timeout(deadline, self.exchange(path, authorization, body)).await {
            Ok(Ok(response)) => return Ok(response),
            Ok(Err(error)) if error.is::<LengthLimitError>() => {
                format!("the answer has more than {MAX_BODY_BYTES} bytes")
            }
            Ok(Err(error)) if !error.downcast_ref().is_some_and(reqwest::Error::is_timeout) => {
                let causes = std::iter::successors(Some(&*error as &dyn Error), |error| (*error).source());
                tls::explained(causes.last().unwrap_or(&*error), self.tls.as_ref())
            }
            _ => format!("no answer in {} ms", self.timeout_ms),
        };
        Err(self.error(&problem))
    }

    async fn exchange(
        &self,
        path: &str,
        authorization: Option<&str>,
        body: Option<&Value>,
    ) -> Result<Response, Failure> {
        // The files of TLS rotate, so each request has a client of its own. The host's addresses share the time to connect.
        let resolver = RememberingResolver { first: *self.last_answered.lock() };
        let client = reqwest::Client::builder()
            .tls_backend_preconfigured(tls::config(self.tls.as_ref()).await?)
            .dns_resolver(Arc::new(resolver))
            .connect_timeout(Duration::from_millis(self.timeout_ms))
            .redirect(Policy::none())
            .no_proxy()
            .build()?;

        let url = format!("{}{path}", self.url);
        let mut request = match body {
            Some(body) => client.post(url).header(CONTENT_TYPE, JSON).body(body.to_string()),
            None => client.get(url),
        };
        if let Some(authorization) = authorization {
            request = request.header(AUTHORIZATION, authorization);
        }

        let response = request.header(ACCEPT, JSON).send().await?;
        *self.last_answered.lock() = response.remote_addr().map(|address| address.ip());
        let status = response.status().as_u16();
        let bytes = Limited::new(reqwest::Body::from(response), MAX_BODY_BYTES).collect().await?.to_bytes();
        let body = Value::deserialize(&mut serde_json::Deserializer::from_slice(&bytes))
            .unwrap_or_else(|_| excerpt(&String::from_utf8_lossy(&bytes)).into());
        Ok(Response { status, body })
    }

    pub(crate) fn error(&self, problem: &str) -> DiscoveryError {
        DiscoveryError(format!("{} at {}: {problem}", self.kind, self.url))
    }
}

impl Response {
    /// The status and the server's message.
    pub(crate) fn problem(&self) -> String {
        let message =
            ["/message", "/error/message", ""].iter().find_map(|path| self.body.pointer(path)?.as_str());
        format!("status {} ({})", self.status, excerpt(message.unwrap_or("unexpected answer")))
    }
}

/// Knows the last addresses of a name while the name servers are silent.
struct RememberingResolver {
    first: Option<IpAddr>,
}

impl Resolve for RememberingResolver {
    fn resolve(&self, name: Name) -> Resolving {
        let first = self.first;
        Box::pin(async move {
            let mut addresses = crate::dial::resolve(&format!("{}:0", name.as_str())).await?;
            addresses.sort_by_key(|address| Some(address.ip()) != first);
            Ok(Box::new(addresses.into_iter()) as Addrs)
        })
    }
}
