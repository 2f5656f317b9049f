//! One simulated machine: a disk, an address, and most of the time a process.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tabularaft::error::StartError;
use tabularaft::internal::Network;
use tabularaft::{Node, NodeBuilder, NodeName};
use tokio::runtime::Runtime;
use tokio::task::JoinHandle;

use super::disk::SimDisk;
use super::network::{Host, SimNetwork};
use super::polled::polled;
use super::random::Random;
use super::stream::Socket;
use super::threads::SimThreads;

/// A machine of a simulated cluster.
pub struct Machine {
    pub number: Host,
    /// The name of its node, or of the one whose data was copied to it.
    pub name: NodeName,
    /// Where it listens from its next start on.
    pub address: SocketAddr,
    /// The wrong address that it advertises, if any.
    pub misadvertised: Option<SocketAddr>,
    /// How often it has moved.
    moves: u16,
    pub disk: SimDisk,
    /// Whether its node uses no disk from its next start on.
    pub is_diskless: bool,
    /// Its disk completes the work that waits only this often, also after a restart.
    pub disk_period_ms: u64,
    pub(super) network: SimNetwork,
    seed: u64,
    /// Counts the starts of the machine: the boot id changes with it.
    boots: u32,
    /// Counts the starts of processes.
    pub starts: u64,
    process: Option<Process>,
}

/// Everything that ends with the process.
struct Process {
    runtime: Runtime,
    alive: Arc<AtomicBool>,
    threads: SimThreads,
    start: Start,
    /// How long it has been stopped, as by SIGSTOP, if it is.
    stopped_ms: Option<u64>,
}

enum Start {
    UnderWay(JoinHandle<Option<Result<Node, StartError>>>),
    Done(Node),
    Failed(String),
}

/// A runtime with a paused clock, whose random choices come from the seed: the order in which it wakes tasks.
#[cfg(tokio_unstable)]
fn seeded_runtime(seed: &str) -> Runtime {
    let seed = tokio::runtime::RngSeed::from_bytes(seed.as_bytes());
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).rng_seed(seed).build();
    runtime.expect("a runtime without I/O needs nothing of the system")
}

#[cfg(not(tokio_unstable))]
fn seeded_runtime(_seed: &str) -> Runtime {
    panic!(
        "the simulation needs `--cfg tokio_unstable`: add it to `build.rustflags` in .cargo/config.toml, and to RUSTFLAGS if that is set"
    )
}

impl Machine {
    pub fn new(number: Host, seed: u64, network: &SimNetwork) -> Self {
        let address = address(number, 0);
        network.wires().add_machine(number, address);
        Self {
            number,
            name: own_name(number),
            address,
            misadvertised: None,
            moves: 0,
            disk: SimDisk::new(Random::new(seed, &format!("disc {number}"))),
            is_diskless: false,
            disk_period_ms: 1,
            network: network.clone(),
            seed,
            boots: 1,
            starts: 0,
            process: None,
        }
    }

    /// Starts the process; `adapt` completes its options. The start is dropped after `polls_max` polls.
    pub fn start(&mut self, polls_max: u64, adapt: impl FnOnce(NodeBuilder) -> NodeBuilder) {
        assert!(self.process.is_none(), "{} runs already", self.name);
        self.starts += 1;
        let runtime = seeded_runtime(&format!("{} {} {}", self.seed, self.number, self.starts));
        let alive = Arc::new(AtomicBool::new(true));
        let random = Random::new(self.seed, &format!("threads {} {}", self.number, self.starts));
        let threads = SimThreads::new(random);
        let starting = adapt(self.builder(&alive, &threads)).start();
        let start = Start::UnderWay(runtime.spawn(polled(starting, polls_max)));
        self.process = Some(Process { runtime, alive, threads, start, stopped_ms: None });
    }

    /// Starts another node in the current process, whose first one did not start.
    pub fn start_again(&mut self, adapt: impl FnOnce(NodeBuilder) -> NodeBuilder) {
        let process = self.process.as_ref().expect("there is a process");
        let starting = adapt(self.builder(&process.alive, &process.threads)).start();
        let start = Start::UnderWay(process.runtime.spawn(polled(starting, u64::MAX)));
        self.process.as_mut().expect("there is a process").start = start;
    }

    fn builder(&self, alive: &Arc<AtomicBool>, threads: &SimThreads) -> NodeBuilder {
        let builder = Node::builder(self.name.to_string())
            .listen(self.address.to_string())
            .data_dir(Path::new("/data"))
            .disk(Arc::new(self.disk.mount(Arc::clone(alive))))
            .threads(Arc::new(threads.clone()))
            .network(self.network())
            .boot_id(self.boot_id());
        let builder = if self.is_diskless { builder.without_disk() } else { builder };
        match self.misadvertised {
            Some(wrong) => builder.advertise(wrong.to_string()),
            None => builder,
        }
    }

    /// The network as the machine's process sees it.
    pub fn network(&self) -> Arc<dyn Network> {
        Arc::new(Socket { network: self.network.clone(), host: self.number })
    }

    /// What the kernel would report. It changes with each loss of power.
    pub fn boot_id(&self) -> String {
        format!("boot {} of {}", self.boots, self.name)
    }

    /// The name under which its own node runs.
    pub fn own_name(&self) -> NodeName {
        own_name(self.number)
    }

    /// From its next start on it listens at another address.
    pub fn move_away(&mut self) {
        self.moves += 1;
        self.address = address(self.number, self.moves);
        self.network.wires().add_machine(self.number, self.address);
    }

    /// From its next start on it advertises an address at which no node listens.
    pub fn misadvertise(&mut self) {
        self.misadvertised = Some(SocketAddr::from(([127, 0, 0, self.number as u8 + 1], 9)));
    }

    /// Lets the process run for a millisecond.
    pub fn tick(&mut self, now_ms: u64) {
        self.run(now_ms);
        if self.disk.has_lost_power() {
            self.lose_power();
        }
    }

    fn run(&mut self, now_ms: u64) {
        let Some(process) = &mut self.process else { return };
        if let Some(stopped_ms) = &mut process.stopped_ms {
            *stopped_ms += 1;
            return;
        }
        if now_ms.is_multiple_of(self.disk_period_ms) {
            process.threads.step(now_ms);
        }
        if self.disk.has_lost_power() {
            return;
        }
        process.runtime.block_on(async { tokio::time::sleep(Duration::from_millis(1)).await });
        if let Start::UnderWay(started) = &mut process.start
            && started.is_finished()
        {
            process.start = match process.runtime.block_on(started) {
                Ok(Some(Ok(node))) => Start::Done(node),
                Ok(Some(Err(error))) => Start::Failed(error.to_string()),
                Ok(None) => Start::Failed("its caller went away".to_owned()),
                Err(error) => Start::Failed(error.to_string()),
            };
        }
    }

    /// Whether there is a process, stopped or not.
    pub fn has_process(&self) -> bool {
        self.process.is_some()
    }

    /// The node, if its process has started and is not stopped.
    pub fn node(&self) -> Option<&Node> {
        match self.process.as_ref().filter(|process| process.stopped_ms.is_none())?.start {
            Start::Done(ref node) => Some(node),
            Start::UnderWay(_) | Start::Failed(_) => None,
        }
    }

    /// Looks at the node with the clock of its process. Outside of this, a node that reads the time gets the real one.
    pub fn with_node<T>(&self, look: impl FnOnce(&Node) -> T) -> Option<T> {
        let _entered = self.process.as_ref()?.runtime.enter();
        self.node().map(look)
    }

    /// The node, if its process has started, stopped or not.
    pub fn any_node(&self) -> Option<&Node> {
        match &self.process.as_ref()?.start {
            Start::Done(node) => Some(node),
            Start::UnderWay(_) | Start::Failed(_) => None,
        }
    }

    /// Whether the start of its node has not returned yet.
    pub fn is_starting(&self) -> bool {
        self.process.as_ref().is_some_and(|process| matches!(process.start, Start::UnderWay(_)))
    }

    /// Why the process did not start.
    pub fn start_error(&self) -> Option<&str> {
        match &self.process.as_ref()?.start {
            Start::Failed(error) => Some(error),
            Start::UnderWay(_) | Start::Done(_) => None,
        }
    }

    /// Runs a task in the process, if the node has started; the task dies with the process.
    pub fn spawn<T, F>(&self, act: impl FnOnce(Node) -> F) -> Option<JoinHandle<T>>
    where
        T: Send + 'static,
        F: Future<Output = T> + Send + 'static,
    {
        let process = self.process.as_ref()?;
        let _entered = process.runtime.enter();
        match &process.start {
            Start::Done(node) => Some(process.runtime.spawn(act(node.clone()))),
            Start::UnderWay(_) | Start::Failed(_) => None,
        }
    }

    /// Makes every disk operation slower.
    pub fn slow_down(&self, slow_ms: u64) {
        if let Some(process) = &self.process {
            process.threads.slow_down(slow_ms);
        }
    }

    /// Stops the process where it is.
    pub fn stop(&mut self) {
        if let Some(process) = &mut self.process {
            process.stopped_ms.get_or_insert(0);
        }
    }

    /// Whether the process is stopped.
    pub fn is_stopped(&self) -> bool {
        self.process.as_ref().is_some_and(|process| process.stopped_ms.is_some())
    }

    /// Resumes a stopped process; its clock has advanced meanwhile.
    pub fn resume(&mut self) {
        if let Some(process) = &mut self.process
            && let Some(stopped_ms) = process.stopped_ms.take()
        {
            let stopped = Duration::from_millis(stopped_ms);
            process.runtime.block_on(async { tokio::time::advance(stopped).await });
        }
    }

    /// Kills the process.
    pub fn kill(&mut self) {
        self.network.wires().process_died(self.number);
        self.end_process();
    }

    /// Cuts the machine's power.
    pub fn lose_power(&mut self) {
        self.network.wires().power_failed(self.number);
        self.end_process();
        self.disk.lose_power();
        self.boots += 1;
    }

    /// Gives the machine power again; its process is started as after a kill.
    pub fn power_up(&mut self) {
        self.network.wires().power_returned(self.number);
    }

    /// Ends the process. Nothing that its destructors do reaches the disk or the network any more.
    fn end_process(&mut self) {
        let Some(Process { runtime, alive, threads, start, .. }) = self.process.take() else { return };
        alive.store(false, Ordering::Relaxed);
        threads.kill();
        let remains = match &start {
            Start::Done(node) => Some(node.die()),
            Start::UnderWay(_) | Start::Failed(_) => None,
        };
        drop(runtime);
        if let Some(remains) = remains {
            remains.bury();
        }
    }
}

fn own_name(number: Host) -> NodeName {
    format!("n{}@localhost", number + 1).parse().expect("a name is name@host")
}

fn address(number: Host, moves: u16) -> SocketAddr {
    SocketAddr::from(([127, 0, 0, number as u8 + 1], 7100 + moves))
}

impl Drop for Machine {
    fn drop(&mut self) {
        self.end_process();
    }
}
