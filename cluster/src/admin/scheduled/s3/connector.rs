//! HTTP for `object_store`, with one connection for each request.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use http_body_util::BodyExt as _;
use hyper::Uri;
use hyper::header::{CONTENT_LENGTH, HOST};
use hyper_util::rt::TokioIo;
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpResponseBody,
    HttpService,
};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName};
use tokio_rustls::rustls::{ClientConfig, RootCertStore};

use crate::base::executor::Executor;
use crate::base::runtime;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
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
        // The errors of TLS name the host.
        let failed = || {
            let why = "TLS has failed; the certificate must be for the endpoint, and from an authority of the system or in AWS_CA_BUNDLE";
            HttpError::new_boxed(HttpErrorKind::Connect, why.into())
        };
        let name = ServerName::try_from(host).map_err(|_| failed())?;
        let secured = TlsConnector::from(Arc::clone(&self.0)).connect(name, stream).await;
        exchange(secured.map_err(|_| failed())?, request).await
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
