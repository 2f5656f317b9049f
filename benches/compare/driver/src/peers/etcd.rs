//! etcd: servers beside two processes with callers. The first speaks to the leader, which is fastest, and the second to a follower.

use std::path::Path;
use std::process::Stdio;
use std::time::{Duration, Instant};

use compare_lines::Failure;
use compare_lines::process::Process;
use etcd_client::Client;
use tokio::process::{Child, Command};

use super::{Setup, free_ports};

const PATIENCE: Duration = Duration::from_secs(30);

/// Starts the servers, into `servers`, and the processes with the callers.
///
/// # Errors
///
/// When etcd is missing or does not become healthy.
pub async fn form(dir: &Path, setup: Setup<'_>, servers: &mut Vec<Child>) -> Result<Vec<Process>, Failure> {
    let ports = free_ports(2 * setup.nodes)?;
    let (clients, peers) = ports.split_at(setup.nodes);
    let url = |port: &u16| format!("http://127.0.0.1:{port}");
    let distant =
        peers.iter().map(|port| super::distant_port(*port, setup)).collect::<Result<Vec<_>, _>>()?;
    let members: Vec<_> =
        distant.iter().enumerate().map(|(number, port)| format!("etcd{number}={}", url(port))).collect();
    for (number, ((client, peer), distant)) in clients.iter().zip(peers).zip(&distant).enumerate() {
        let name = format!("etcd{number}");
        let mut server = Command::new("etcd");
        server
            .args(["--name", &name, "--data-dir"])
            .arg(dir.join(&name))
            .args(["--listen-client-urls", &url(client), "--advertise-client-urls", &url(client)])
            .args(["--listen-peer-urls", &url(peer), "--initial-advertise-peer-urls", &url(distant)])
            .args(["--initial-cluster", &members.join(","), "--logger=zap", "--log-level=error"])
            .args(setup.checkpoints_often.then_some("--snapshot-count=1000"))
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .kill_on_drop(true);
        let server = server.spawn();
        servers
            .push(server.map_err(|error| format!("etcd does not start; is etcd-server installed? {error}"))?);
    }
    let endpoints: Vec<_> = clients.iter().map(url).collect();
    let leader = leader(&endpoints).await?;
    let follower = endpoints.iter().find(|endpoint| **endpoint != leader);

    let mut callers = Vec::new();
    for endpoint in std::iter::once(&leader).chain(follower) {
        let mut program = super::program("etcd-callers")?;
        program.args(["--endpoint", endpoint]);
        callers.push(Process::start("etcd's client", program).await?);
    }
    Ok(callers)
}

/// The leader's endpoint, once there is one.
async fn leader(endpoints: &[String]) -> Result<String, Failure> {
    let deadline = Instant::now() + PATIENCE;
    loop {
        for endpoint in endpoints {
            if leads(endpoint).await.unwrap_or(false) {
                return Ok(endpoint.clone());
            }
        }
        if Instant::now() > deadline {
            return Err(format!("etcd has no leader after {PATIENCE:?}").into());
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

async fn leads(endpoint: &str) -> Result<bool, Failure> {
    let mut client = Client::connect([endpoint], None).await?;
    let status = client.status().await?;
    let member = status.header().ok_or("a status without a header")?.member_id();
    Ok(status.leader() == member)
}
