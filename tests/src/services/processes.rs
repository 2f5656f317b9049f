//! The testbed of real processes. Each node has a network namespace, reads its commands from standard input, and
//! appends to one history file.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, PipeWriter, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use rustix::process::Signal;
use serde::{Deserialize, Serialize};
use tabularaft::discovery::Strategy;
use tabularaft::internal::simulation::{self, Mutation};
use tabularaft::{Node, NodeConfig, Secret};
use tabularaft_processes::{OwnedChild, command_on};
use tempfile::TempDir;
use tracing_subscriber::EnvFilter;

use super::application::{self, COMMANDS_MAX, Command};
use super::driver::{Driver, Fault, NODES, Testbed};
use super::history::{Line, Recorder};
use super::trials::WEAKENED;
use super::workload::Failure;
use crate::binary;
use crate::history::HISTORY_DIR;
use crate::network::namespaces::Machines;
use crate::network::reserved_port::ReservedPort;
use crate::skipped_without;

/// Fields are dropped in order: the processes end before their machines and files are removed.
struct Processes {
    running: BTreeMap<usize, (OwnedChild, PipeWriter)>,
    machines: Option<Machines>,
    /// For nodes without machines.
    ports: Vec<ReservedPort>,
    bug: Option<Mutation>,
    recorder: Recorder,
    history: PathBuf,
    reader: BufReader<File>,
    /// The beginning of a line that is being written.
    partial: String,
    dir: TempDir,
}

/// The argument of a node process.
#[derive(Serialize, Deserialize)]
struct NodeArgs {
    node: usize,
    process: u64,
    history: PathBuf,
    bug: Option<u8>,
    config: NodeConfig,
}

/// Three node processes, not started yet. Their history and their logs are kept if `HISTORY_DIR` names a folder.
///
/// # Errors
///
/// When their files cannot be written.
pub fn on_processes(lease_ms: u64, bug: Option<Mutation>) -> Result<Driver, String> {
    Ok(Driver::new(Processes::new(bug).map_err(text)?, lease_ms))
}

impl Processes {
    fn new(bug: Option<Mutation>) -> Result<Self, Failure> {
        let dir = TempDir::with_prefix("services-")?;
        Secret::generate()?.save_new(dir.path().join("secret"))?;
        let kept = std::env::var_os(HISTORY_DIR).zip(dir.path().file_name());
        let folder = kept.map_or(dir.path().to_owned(), |(folder, name)| Path::new(&folder).join(name));
        fs::create_dir_all(&folder)?;
        let history = folder.canonicalize()?.join("history.jsonl");
        let machines = Machines::start(NODES as u8)
            .inspect_err(|why| skipped_without(&format!("network namespaces ({why})")));
        Ok(Self {
            running: BTreeMap::new(),
            machines: machines.ok(),
            ports: (0..NODES).map(|_| ReservedPort::take()).collect::<Result<_, _>>()?,
            bug,
            recorder: recorder(&history, 0)?,
            reader: BufReader::new(File::open(&history)?),
            history,
            partial: String::new(),
            dir,
        })
    }
}

impl Testbed for Processes {
    fn recorder(&self) -> &Recorder {
        &self.recorder
    }

    fn start(&mut self, node: usize, process: u64, config: &NodeConfig) -> Result<(), String> {
        self.running.remove(&node);
        let (mut config, mut runner) = (config.clone(), Vec::new());
        config.discovery.strategy = Strategy::Static;
        config.discovery.seeds = self.ports.iter().map(|port| port.address().to_string()).collect();
        if let Some(machines) = &self.machines {
            config.discovery.seeds =
                (0..machines.count()).map(|number| format!("{}:7100", Machines::address(number))).collect();
            runner = machines.runner(node as u8).map_err(text)?;
        }
        let args = NodeArgs {
            node,
            process,
            history: self.history.clone(),
            bug: self.bug.map(|bug| bug as u8),
            config,
        };
        let mut command = command_on(&runner, &binary::program("trial"));
        command
            .args(["services", "node"])
            .arg(serde_json::to_string(&args).map_err(text)?)
            .current_dir(&self.dir);
        let (input, commands) = io::pipe().map_err(text)?;
        let child = OwnedChild::redirected(&mut command, |command| command.stdin(input)).map_err(text)?;
        self.running.insert(node, (child, commands));
        Ok(())
    }

    fn send(&mut self, node: usize, id: u64, command: Command) {
        if let Some((_, commands)) = self.running.get_mut(&node) {
            let _ = commands.write_all(format!("{}\n", serde_json::json!([id, command])).as_bytes());
        }
    }

    fn supports(&self, fault: Fault) -> bool {
        match fault {
            Fault::Partition | Fault::OneWay => self.machines.is_some(),
            _ => !matches!(fault, Fault::PowerLoss | Fault::Break | Fault::Lag),
        }
    }

    fn inject(&mut self, node: usize, fault: Fault) -> Result<(), String> {
        match (fault, &self.machines) {
            (Fault::Kill, _) => drop(self.running.remove(&node)),
            (Fault::Pause, _) => self.running.get(&node).ok_or("it does not run")?.0.signal(Signal::STOP),
            (Fault::Partition, Some(machines)) => machines.isolate(node as u8).map_err(text)?,
            (Fault::OneWay, Some(machines)) => {
                machines.cut(node as u8, ((node + 1) % NODES) as u8).map_err(text)?
            }
            _ => {}
        }
        Ok(())
    }

    fn heal(&mut self) -> Result<(), String> {
        self.running.values().for_each(|(child, _)| child.signal(Signal::CONT));
        self.machines.iter().try_for_each(Machines::restore_links).map_err(text)
    }

    fn pass(&mut self, ms: u64) -> Result<Vec<Line>, String> {
        std::thread::sleep(Duration::from_millis(ms));
        // A node logs to a file, so it prints only a panic or why it does not start.
        if let Some((node, (child, _))) =
            self.running.iter().find(|(_, (child, _))| !child.output().is_empty())
        {
            return Err(format!("node {node} has failed: {}", child.output()));
        }
        let mut lines = Vec::new();
        while self.reader.read_line(&mut self.partial).map_err(text)? > 0 && self.partial.ends_with('\n') {
            // A kill can end a write at a page boundary. The next line then follows the fragment.
            let whole = self.partial.split_off(self.partial.rfind("{\"time\"").unwrap_or_default());
            lines.push(serde_json::from_str(&whole).map_err(text)?);
            self.partial.clear();
        }
        Ok(lines)
    }
}

/// The node process. It ends when its standard input does, so that it does not outlive its driver.
pub(super) fn run_node(args: &str) -> Result<(), Failure> {
    let NodeArgs { node, process, history, bug, config } = serde_json::from_str(args)?;
    let log =
        File::options().create(true).append(true).open(history.with_file_name(format!("n{node}.log")))?;
    let filter = EnvFilter::try_from_default_env().unwrap_or_else(|_| EnvFilter::new("info,openraft=warn"));
    tracing_subscriber::fmt().with_env_filter(filter).with_ansi(false).with_writer(log).init();
    if let Some((bug, ..)) = WEAKENED.into_iter().find(|(known, ..)| Some(*known as u8) == bug) {
        simulation::mutate_process(bug);
    }
    let builder = Node::builder(format!("n{node}@services"))
        .data_dir(format!("n{node}"))
        .listen(config.discovery.seeds.get(node).ok_or("the node has no address")?)
        .secret(Secret::load("secret")?)
        .config(config);
    let (runtime, (sender, commands)) =
        (tokio::runtime::Runtime::new()?, tokio::sync::mpsc::channel(COMMANDS_MAX));
    runtime.spawn(application::run(
        runtime.block_on(builder.start())?,
        recorder(&history, process)?,
        commands,
    ));
    for line in io::stdin().lines() {
        sender.blocking_send(serde_json::from_str(&line?)?)?;
    }
    std::process::exit(0)
}

/// Processes cannot compare their `Instant`s, so the clock is the time of day.
fn recorder(history: &Path, process: u64) -> io::Result<Recorder> {
    let file = File::options().create(true).append(true).open(history)?;
    Ok(Recorder {
        process,
        clock: Arc::new(|| UNIX_EPOCH.elapsed().unwrap_or_default().as_nanos() as u64),
        append: Arc::new(move |line| {
            (&file).write_all(line.to_json().as_bytes()).expect("the history can be written")
        }),
    })
}

fn text(error: impl ToString) -> String {
    error.to_string()
}
