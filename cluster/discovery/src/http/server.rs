//! A request with a deadline and a bounded answer. Redirects are not followed, so a token reaches no other host.

use std::time::Duration;

use http_body_util::{BodyExt as _, LengthLimitError, Limited};
use hyper::Request;
use hyper::http::request::Builder;
use hyper_util::rt::TokioIo;
use serde::Deserialize as _;
use serde_json::Value;
use tokio::io::{AsyncRead, AsyncWrite};

use super::tls::TlsFiles;
use crate::address::excerpt;
use crate::config::ServerUrl;
use crate::discovery::DiscoveryError;

const MAX_BODY_BYTES: usize = 4 << 20;

type Failure = Box<dyn std::error::Error + Send + Sync>;

pub(crate) struct Server {
    /// What kind of server it is, for messages.
    pub(crate) kind: &'static str,
    pub(crate) url: ServerUrl,
    /// `tls.is_some() == url.tls`
    pub(crate) tls: Option<TlsFiles>,
    pub(crate) timeout_ms: u64,
}

pub(crate) struct Response {
    pub(crate) status: u16,
    /// The first JSON value of the body, or else the start of its text.
    pub(crate) body: Value,
}

impl Server {
    pub(crate) async fn send(&self, request: Builder, body: String) -> Result<Response, DiscoveryError> {
        let address = &self.url.address;
        let send = async {
            let request = request.header("host", address).header("accept", "application/json").body(body)?;
            match &self.tls {
                Some(tls) => exchange(tls.connect(address).await?, request).await,
                None => exchange(crate::dial::connect(address).await?, request).await,
            }
        };
        match tokio::time::timeout(Duration::from_millis(self.timeout_ms), send).await {
            Ok(Ok(response)) => Ok(response),
            Ok(Err(error)) if error.is::<LengthLimitError>() => {
                Err(self.error(&format!("the answer has more than {MAX_BODY_BYTES} bytes")))
            }
            Ok(Err(error)) => {
                let cause = error.source().map(|cause| format!(": {cause}")).unwrap_or_default();
                Err(self.error(&format!("{error}{cause}")))
            }
            Err(_) => Err(self.error(&format!("no answer in {} ms", self.timeout_ms))),
        }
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

async fn exchange(
    stream: impl AsyncRead + AsyncWrite + Unpin,
    request: Request<String>,
) -> Result<Response, Failure> {
    let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await?;
    let receive = async {
        let (head, body) = sender.send_request(request).await?.into_parts();
        let bytes = Limited::new(body, MAX_BODY_BYTES).collect().await?.to_bytes();
        let body = Value::deserialize(&mut serde_json::Deserializer::from_slice(&bytes))
            .unwrap_or_else(|_| excerpt(&String::from_utf8_lossy(&bytes)).into());
        Ok(Response { status: head.status.as_u16(), body })
    };
    // The connection is dropped as soon as it ends. Then `receive` gets what has arrived, or the error.
    let drive = async {
        let _ = connection.await;
        std::future::pending().await
    };
    // Both arms are cancel-safe: the connection serves only this request.
    tokio::select! {
        response = receive => response,
        never = drive => never,
    }
}
