//! TLS for a listener, and the user that a client certificate names.

use std::sync::Arc;

use tabularaft_http::toolkit::{certificates, in_file, provider, server_config};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::server::WebPkiClientVerifier;
use tokio_rustls::rustls::{self, RootCertStore};
use x509_cert::Certificate;
use x509_cert::der::Decode;

use crate::byte_stream::ByteStream;
use crate::config::TlsSettings;
use crate::mqtt::reason::Reason;

pub(super) fn acceptor(settings: &TlsSettings) -> Result<TlsAcceptor, String> {
    let TlsSettings { certificate_file, key_file, client_ca_file, require_client_certificate } = settings;
    let verifier = match client_ca_file {
        Some(file) => {
            let mut roots = RootCertStore::empty();
            certificates(file)?.into_iter().try_for_each(|root| roots.add(root)).map_err(in_file(file))?;
            let verifier = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), provider());
            let verifier =
                if *require_client_certificate { verifier } else { verifier.allow_unauthenticated() };
            verifier.build().map_err(in_file(file))?
        }
        None if *require_client_certificate => {
            return Err("require_client_certificate needs a client_ca_file".to_owned());
        }
        None => WebPkiClientVerifier::no_client_auth(),
    };
    Ok(server_config(certificate_file, key_file, verifier)?.into())
}

pub(super) async fn accept(
    acceptor: &TlsAcceptor,
    stream: Box<dyn ByteStream>,
) -> Result<(Box<dyn ByteStream>, Option<String>), Reason> {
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
