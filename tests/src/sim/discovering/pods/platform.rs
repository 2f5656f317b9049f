//! Starts and stops pods, as Kubernetes does.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::ops::Range;
use std::time::Duration;

use futures::FutureExt as _;
use tabularaft::Node;
use tabularaft::discovery::Form;
use tabularaft::error::MembershipError;
use tokio::task::JoinHandle;

use crate::sim::discovering::harness::Fleet;
use crate::sim::network::Host;
use crate::sim::random::Random;
use crate::tables::DiscWord;

pub(super) const VOTERS: Range<Host> = 0..3;
pub(super) const EDGES: Range<Host> = 3..8;
/// How long a host name leads to its former address.
pub(super) const CACHED_MS: u64 = 30_000;
const DOWN_AFTER_MS: u64 = 12_000;
/// Hardly more than there are pods, so that the addresses are soon reused.
const ADDRESSES: u8 = 10;
const SERVE_FOR: Duration = Duration::from_secs(1);
const WAIT_AT_MOST: Duration = Duration::from_secs(3_600);

pub(super) struct Platform {
    pub(super) fleet: Fleet,
    pub(super) random: Random,
    /// The addresses of the pods that exist.
    pub(super) pods: BTreeMap<Host, SocketAddr>,
    /// Whether the discovery lists IP addresses. Otherwise it lists the voters' host names.
    pub(super) lists_addresses: bool,
    /// Counts the disposable pods, each of which has a new name.
    edges_started: u64,
    pub(super) acknowledged: u64,
}

impl Platform {
    pub(super) fn new(seed: u64) -> Self {
        let mut fleet = Fleet::new(seed, EDGES.end, Form::Expect(VOTERS.len() as u32));
        fleet.config.membership.down_after_ms = Some(DOWN_AFTER_MS);
        fleet.registry.listing().addresses.clear();
        (0..EDGES.end).for_each(|host| fleet.world.network.wires().assign_address(host, None));

        Self {
            fleet,
            random: Random::new(seed, "pods"),
            pods: BTreeMap::new(),
            lists_addresses: seed.is_multiple_of(2),
            edges_started: 0,
            acknowledged: 0,
        }
    }

    /// Starts the voters, and creates a table.
    pub(super) fn form(&mut self) -> Result<(), String> {
        VOTERS.for_each(|host| self.start_voter(host, 0));
        self.await_members()?;
        self.run(0, async |node| node.create_table::<DiscWord>().await)?
            .map_err(|error| error.to_string())?;
        self.write(0)
    }

    pub(super) fn start_voter(&mut self, host: Host, cached_ms: u64) {
        let address = self.place(host, None);
        self.fleet.world.network.wires().set_name(&host_name(host), address, cached_ms);
        self.fleet.start_with(host, |builder| builder.advertise(host_name(host)));
    }

    /// Starts a disposable member, at this address if one is given.
    pub(super) fn start_edge(&mut self, host: Host, address: Option<SocketAddr>) {
        self.edges_started += 1;
        self.fleet.world.machine(host).name =
            format!("edge{}@localhost", self.edges_started).parse().expect("it is name@host");
        self.place(host, address);
        self.fleet.start_with(host, |builder| builder.disposable());
    }

    /// Gives the pod an address, and lists it.
    pub(super) fn place(&mut self, host: Host, address: Option<SocketAddr>) -> SocketAddr {
        let all = (1..=ADDRESSES).map(|last| SocketAddr::from(([127, 0, 0, last], 7100)));
        let free: Vec<_> = all.filter(|address| self.pods.values().all(|used| used != address)).collect();
        let address =
            address.or_else(|| self.random.pick(&free).copied()).expect("there are enough addresses");

        self.pods.insert(host, address);
        self.fleet.world.machine(host).address = address;
        self.fleet.world.network.wires().assign_address(host, Some(address));
        self.list();
        address
    }

    /// Kills the process, and returns the address that is free now.
    pub(super) fn delete(&mut self, host: Host) -> Option<SocketAddr> {
        self.fleet.world.machine(host).kill();
        self.fleet.world.network.wires().assign_address(host, None);
        let address = self.pods.remove(&host);
        self.list();
        address
    }

    fn list(&mut self) {
        self.fleet.registry.listing().addresses = match self.lists_addresses {
            true => self.pods.values().map(ToString::to_string).collect(),
            false => VOTERS.map(host_name).collect(),
        };
    }

    /// Begins the pod's hook.
    pub(super) fn prepare_stop(
        &mut self,
        host: Host,
    ) -> Result<JoinHandle<Result<(), MembershipError>>, String> {
        let hook = self
            .fleet
            .world
            .machine(host)
            .spawn(async |node| node.prepare_stop(SERVE_FOR, WAIT_AT_MOST).await);
        hook.ok_or_else(|| format!("machine {host} has no node"))
    }

    /// Waits for the hook, sends SIGTERM, and deletes the pod.
    pub(super) fn finish_stop(
        &mut self,
        host: Host,
        hook: JoinHandle<Result<(), MembershipError>>,
    ) -> Result<(), String> {
        self.fleet.try_until("the hook has ended", |_| hook.is_finished())?;
        match hook.now_or_never() {
            Some(Ok(Ok(()))) => {}
            other => return Err(format!("the hook of machine {host} has failed: {other:?}")),
        }

        self.run(host, async |node| node.shutdown().await)?;
        self.delete(host);
        Ok(())
    }

    pub(super) fn stop(&mut self, host: Host) -> Result<(), String> {
        let hook = self.prepare_stop(host)?;
        self.finish_stop(host, hook)
    }

    pub(super) fn edges(&self) -> Vec<Host> {
        EDGES.filter(|host| self.pods.contains_key(host)).collect()
    }

    pub(super) fn run<F: Future<Output: Send> + Send + 'static>(
        &mut self,
        host: Host,
        task: impl FnOnce(Node) -> F,
    ) -> Result<F::Output, String> {
        let task = self.fleet.world.machine(host).spawn(task).ok_or("the node does not run")?;
        self.fleet.try_until("the call has ended", |_| task.is_finished())?;
        task.now_or_never().and_then(Result::ok).ok_or_else(|| "the call has panicked".to_owned())
    }

    /// One attempt must be enough.
    pub(super) fn write(&mut self, host: Host) -> Result<(), String> {
        let word = DiscWord::new(self.acknowledged, "x");
        let written = self.run(host, async move |node| {
            let words = node.table::<DiscWord>().map_err(|error| error.to_string())?;
            words.insert(&word).await.map(drop).map_err(|error| error.to_string())
        })?;

        written.map_err(|why| format!("a write on machine {host} fails: {why}"))?;
        self.acknowledged += 1;
        Ok(())
    }
}

pub(super) fn host_name(host: Host) -> String {
    format!("voter-{host}.test:7100")
}
