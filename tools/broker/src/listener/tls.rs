//! TLS for a listener, and the user that a client certificate names.

use std::fmt::Display;
use std::fs::File;
use std::io::Read as _;
use std::path::Path;
use std::sync::Arc;
use std::time::SystemTime;

use tabularaft::text_file;
use tokio::net::TcpStream;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::rustls::server::WebPkiClientVerifier;
use tokio_rustls::rustls::{self, RootCertStore, ServerConfig};
use x509_cert::der::Decode;
use x509_cert::{Certificate, Version};

use crate::config::{FILE_BYTES_MAX, TlsSettings};
use crate::connection::wire::Stream;
use crate::mqtt::reason::Reason;

pub(super) fn acceptor(settings: &TlsSettings) -> Result<TlsAcceptor, String> {
    let TlsSettings { certificate_file, key_file, client_ca_file, require_client_certificate } = settings;
    let chain = certificates(certificate_file)?;
    chain.iter().take(1).try_for_each(check_own).map_err(in_file(certificate_file))?;
    let key = PrivateKeyDer::from_pem_slice(read_pem(key_file)?.as_bytes())
        .map_err(|error| format!("it has no private key as PEM: {error}"))
        .map_err(in_file(key_file))?;
    #[allow(deprecated, reason = "ring has no post-quantum algorithms, but the store links it already")]
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let verifier = match client_ca_file {
        Some(file) => {
            let mut roots = RootCertStore::empty();
            certificates(file)?.into_iter().try_for_each(|root| roots.add(root)).map_err(in_file(file))?;
            let verifier =
                WebPkiClientVerifier::builder_with_provider(Arc::new(roots), Arc::clone(&provider));
            let verifier =
                if *require_client_certificate { verifier } else { verifier.allow_unauthenticated() };
            verifier.build().map_err(in_file(file))?
        }
        None if *require_client_certificate => {
            return Err("require_client_certificate needs a client_ca_file".to_owned());
        }
        None => WebPkiClientVerifier::no_client_auth(),
    };
    let builder = ServerConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
    let config = builder
        .expect("ring has both versions")
        .with_client_cert_verifier(verifier)
        .with_single_cert(chain, key);
    let unfit =
        |error| format!("{} cannot be used with {}: {error}", key_file.display(), certificate_file.display());
    Ok(Arc::new(config.map_err(unfit)?).into())
}

pub(super) async fn accept(
    acceptor: &TlsAcceptor,
    stream: TcpStream,
) -> Result<(Box<dyn Stream>, Option<String>), Reason> {
    let stream = acceptor.accept(stream).await.map_err(|error| {
        tracing::debug!(%error, "a TLS handshake has failed");
        match error.get_ref().and_then(|error| error.downcast_ref()) {
            Some(rustls::Error::InvalidCertificate(_) | rustls::Error::NoCertificatesPresented) => {
                Reason::Certificate
            }
            _ => Reason::Handshake,
        }
    })?;
    let user = stream.get_ref().1.peer_certificates().and_then(|chain| common_name(chain.first()?));
    Ok((Box::new(stream), user))
}

fn common_name(certificate: &CertificateDer<'_>) -> Option<String> {
    let name = Certificate::from_der(certificate).ok()?.tbs_certificate().subject().common_name().ok()??;
    Some(name.value().into_owned())
}

fn check_own(certificate: &CertificateDer<'_>) -> Result<(), String> {
    let certificate =
        Certificate::from_der(certificate).map_err(|error| format!("it is not a certificate: {error}"))?;
    if certificate.tbs_certificate().version() != Version::V3 {
        return Err("the certificate is not X.509 version 3, the only one that the broker takes; issue it again with an extension: \
                    add `-extfile FILE` to `openssl x509 -req`, with the line `subjectAltName=DNS:HOST` in that file"
            .to_owned());
    }
    let end = certificate.tbs_certificate().validity().not_after;
    if end.to_system_time() < SystemTime::now() {
        Err(format!("the certificate expired at {end}; renew it"))
    } else {
        Ok(())
    }
}

fn certificates(file: &Path) -> Result<Vec<CertificateDer<'static>>, String> {
    let all: Vec<_> = CertificateDer::pem_slice_iter(read_pem(file)?.as_bytes())
        .collect::<Result<_, _>>()
        .map_err(in_file(file))?;
    if all.is_empty() { Err(in_file(file)("it has no certificate as PEM")) } else { Ok(all) }
}

fn read_pem(file: &Path) -> Result<String, String> {
    let mut bytes = Vec::new();
    let read = File::open(file).and_then(|opened| opened.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes));
    read.and_then(|_| text_file::decode(&bytes, FILE_BYTES_MAX)).map_err(in_file(file))
}

fn in_file<E: Display>(file: &Path) -> impl Fn(E) -> String {
    move |error| format!("{}: {error}", file.display())
}
