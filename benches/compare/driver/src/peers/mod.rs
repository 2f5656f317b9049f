//! The stores that are compared.

pub mod etcd;
pub mod hiqlite;
pub mod mnesia;
pub mod tabularaft;

use std::fmt::{self, Display};
use std::path::Path;
use std::time::Duration;

use clap::ValueEnum;
use compare_lines::process::Process;
use compare_lines::{Failure, Line};
use tempfile::TempDir;
use tokio::process::{Child, Command};

/// A store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub enum Peer {
    /// This project's.
    Tabularaft,
    /// The same without a disk.
    Diskless,
    /// The same with `worker_threads(0)`, on a runtime with one thread.
    Inline,
    /// Tabularaft with its callers in a process that is no member.
    Client,
    /// Erlang's.
    Mnesia,
    /// The one beside Kubernetes.
    Etcd,
    /// Raft over SQLite and a cache, in Rust.
    Hiqlite,
    /// The same, with the log of its cache in memory.
    HiqliteInMemory,
}

impl Peer {
    /// Whether it is this project's store.
    pub fn is_ours(self) -> bool {
        matches!(self, Self::Tabularaft | Self::Diskless | Self::Inline | Self::Client)
    }

    /// Whether a relay can stand between its nodes, and not between its callers and the nodes.
    pub fn can_be_distant(self) -> bool {
        matches!(self, Self::Tabularaft | Self::Diskless | Self::Inline | Self::Etcd)
    }

    /// How it is called.
    pub fn name(self) -> &'static str {
        match self {
            Self::Tabularaft => "Tabularaft",
            Self::Diskless => "Tabularaft, diskless",
            Self::Inline => "Tabularaft with worker_threads(0)",
            Self::Client => "Tabularaft's client",
            Self::Mnesia => "Mnesia",
            Self::Etcd => "etcd",
            Self::Hiqlite => "hiqlite",
            Self::HiqliteInMemory => "hiqlite with its log in memory",
        }
    }

    /// Its name and version. Erlang and etcd are the first ones on the path.
    pub async fn version(self) -> String {
        let version = match self {
            Self::Tabularaft | Self::Diskless | Self::Inline | Self::Client => locked_version("tabularaft"),
            Self::Hiqlite | Self::HiqliteInMemory => locked_version("hiqlite"),
            Self::Mnesia => {
                first_line(Command::new("erl").args(["-noshell", "-eval", mnesia::PRINT_VERSION])).await
            }
            Self::Etcd => first_line(Command::new("etcd").arg("--version"))
                .await
                .map(|line| line.replace("etcd Version: ", "")),
        };
        format!("{self} {}", version.as_deref().unwrap_or("of an unknown version"))
    }
}

impl Display for Peer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// A peer in one build.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Store {
    /// The peer.
    pub peer: Peer,
    /// Whether its nodes are the program of `--against`.
    pub is_other_build: bool,
}

impl Display for Store {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.peer, if self.is_other_build { " (other build)" } else { "" })
    }
}

/// How a cluster is set up.
#[derive(Debug, Clone, Copy)]
pub struct Setup<'a> {
    /// How many nodes it has.
    pub nodes: usize,
    /// Between the nodes.
    pub round_trip: Duration,
    /// Whether a peer that can be set so syncs its log before it answers.
    pub synced: bool,
    /// Whether every node checkpoints after about 1,000 writes, as Mnesia does by default.
    pub checkpoints_often: bool,
    /// The program of Tabularaft's nodes, if not this tree's.
    pub other_build: Option<&'a Path>,
}

/// Running nodes of one peer. Dropping it kills its processes and deletes their data.
pub struct Cluster {
    /// Processes with callers in them; for a store that is embedded, its nodes.
    pub nodes: Vec<Process>,
    /// Servers beside them.
    _servers: Vec<Child>,
    _members: Vec<Process>,
    data: TempDir,
}

impl Cluster {
    /// Starts as many nodes, on loopback, each a process of its own.
    ///
    /// # Errors
    ///
    /// When a node does not start, or the cluster does not form.
    pub async fn form(peer: Peer, dir: &Path, setup: Setup<'_>) -> Result<Self, Failure> {
        let data = TempDir::with_prefix_in("tabularaft-compare-", dir)?;
        let Setup { nodes, synced, .. } = setup;
        let mut servers = Vec::new();
        let mut members = Vec::new();
        let nodes = match peer {
            Peer::Tabularaft => tabularaft::form(data.path(), setup, None).await?,
            Peer::Diskless => tabularaft::form(data.path(), setup, Some("--diskless")).await?,
            Peer::Inline => tabularaft::form(data.path(), setup, Some("--inline")).await?,
            Peer::Client => {
                members = tabularaft::form(data.path(), setup, None).await?;
                let seed = &members.first().ok_or("a cluster without nodes")?.address;
                vec![tabularaft::start(data.path(), 0, setup, Some(&format!("--client-of={seed}"))).await?]
            }
            Peer::Mnesia => mnesia::form(data.path(), nodes).await?,
            Peer::Etcd => etcd::form(data.path(), setup, &mut servers).await?,
            Peer::Hiqlite => hiqlite::form(data.path(), nodes, synced.then_some("--synced")).await?,
            Peer::HiqliteInMemory => hiqlite::form(data.path(), nodes, Some("--log-in-memory")).await?,
        };
        Ok(Self { nodes, _servers: servers, _members: members, data })
    }

    /// Where the cluster keeps its data.
    pub fn dir(&self) -> &Path {
        self.data.path()
    }

    /// The node on which one node's callers run: the leader where the peer has one.
    ///
    /// # Errors
    ///
    /// When a node does not answer.
    pub async fn leader(&mut self, table: &str) -> Result<&mut Process, Failure> {
        let leader = self.place_of_leader(table).await?;
        self.nodes.get_mut(leader).ok_or_else(|| "a cluster without nodes".into())
    }

    /// Another node than [`Self::leader`].
    ///
    /// # Errors
    ///
    /// When a node does not answer, or the cluster has one node.
    pub async fn follower(&mut self, table: &str) -> Result<&mut Process, Failure> {
        let follower = if self.place_of_leader(table).await? == 0 { 1 } else { 0 };
        self.nodes.get_mut(follower).ok_or_else(|| "a cluster without followers".into())
    }

    async fn place_of_leader(&mut self, table: &str) -> Result<usize, Failure> {
        for (place, node) in self.nodes.iter_mut().enumerate() {
            let status = node.ask(&Line::new("status").with("table", table)).await?;
            if status.text("leader")? == "true" {
                return Ok(place);
            }
        }
        Ok(0)
    }
}

/// As many ports of this machine as are asked for, free a moment ago.
fn free_ports(count: usize) -> Result<Vec<u16>, Failure> {
    let listeners: Result<Vec<_>, _> =
        (0..count).map(|_| std::net::TcpListener::bind("127.0.0.1:0")).collect();
    listeners?.iter().map(|listener| Ok(listener.local_addr()?.port())).collect()
}

/// The port at which other nodes reach the node that listens at `port`.
fn distant_port(port: u16, setup: Setup<'_>) -> Result<u16, Failure> {
    Ok(compare_lines::distant_link::to(([127, 0, 0, 1], port).into(), setup.round_trip)?.port())
}

/// A node program, which was built beside this one.
fn program(name: &str) -> Result<Command, Failure> {
    let path = std::env::current_exe()?.with_file_name(name);
    if path.is_file() {
        Ok(Command::new(path))
    } else {
        Err(format!("{} is missing: build the whole workspace, as benches/compare/run does", path.display())
            .into())
    }
}

fn locked_version(package: &str) -> Option<String> {
    let (_, rest) =
        include_str!("../../../Cargo.lock").split_once(&format!("name = \"{package}\"\nversion = \""))?;
    rest.split('"').next().map(str::to_owned)
}

async fn first_line(program: &mut Command) -> Option<String> {
    let output = program.output().await.ok()?;
    String::from_utf8(output.stdout).ok()?.lines().next().map(str::to_owned)
}
