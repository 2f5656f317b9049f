//! TLS from PEM files. The server's certificate is always checked.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::ServerName;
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

impl TlsFiles {
    pub(super) async fn connect(&self, address: &str) -> io::Result<TlsStream<TcpStream>> {
        let host = address.rsplit_once(':').map_or(address, |(host, _)| host).trim_matches(['[', ']']);
        let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
        let connector = TlsConnector::from(Arc::new(self.load().await?));
        let stream = connector.connect(name, crate::dial::connect(address).await?).await;
        stream.map_err(|error| {
            io::Error::other(format!("TLS with the CA in {}: {}", self.ca.display(), explained(&error)))
        })
    }

    async fn load(&self) -> io::Result<ClientConfig> {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(read_pem(&self.ca, "certificate").await?);
        #[expect(deprecated, reason = "ring lacks post-quantum key exchange, but aws-lc is a large C build")]
        let builder = ClientConfig::builder_with_provider(Arc::new(ring::default_provider()))
            .with_safe_default_protocol_versions()
            .map_err(io::Error::other)?
            .with_root_certificates(roots);
        let Some((certificate, key)) = &self.identity else {
            return Ok(builder.with_no_client_auth());
        };
        let key = read_pem(key, "private key").await?.pop().expect("read_pem refuses an empty file");
        builder
            .with_client_auth_cert(read_pem(certificate, "certificate").await?, key)
            .map_err(|error| io::Error::other(format!("{}: {}", certificate.display(), explained(&error))))
    }
}

/// Adds the way out for the certificates that etcd's own client accepts and rustls does not.
fn explained(error: &dyn std::fmt::Display) -> String {
    let error = error.to_string();
    let way_out = if error.contains("UnsupportedCertVersion") {
        "the certificate is of X.509 version 1; issue it again with extensions (`openssl x509 -req -extfile`)"
    } else if error.contains("CaUsedAsEndEntity") {
        "the server's certificate is itself a CA; sign one with a separate CA, or make it with `basicConstraints=CA:FALSE`"
    } else {
        return error;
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
