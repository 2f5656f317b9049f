//! The processes of one contestant, with their settings.

use std::net::{SocketAddr, TcpListener};
use std::ops::Range;
use std::path::Path;
use std::process::Stdio;
use std::time::{Duration, Instant};

use compare_lines::{Failure, process};
use futures::{StreamExt, TryStreamExt, stream};
use tempfile::TempDir;
use tokio::process::{Child, Command};

use super::Client;
use crate::Options;

/// Fewer than the 100 connections that mosquitto lets wait to be accepted.
pub(crate) const CONNECTS_AT_ONCE: usize = 96;
const TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// An idle broker uses one step of the clock in an interval at most.
const IDLE_CPU_SECONDS: f64 = 0.015;

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Contestant {
    Mosquitto,
    Rumqttd,
    OneNode,
    ThreeNodes,
}

impl Contestant {
    /// The first one is the baseline.
    pub(crate) fn all(options: &Options) -> impl Iterator<Item = Self> {
        let all = [Self::Mosquitto, Self::Rumqttd, Self::OneNode, Self::ThreeNodes];
        all.into_iter().filter(|one| *one != Self::Rumqttd || options.rumqttd.is_some())
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Mosquitto => "mosquitto",
            Self::Rumqttd => "rumqttd",
            Self::OneNode => "ours, one node",
            Self::ThreeNodes => "ours, three nodes",
        }
    }
}

/// Dropping it kills the processes.
pub(crate) struct Brokers {
    pub(crate) contestant: Contestant,
    nodes: Vec<(Child, SocketAddr)>,
    dir: TempDir,
}

impl Brokers {
    pub(crate) async fn start(contestant: Contestant, options: &Options) -> Result<Self, Failure> {
        let mut brokers = Self { contestant, nodes: Vec::new(), dir: TempDir::new()? };
        match contestant {
            Contestant::Mosquitto => brokers.add(&options.mosquitto, &["-c"], mosquitto).await?,
            Contestant::Rumqttd => {
                brokers.add(options.rumqttd.as_ref().ok_or("no rumqttd")?, &["-q", "-c"], rumqttd).await?;
            }
            Contestant::OneNode | Contestant::ThreeNodes => {
                let nodes = if contestant == Contestant::OneNode { 1 } else { 3 };
                brokers.add_ours(nodes, Duration::ZERO, options).await?;
            }
        }
        Ok(brokers)
    }

    /// Three of our brokers. The first one leads.
    pub(crate) async fn start_distant(round_trip: Duration, options: &Options) -> Result<Self, Failure> {
        let mut brokers =
            Self { contestant: Contestant::ThreeNodes, nodes: Vec::new(), dir: TempDir::new()? };
        brokers.add_ours(3, round_trip, options).await?;
        Ok(brokers)
    }

    async fn add_ours(
        &mut self,
        nodes: usize,
        round_trip: Duration,
        options: &Options,
    ) -> Result<(), Failure> {
        let dir = self.dir.path().to_owned();
        let mut first = None;
        for number in 1..=nodes {
            let listen = free_address()?;
            let advertise = compare_lines::distant_link::to(listen, round_trip)?;
            let seed = *first.get_or_insert(advertise);
            self.add(&options.broker, &["run", "--config"], |address| {
                ours(number, &dir, [listen, advertise, seed], address)
            })
            .await?;
        }
        Ok(())
    }

    /// Clients take the nodes in turn, by their numbers.
    pub(crate) async fn connect(
        &self,
        name: &str,
        number: usize,
        is_durable: bool,
    ) -> Result<Client, Failure> {
        let (_, address) = self.nodes.get(number % self.nodes.len()).ok_or("no node")?;
        Client::connect(*address, &format!("{name}-{number}"), is_durable).await
    }

    pub(crate) async fn connect_all(
        &self,
        name: &str,
        numbers: Range<usize>,
        is_durable: bool,
    ) -> Result<Vec<Client>, Failure> {
        let connects = stream::iter(numbers).map(|number| self.connect(name, number, is_durable));
        connects.buffered(CONNECTS_AT_ONCE).try_collect().await
    }

    /// Of all nodes together, in the kernel too.
    pub(crate) fn cpu_seconds(&self) -> Result<f64, Failure> {
        self.nodes.iter().map(|(child, _)| process::cpu_seconds(child.id().ok_or("it has ended")?)).sum()
    }

    /// Waits for the work that follows the end of the clients, which would slow the next contestant.
    pub(crate) async fn until_idle(&self) -> Result<(), Failure> {
        let (began, mut before) = (Instant::now(), f64::MIN);
        while self.cpu_seconds()? - before > IDLE_CPU_SECONDS && began.elapsed() < TIMEOUT {
            before = self.cpu_seconds()?;
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    /// Of each node.
    pub(crate) fn resident_bytes(&self) -> Result<Vec<u64>, Failure> {
        self.nodes
            .iter()
            .map(|(child, _)| process::resident_bytes(child.id().ok_or("it has ended")?))
            .collect()
    }

    /// Starts a process, and waits until it accepts a client.
    async fn add(
        &mut self,
        program: &Path,
        arguments: &[&str],
        settings: impl Fn(SocketAddr) -> String,
    ) -> Result<(), Failure> {
        let address = free_address()?;
        let [file, log] =
            ["toml", "log"].map(|ending| self.dir.path().join(format!("{}.{ending}", address.port())));
        std::fs::write(&file, settings(address))?;
        let mut command = Command::new(program);
        command.args(arguments).arg(file).stdout(Stdio::null()).stderr(std::fs::File::create(&log)?);
        let mut child =
            command.kill_on_drop(true).spawn().map_err(|error| format!("{}: {error}", program.display()))?;
        let began = Instant::now();
        while let Err(error) = Client::connect(address, &format!("probe{}", address.port()), false).await {
            if child.try_wait()?.is_some() || began.elapsed() > TIMEOUT {
                return Err(
                    format!("{}: {error}\n{}", program.display(), std::fs::read_to_string(log)?).into()
                );
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        self.nodes.push((child, address));
        Ok(())
    }
}

fn free_address() -> std::io::Result<SocketAddr> {
    TcpListener::bind("127.0.0.1:0")?.local_addr()
}

/// All limits are the defaults.
fn ours(
    number: usize,
    dir: &Path,
    [listen, advertise, seed]: [SocketAddr; 3],
    address: SocketAddr,
) -> String {
    let dir = dir.display();
    format!(
        "node = {{ name = 'n{number}@localhost', data_dir = '{dir}/n{number}', listen = '{listen}', advertise = '{advertise}' }}\n\
         store.discovery = {{ strategy = 'static', seeds = ['{seed}'], form = 'first-seed' }}\n\
         listener = [{{ address = '{address}' }}]\n\
         auth.allow_anonymous = true\n"
    )
}

/// Messages in flight have no limit: with one of 128 or 1,000, version 2.0.11 stops delivering in a fan-in.
fn mosquitto(address: SocketAddr) -> String {
    let port = address.port();
    format!(
        "listener {port} 127.0.0.1\n\
         allow_anonymous true\n\
         set_tcp_nodelay true\n\
         max_inflight_messages 0\n\
         max_queued_messages 10000\n\
         persistence false\n\
         log_type error\n"
    )
}

/// As in its example, but with more connections and no pause between them.
fn rumqttd(address: SocketAddr) -> String {
    format!(
        "id = 0\n\
         [router]\n\
         max_connections = 20000\n\
         max_outgoing_packet_count = 200\n\
         max_segment_size = 104857600\n\
         max_segment_count = 10\n\
         [v4.1]\n\
         name = 'v4'\n\
         listen = '{address}'\n\
         next_connection_delay_ms = 0\n\
         [v4.1.connections]\n\
         connection_timeout_ms = 60000\n\
         max_payload_size = 20480\n\
         max_inflight_count = 128\n\
         dynamic_filters = true\n"
    )
}
