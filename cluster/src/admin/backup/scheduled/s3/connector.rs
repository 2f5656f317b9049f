//! HTTP for `object_store`, with one connection for each request.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use http_body_util::BodyExt as _;
use hyper::header::{CONTENT_LENGTH, HOST};
use hyper::{Method, Uri};
use hyper_util::rt::TokioIo;
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpResponseBody,
    HttpService,
};
use tabularaft_engine::base::executor::Executor;
use tabularaft_engine::base::runtime;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName};
use tokio_rustls::rustls::{ClientConfig, RootCertStore};

use super::cause::{Refusal, TlsFailure};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// A store that sends nothing for this long has stalled.
pub(super) const SILENCE_MAX: Duration = Duration::from_secs(20);
/// With this, a part of 16 MiB has two minutes.
const UPLOAD_BYTES_PER_SECOND_MIN: u64 = 163 << 10;
/// A store may join the parts of an upload before it answers.
const COMPLETION_TIMEOUT: Duration = Duration::from_secs(120);
const BUNDLE_BYTES_MAX: u64 = 16 << 20;

#[derive(Clone, Debug)]
pub(super) struct Connector(Arc<ClientConfig>);

impl Connector {
    /// It trusts the authorities in this file, or else those of the system.
    pub(super) fn new(bundle: Option<&String>) -> Result<Self, String> {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(match bundle {
            Some(file) => {
                let text = tabularaft_discovery::text_file::read_path(file.as_ref(), BUNDLE_BYTES_MAX)
                    .map_err(|error| format!("AWS_CA_BUNDLE: {file}: {error}"))?;
                CertificateDer::pem_slice_iter(text.as_bytes()).flatten().collect()
            }
            None => rustls_native_certs::load_native_certs().certs,
        });
        #[allow(deprecated, reason = "ring has no post-quantum algorithms, but the store links it already")]
        let builder = ClientConfig::builder_with_provider(Arc::new(ring::default_provider()));
        let builder = builder.with_safe_default_protocol_versions().expect("ring has both versions");
        Ok(Self(Arc::new(builder.with_root_certificates(roots).with_no_client_auth())))
    }
}

impl HttpConnector for Connector {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}

#[async_trait::async_trait]
impl HttpService for Connector {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let limit = answer_timeout(&request);
        let is_write = !request.method().is_safe();
        // Each of our requests may be repeated. After the kind `Timeout` the library would not repeat a deletion.
        let response = runtime::within(limit, self.send(request)).await.ok_or_else(|| {
            let why = format!("the store has not answered within {} s", limit.as_secs());
            HttpError::new_boxed(HttpErrorKind::Request, why.into())
        })??;

        let status = response.status();
        if status.is_redirection() || (is_write && status.is_success()) {
            unless_refused(response).await
        } else {
            Ok(response)
        }
    }
}

fn answer_timeout(request: &HttpRequest) -> Duration {
    let completes_upload = request.method() == Method::POST
        && request.uri().query().is_some_and(|query| query.contains("uploadId"));
    if completes_upload {
        return COMPLETION_TIMEOUT;
    }
    SILENCE_MAX + Duration::from_secs(request.body().content_length() as u64 / UPLOAD_BYTES_PER_SECOND_MIN)
}

/// The library drops the cause of a redirect, and of an error that S3 sends with the status 200.
async fn unless_refused(response: HttpResponse) -> Result<HttpResponse, HttpError> {
    let (head, body) = response.into_parts();
    let bytes = body.bytes().await?;
    let body = String::from_utf8_lossy(&bytes).into_owned();

    // The library repeats the request after these two.
    let is_passing = body.contains("InternalError") || body.contains("SlowDown");
    if head.status.is_success() && (is_passing || !body.contains("<Error>")) {
        return Ok(HttpResponse::from_parts(head, bytes.into()));
    }

    let region = head.headers.get("x-amz-bucket-region").filter(|_| head.status.is_redirection());
    let region = region.and_then(|region| Some(region.to_str().ok()?.to_owned()));
    Err(HttpError::new(HttpErrorKind::Unknown, Refusal { status: head.status.as_u16(), region, body }))
}

fn tls_failed(error: &dyn std::error::Error) -> HttpError {
    HttpError::new(HttpErrorKind::Connect, TlsFailure::of(error))
}

impl Connector {
    async fn send(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let has_tls = request.uri().scheme_str() != Some("http");
        let host = request.uri().host().unwrap_or_default().trim_matches(['[', ']']).to_owned();
        let port = request.uri().port_u16().unwrap_or(if has_tls { 443 } else { 80 });
        let connected = runtime::within(CONNECT_TIMEOUT, TcpStream::connect((host.as_str(), port))).await;
        let stream = connected
            .unwrap_or_else(|| Err(io::ErrorKind::TimedOut.into()))
            .map_err(|error| HttpError::new(HttpErrorKind::Connect, error))?;
        if !has_tls {
            return exchange(stream, request).await;
        }
        let name = ServerName::try_from(host).map_err(|error| tls_failed(&error))?;
        let secured = TlsConnector::from(Arc::clone(&self.0)).connect(name, stream).await;
        let secured = secured.map_err(|error| tls_failed(&error))?;
        exchange(secured, request).await
    }
}

async fn exchange(
    stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
    mut request: HttpRequest,
) -> Result<HttpResponse, HttpError> {
    let url = std::mem::take(request.uri_mut());
    *request.uri_mut() = url.path_and_query().cloned().map(Uri::from).unwrap_or_default();
    if let Some(host) = url.authority().and_then(|host| host.as_str().parse().ok()) {
        request.headers_mut().entry(HOST).or_insert(host);
    }
    if !request.method().is_safe() {
        let length = request.body().content_length();
        request.headers_mut().insert(CONTENT_LENGTH, length.into());
    }
    let broken = |error: hyper::Error| HttpError::new(HttpErrorKind::Interrupted, error);
    let (mut sender, connection) =
        hyper::client::conn::http1::handshake(TokioIo::new(stream)).await.map_err(broken)?;
    let connection = Executor::default().spawn_owned(connection);
    let response = sender.send_request(request).await.map_err(broken)?;
    // The connection ends with the body.
    let in_body = move |error| {
        let _kept = &connection;
        broken(error)
    };
    Ok(response.map(|body| HttpResponseBody::new(body.map_err(in_body))))
}
