//! TLS from PEM files.

use std::fmt::Display;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use tabularaft::internal::text_file;
use tokio_rustls::rustls::ServerConfig;
use tokio_rustls::rustls::crypto::{CryptoProvider, ring};
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::rustls::server::danger::ClientCertVerifier;
use x509_cert::der::Decode;
use x509_cert::{Certificate, Version};

const PEM_BYTES_MAX: u64 = 16 << 20;

/// How often servers read their certificates again. Those who renew the files send no signal.
pub const RENEWAL_INTERVAL: Duration = Duration::from_secs(15);

/// The algorithms of all connections.
pub fn provider() -> Arc<CryptoProvider> {
    #[allow(deprecated, reason = "ring has no post-quantum algorithms, but the store links it already")]
    Arc::new(ring::default_provider())
}

/// A server's side of TLS. An expired certificate is refused.
pub fn server_config(
    certificate_file: &Path,
    key_file: &Path,
    clients: Arc<dyn ClientCertVerifier>,
) -> Result<Arc<ServerConfig>, String> {
    config_and_end(certificate_file, key_file, clients).map(|(config, _)| config)
}

/// The same, and when its certificate ends.
pub(super) fn config_and_end(
    certificate_file: &Path,
    key_file: &Path,
    clients: Arc<dyn ClientCertVerifier>,
) -> Result<(Arc<ServerConfig>, SystemTime), String> {
    let chain = certificates(certificate_file)?;
    let end = check_own(chain.first().expect("a file without one is refused"))
        .map_err(in_file(certificate_file))?;
    let key = PrivateKeyDer::from_pem_slice(read_pem(key_file)?.as_bytes())
        .map_err(|error| format!("it has no private key as PEM: {error}"))
        .map_err(in_file(key_file))?;
    let builder = ServerConfig::builder_with_provider(provider()).with_safe_default_protocol_versions();
    let config = builder
        .expect("ring has both versions")
        .with_client_cert_verifier(clients)
        .with_single_cert(chain, key);
    let unfit =
        |error| format!("{} cannot be used with {}: {error}", key_file.display(), certificate_file.display());
    Ok((Arc::new(config.map_err(unfit)?), end))
}

fn check_own(certificate: &CertificateDer<'_>) -> Result<SystemTime, String> {
    let certificate =
        Certificate::from_der(certificate).map_err(|error| format!("it is not a certificate: {error}"))?;
    if certificate.tbs_certificate().version() != Version::V3 {
        return Err("the certificate is not X.509 version 3, the only one that is accepted; issue it again with an extension: \
                    add `-extfile FILE` to `openssl x509 -req`, with the line `subjectAltName=DNS:HOST` in that file"
            .to_owned());
    }
    let end = certificate.tbs_certificate().validity().not_after;
    if end.to_system_time() < SystemTime::now() {
        Err(format!("the certificate expired at {end}; renew it"))
    } else {
        Ok(end.to_system_time())
    }
}

/// The certificates of a PEM file; there must be one.
pub fn certificates(file: &Path) -> Result<Vec<CertificateDer<'static>>, String> {
    let all: Vec<_> = CertificateDer::pem_slice_iter(read_pem(file)?.as_bytes())
        .collect::<Result<_, _>>()
        .map_err(in_file(file))?;
    if all.is_empty() { Err(in_file(file)("it has no certificate as PEM")) } else { Ok(all) }
}

fn read_pem(file: &Path) -> Result<String, String> {
    text_file::read_path(file, PEM_BYTES_MAX).map_err(in_file(file))
}

/// Puts the name of the file before an error.
pub fn in_file<E: Display>(file: &Path) -> impl Fn(E) -> String {
    move |error| format!("{}: {error}", file.display())
}
