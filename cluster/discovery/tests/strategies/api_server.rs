//! An HTTPS server shaped like the Kubernetes API, and the service account of a pod.

use std::net::Ipv4Addr;
use std::sync::Arc;

use tabularaft_discovery::{Discovery, DiscoveryError};
use tabularaft_processes::has_program;
use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::ServerConfig;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};

use crate::certificates;
use crate::harness::{discover, open};

pub(crate) struct ApiServer {
    listener: TcpListener,
    pub(crate) keys: TempDir,
    pub(crate) account: TempDir,
    pub(crate) token: &'static str,
    /// The paths that the last round asked for.
    pub(crate) paths: Vec<String>,
    pub(crate) client: Arc<dyn Discovery>,
}

impl ApiServer {
    pub(crate) async fn start(settings: &str) -> Option<Self> {
        if !has_program("openssl") {
            return None;
        }
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (keys, account) = (TempDir::new().unwrap(), TempDir::new().unwrap());
        certificates::issue(keys.path(), Ipv4Addr::LOCALHOST.into());
        let (address, dir) = (listener.local_addr().unwrap(), account.path());
        let settings =
            format!("[kubernetes]\napi_server = 'https://{address}'\naccount_dir = {dir:?}\n{settings}");
        let server = Self {
            listener,
            keys,
            account,
            token: "one",
            paths: vec![],
            client: open("kubernetes:db", &settings),
        };
        server.mount_account();
        Some(server)
    }

    pub(crate) fn mount_account(&self) {
        std::fs::copy(self.keys.path().join("ca.crt"), self.account.path().join("ca.crt")).unwrap();
        std::fs::write(self.account.path().join("token"), self.token).unwrap();
        std::fs::write(self.account.path().join("namespace"), "prod\n").unwrap();
    }

    /// One round of discovery that gets these answers, in a cycle.
    pub(crate) async fn round(&mut self, answers: &[(u16, &str)]) -> Result<Vec<String>, DiscoveryError> {
        self.paths.clear();
        let client = self.client.clone();
        let serve = async {
            for (status, body) in answers.iter().cycle() {
                let _ = self.answer(*status, body).await;
            }
        };
        tokio::select! {
            result = discover(&client) => result,
            () = serve => panic!("no answers"),
        }
    }

    async fn answer(&mut self, status: u16, body: &str) -> std::io::Result<()> {
        let chain = vec![CertificateDer::from_pem_file(self.keys.path().join("leaf.crt")).unwrap()];
        let key = PrivateKeyDer::from_pem_file(self.keys.path().join("leaf.key")).unwrap();
        #[expect(deprecated, reason = "ring is the only provider in this build")]
        let tls = ServerConfig::builder().with_no_client_auth().with_single_cert(chain, key).unwrap();
        let stream = TlsAcceptor::from(Arc::new(tls)).accept(self.listener.accept().await?.0).await?;
        let (mut stream, mut head) = (BufReader::new(stream), String::new());
        while stream.read_line(&mut head).await? > 2 {}
        self.paths.extend(head.split(' ').nth(1).map(str::to_owned));
        let status =
            if head.contains(&format!("authorization: Bearer {}\r", self.token)) { status } else { 401 };
        let response = format!("HTTP/1.1 {status} X\r\ncontent-length: {}\r\n\r\n{body}", body.len());
        stream.write_all(response.as_bytes()).await?;
        stream.shutdown().await
    }
}
