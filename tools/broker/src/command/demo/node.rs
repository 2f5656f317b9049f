//! One broker of the demo: a child process of this same program.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;

use store_admin::toolkit::{Context, NodeProcess, Outcome};
use tabularaft::admin::{AdminClient, AdminError};
use tokio::net::TcpSocket;

const TIMEOUT: Duration = Duration::from_secs(20);

pub(super) struct DemoNode {
    pub(super) name: &'static str,
    pub(super) listen: SocketAddr,
    pub(super) mqtt: SocketAddr,
    pub(super) log: PathBuf,
    config: PathBuf,
    process: Option<NodeProcess>,
    /// Bound without listening, so that no other program gets the ports while the broker is down.
    _reserved: [TcpSocket; 2],
}

impl DemoNode {
    /// Writes its settings. Without a `seed` it forms the cluster.
    pub(super) fn new(name: &'static str, dir: &Path, seed: Option<SocketAddr>) -> Outcome<Self> {
        let port = || reserve().context("cannot find a free port");
        let ((listen, first), (mqtt, second), data_dir) = (port()?, port()?, dir.join(name));
        let (config, log) = (data_dir.with_extension("toml"), data_dir.with_extension("log"));
        let (data_dir, seed) = (serde_json::json!(data_dir.to_string_lossy()), seed.unwrap_or(listen));
        let settings = format!(
            "node = {{ name = '{name}@127.0.0.1', listen = '{listen}', data_dir = {data_dir} }}\n\
             listener = [{{ address = '{mqtt}' }}]\n\
             auth.allow_anonymous = true\n\
             partition.after_ms = 30000\n\
             store.owner_grace_ms = 3000\n\
             store.discovery = {{ strategy = 'static', seeds = ['{seed}'], form = 'first-seed' }}\n"
        );
        std::fs::write(&config, settings).context(config.display())?;
        Ok(Self { name, listen, mqtt, log, config, process: None, _reserved: [first, second] })
    }

    /// Waits until it serves, and returns a description of it.
    pub(super) async fn start(&mut self) -> Outcome<String> {
        let arguments = ["run".as_ref(), "--config".as_ref(), self.config.as_os_str()];
        let process = self.process.insert(NodeProcess::spawn(&arguments, &self.log)?);
        process.first_line(self.name).await?;
        Ok(format!(
            "{} serves mqtt://{} as process {}",
            self.name,
            self.mqtt,
            process.id().unwrap_or_default()
        ))
    }

    /// SIGKILL, and waits for the end.
    pub(super) async fn kill(&mut self) {
        if let Some(process) = &mut self.process {
            // It may have ended already.
            let _ = process.kill().await;
        }
    }

    pub(super) async fn admin(&self) -> Result<AdminClient, AdminError> {
        AdminClient::connect(&self.listen.to_string(), None, TIMEOUT).await
    }
}

fn reserve() -> std::io::Result<(SocketAddr, TcpSocket)> {
    let socket = TcpSocket::new_v4()?;
    socket.set_reuseaddr(true)?;
    socket.bind((Ipv4Addr::LOCALHOST, 0).into())?;
    Ok((socket.local_addr()?, socket))
}
