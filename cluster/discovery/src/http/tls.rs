//! TLS from PEM files. The server's certificate is always checked.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::{ClientConfig, RootCertStore};

use crate::text_file::read_file;

/// The files rotate, so they are read for each connection.
#[derive(Clone)]
pub(crate) struct TlsFiles {
    pub(crate) ca: PathBuf,
    /// The client's certificate and its key.
    pub(crate) identity: Option<(PathBuf, PathBuf)>,
}

/// Without files it trusts no server.
pub(super) async fn config(files: Option<&TlsFiles>) -> io::Result<ClientConfig> {
    let mut roots = RootCertStore::empty();
    if let Some(files) = files {
        roots.add_parsable_certificates(read_pem(&files.ca, "certificate").await?);
    }
    #[expect(deprecated, reason = "ring lacks post-quantum key exchange, but aws-lc is a large C build")]
    let builder = ClientConfig::builder_with_provider(Arc::new(ring::default_provider()))
        .with_safe_default_protocol_versions()
        .map_err(io::Error::other)?
        .with_root_certificates(roots);

    let Some((certificate, key)) = files.and_then(|files| files.identity.as_ref()) else {
        return Ok(builder.with_no_client_auth());
    };
    let key = read_pem(key, "private key").await?.pop().expect("read_pem refuses an empty file");
    builder
        .with_client_auth_cert(read_pem(certificate, "certificate").await?, key)
        .map_err(|error| io::Error::other(format!("{}: {error}", certificate.display())))
}

/// Adds the way out for a refused certificate. etcd's own client accepts some that rustls does not.
pub(super) fn explained(error: &dyn std::fmt::Display, files: Option<&TlsFiles>) -> String {
    let error = error.to_string();
    let way_out = match files {
        _ if error.contains("UnsupportedCertVersion") => {
            "the certificate is of X.509 version 1; issue it again with extensions (`openssl x509 -req -extfile`)"
        }
        _ if error.contains("CaUsedAsEndEntity") => {
            "the server's certificate is itself a CA; sign one with a separate CA, or make it with `basicConstraints=CA:FALSE`"
        }
        Some(files) if error.contains("peer certificate") => {
            &format!("check it against the CA in {}", files.ca.display())
        }
        _ => return error,
    };
    format!("{error}: {way_out}")
}

async fn read_pem<T: PemObject>(path: &Path, kind: &str) -> io::Result<Vec<T>> {
    let text = read_file(path).await.map_err(io::Error::other)?;
    let items = T::pem_slice_iter(text.as_bytes())
        .collect::<Result<Vec<T>, _>>()
        .ok()
        .filter(|items| !items.is_empty());
    items.ok_or_else(|| io::Error::other(format!("{} has no {kind} in PEM", path.display())))
}
