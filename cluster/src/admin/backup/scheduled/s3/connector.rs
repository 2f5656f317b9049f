//! HTTP for `object_store`. Its own client would log the endpoint, and would not say why a request has failed.

use std::error::Error;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use http::header::CONTENT_LENGTH;
use http::{Method, StatusCode, Uri};
use http_body_util::BodyExt as _;
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpResponseBody,
    HttpService,
};
use reqwest::redirect::Policy;
use tabularaft_engine::base::runtime;
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::{self, ClientConfig, RootCertStore};

use super::cause::{Refusal, TlsFailure};

/// The addresses of a host share this time.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// A store that sends nothing for this long has stalled.
pub(super) const SILENCE_MAX: Duration = Duration::from_secs(20);
/// With this, a part of 16 MiB has two minutes.
const UPLOAD_BYTES_PER_SECOND_MIN: u64 = 163 << 10;
/// A store may join the parts of an upload before it answers.
pub(super) const COMPLETION_TIMEOUT: Duration = Duration::from_secs(120);
/// Amazon closes a connection that is idle for about 20 s.
const IDLE_MAX: Duration = Duration::from_secs(15);
const BUNDLE_BYTES_MAX: u64 = 16 << 20;

#[derive(Clone, Debug)]
pub(super) struct Connector {
    /// Follows `HTTPS_PROXY` and `NO_PROXY`.
    proxied: reqwest::Client,
    /// For this machine, and for plain HTTP: a proxy must not see what the machine's credential service answers.
    direct: reqwest::Client,
}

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
        let tls = ClientConfig::builder_with_provider(Arc::new(ring::default_provider()));
        let tls = tls.with_safe_default_protocol_versions().expect("ring has both versions");
        let tls = tls.with_root_certificates(roots).with_no_client_auth();

        let builder = || {
            reqwest::Client::builder()
                .tls_backend_preconfigured(tls.clone())
                .connect_timeout(CONNECT_TIMEOUT)
                .pool_idle_timeout(IDLE_MAX)
                .redirect(Policy::none())
        };
        let failed = |error| format!("the client of S3 cannot start: {error}");
        Ok(Self {
            proxied: builder().build().map_err(failed)?,
            direct: builder().no_proxy().build().map_err(failed)?,
        })
    }

    async fn send(&self, mut request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let is_direct = request.uri().scheme_str() == Some("http") || is_loopback(request.uri());
        if !request.method().is_safe() {
            let length = request.body().content_length();
            request.headers_mut().insert(CONTENT_LENGTH, length.into());
        }

        let request = request.map(reqwest::Body::wrap).try_into().map_err(failed)?;
        let client = if is_direct { &self.direct } else { &self.proxied };
        let response = http::Response::from(client.execute(request).await.map_err(failed)?);
        Ok(response.map(|body| HttpResponseBody::new(body.map_err(failed))))
    }
}

pub(super) fn is_loopback(url: &Uri) -> bool {
    let host = url.host().unwrap_or_default();
    host == "localhost" || host.trim_matches(['[', ']']).parse().is_ok_and(|it: IpAddr| it.is_loopback())
}

/// Each of our requests may be repeated, and the library repeats any request after the kind `Request`. Waiting cures no failure of TLS.
fn failed(error: reqwest::Error) -> HttpError {
    // The outer errors have the URL. An I/O error hides the error that it wraps from `source`.
    let causes = std::iter::successors(Some(&error as &(dyn Error + 'static)), |error| match error
        .downcast_ref::<std::io::Error>(
    ) {
        Some(error) => error.get_ref().map(|inner| inner as &dyn Error),
        None => (*error).source(),
    });
    match causes.skip(1).last() {
        Some(cause) if cause.is::<rustls::Error>() && error.is_connect() => {
            HttpError::new(HttpErrorKind::Unknown, TlsFailure::of(cause))
        }
        Some(cause) => HttpError::new_boxed(HttpErrorKind::Request, cause.to_string().into()),
        None => HttpError::new(HttpErrorKind::Request, error.without_url()),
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
        let completes_upload = request.method() == Method::POST
            && request.uri().query().is_some_and(|query| query.contains("uploadId"));
        let limit = if completes_upload {
            COMPLETION_TIMEOUT
        } else {
            answer_timeout(request.body().content_length())
        };
        let is_write = !request.method().is_safe();
        let response = runtime::within(limit, self.send(request)).await.ok_or_else(|| {
            let why = format!("the store has not answered within {} s", limit.as_secs());
            HttpError::new_boxed(HttpErrorKind::Request, why.into())
        })??;

        let status = response.status();
        if status.is_redirection() || status == StatusCode::BAD_REQUEST || (is_write && status.is_success()) {
            unless_refused(response).await
        } else {
            Ok(response)
        }
    }
}

/// The time for one attempt at a request with a body of this size.
pub(super) fn answer_timeout(body_bytes: usize) -> Duration {
    SILENCE_MAX + Duration::from_secs(body_bytes as u64 / UPLOAD_BYTES_PER_SECOND_MIN)
}

/// The library drops the cause of a redirect, and of an error that S3 sends with the status 200. And unlike Amazon's clients, it
/// does not repeat a request after 400 `RequestTimeout`.
async fn unless_refused(response: HttpResponse) -> Result<HttpResponse, HttpError> {
    let (head, body) = response.into_parts();
    let bytes = body.bytes().await?;
    let body = String::from_utf8_lossy(&bytes).into_owned();
    if head.status.is_success() && !body.contains("<Error>") {
        return Ok(HttpResponse::from_parts(head, bytes.into()));
    }

    let region = head.headers.get("x-amz-bucket-region").filter(|_| head.status.is_redirection());
    let region = region.and_then(|region| Some(region.to_str().ok()?.to_owned()));
    let refusal = Refusal { status: head.status.as_u16(), region, body };
    let kind = if refusal.may_pass() { HttpErrorKind::Request } else { HttpErrorKind::Unknown };
    Err(HttpError::new(kind, refusal))
}
