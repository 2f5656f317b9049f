//! Three node processes of `benches/node`, with the table `item`.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use compare_lines::process::Process;
use compare_lines::{Failure, Line};
use rustix::process::{Pid, Signal, kill_process};
use tabularaft::{CopyMode, Secret};
use tabularaft_processes::command_on;
use tabularaft_processes::network::namespaces::Machines;
use tabularaft_processes::network::reserved_port::ReservedPort;
use tempfile::TempDir;

pub(crate) const NODES: usize = 3;

/// A cluster for one figure. Dropping it kills its processes and deletes their data.
pub(crate) struct Cluster {
    /// The running nodes, by number.
    pub(crate) nodes: BTreeMap<usize, Process>,
    /// `None`: all nodes are on this machine.
    pub(crate) machines: Option<Machines>,
    /// With one for a further node.
    ports: Vec<ReservedPort>,
    records: u64,
    data: TempDir,
    program: PathBuf,
}

/// A member of the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    /// The leader.
    Leader,
    /// A follower.
    Follower,
}

/// The writes of all callers of one node.
#[derive(Debug, Clone)]
pub struct WriteFigures {
    pub(crate) per_second: f64,
    /// 99 of 100 writes took at most this long, in µs.
    pub p99_micros: u64,
    pub(crate) longest_micros: u64,
    /// The longest time in which none of the callers had a write acknowledged.
    pub(crate) longest_gap_micros: u64,
    /// Writes that were not acknowledged.
    pub failed: u64,
    /// Those of them that were refused because too many were waiting.
    pub(crate) overloaded: u64,
}

impl Cluster {
    /// Starts the processes, joins them, and fills the table.
    pub(crate) async fn form(
        dir: &Path,
        program: &Path,
        machines: Option<Machines>,
        copy: CopyMode,
        records: u64,
    ) -> Result<Self, Failure> {
        let data = TempDir::with_prefix_in("tabularaft-bench-", dir)?;
        Secret::generate()?.save_new(data.path().join("secret"))?;
        let ports = (0..=NODES).map(|_| ReservedPort::take()).collect::<Result<_, _>>()?;
        let mut cluster =
            Self { nodes: BTreeMap::new(), machines, ports, records, data, program: program.to_owned() };
        for number in 0..NODES {
            let mut node = cluster.start(number).await?;
            if let Some(first) = cluster.nodes.get(&0) {
                node.order(&Line::new("join").with("peer", &first.address)).await?;
            }
            cluster.nodes.insert(number, node);
        }
        cluster.node(0)?.order(&on_items("create", 0).with("copy", copy)).await?;
        cluster.node(0)?.order(&on_items("fill", records)).await?;
        for node in cluster.nodes.values_mut() {
            node.order(&on_items("wait", records)).await?;
        }
        Ok(cluster)
    }

    /// Starts the node of this number, with the data and the address that it had before.
    pub(crate) async fn start(&self, number: usize) -> Result<Process, Failure> {
        let name = format!("n{number}@localhost");
        let runner = self.machines.as_ref().map(|machines| machines.runner(number as u8)).transpose()?;
        let mut command = command_on(&runner.unwrap_or_default(), &self.program);
        command.args(["node", "--name", &name, "--dir", &name]).current_dir(&self.data);
        let mut listen = self.ports.get(number).ok_or("too many nodes")?.address();
        if self.machines.is_some() {
            listen.set_ip(Machines::address(number as u8).into());
            command.args(["--secret-file", "secret"]);
        }
        command.args(["--listen", &listen.to_string()]);
        Process::start(name, command.into()).await
    }

    pub(crate) fn node(&mut self, number: usize) -> Result<&mut Process, Failure> {
        self.nodes.get_mut(&number).ok_or_else(|| format!("node {number} does not run").into())
    }

    pub(crate) async fn leader(&mut self) -> Result<usize, Failure> {
        for (number, node) in &mut self.nodes {
            if node.ask(&Line::new("status")).await?.text("leader")? == "true" {
                return Ok(*number);
            }
        }
        Err("no node leads".into())
    }

    /// Starts this many callers on each running node.
    pub(crate) async fn begin_writes(&mut self, callers: usize, warm_up_seconds: f64) -> Result<(), Failure> {
        for node in self.nodes.values_mut() {
            begin_writes(node, self.records, callers, warm_up_seconds).await?;
        }
        Ok(())
    }

    pub(crate) async fn end_writes(&mut self) -> Result<Vec<WriteFigures>, Failure> {
        futures::future::try_join_all(self.nodes.values_mut().map(end_writes)).await
    }
}

pub(crate) fn on_items(verb: &str, records: u64) -> Line {
    Line::new(verb).with("table", "item").with("records", records)
}

/// Starts callers that overwrite random records until [`end_writes`].
pub(crate) async fn begin_writes(
    node: &mut Process,
    records: u64,
    callers: usize,
    warm_up_seconds: f64,
) -> Result<(), Failure> {
    let begin = on_items("begin-writes", records).with("callers", callers).with("warm-up", warm_up_seconds);
    node.order(&begin).await.map(drop)
}

pub(crate) async fn end_writes(node: &mut Process) -> Result<WriteFigures, Failure> {
    let line = node.ask(&Line::new("end-writes")).await?;
    Ok(WriteFigures {
        per_second: line.number("rate")?,
        p99_micros: line.number("p99")?,
        longest_micros: line.number("longest")?,
        longest_gap_micros: line.number("gap")?,
        failed: line.number("failed")?,
        overloaded: line.number("overloaded")?,
    })
}

/// Returns when the node serves this many records, and a write of its own was acknowledged.
pub(crate) async fn catch_up(node: &mut Process, records: u64) -> Result<(), Failure> {
    node.order(&on_items("wait", records)).await?;
    node.order(&on_items("fill", 1)).await.map(drop)
}

pub(crate) fn signal(node: &Process, signal: Signal) -> Result<(), Failure> {
    Ok(kill_process(Pid::from_raw(node.id()?.cast_signed()).ok_or("no process")?, signal)?)
}
