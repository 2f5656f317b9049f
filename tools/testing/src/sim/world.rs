//! All machines, the network between them, and the one clock.

use std::collections::{BTreeMap, BTreeSet};

use tabularaft::internal::simulation;
use tabularaft::{LocalData, Node, NodeBuilder, NodeConfig, TableName};

use super::clock::{Clock, note_running};
use super::machine::Machine;
use super::network::{Host, SimNetwork};
use super::pace::Pace;
use super::random::Random;

/// The time of day at which every simulation begins: some moment in 2026, in milliseconds since 1970.
const BEGINNING_UNIX_MS: u64 = 1_790_000_000_000;

/// A simulated world. It owns the time and the randomness of its thread as long as it exists.
pub struct World {
    clock: Clock,
    pub network: SimNetwork,
    machines: Vec<Machine>,
    /// The machine of clients that are no members. The faults of all machines spare it.
    pub client_machine: Option<Machine>,
    config: NodeConfig,
    /// Machines whose nodes never vote.
    pub learners: BTreeSet<Host>,
    /// The `hold_only` lists with which some of the learners start.
    pub hold_only: BTreeMap<Host, Vec<TableName>>,
    /// By how much the time of day is off.
    day_offset_ms: i64,
    /// By how much more the clocks of single machines are off.
    pub skews_ms: BTreeMap<Host, i64>,
}

impl World {
    /// A world of `machines` machines, none of them running yet.
    pub fn new(seed: u64, machines: usize, config: NodeConfig) -> Self {
        simulation::begin(seed);
        let network = SimNetwork::new(Random::new(seed, "network"));
        let machines = (0..machines).map(|number| Machine::new(number, seed, &network)).collect();
        let mut world = Self {
            clock: Clock::default(),
            network,
            machines,
            client_machine: None,
            config,
            learners: BTreeSet::new(),
            hold_only: BTreeMap::new(),
            day_offset_ms: 0,
            skews_ms: BTreeMap::new(),
        };
        world.set_day();
        world
    }

    pub fn clock(&self) -> Clock {
        self.clock.clone()
    }

    pub fn now_ms(&self) -> u64 {
        self.clock.now_ms()
    }

    pub fn machines(&self) -> &[Machine] {
        &self.machines
    }

    /// # Panics
    ///
    /// When there is no such machine.
    pub fn machine(&mut self, host: Host) -> &mut Machine {
        self.machines.get_mut(host).unwrap_or_else(|| panic!("there is no machine {host}"))
    }

    /// The nodes that run, with their machines' numbers.
    pub fn nodes(&self) -> impl Iterator<Item = (Host, &Node)> {
        self.machines.iter().filter_map(|machine| Some((machine.number, machine.node()?)))
    }

    /// The machine whose node leads a majority.
    pub fn leader(&self) -> Option<Host> {
        self.machines.iter().position(|machine| machine.with_node(Node::is_leader) == Some(true))
    }

    /// Starts a machine's process with what is on its disk; a new one founds a cluster, or joins that of `join`.
    pub fn start(&mut self, host: Host, join: Option<Host>) {
        let adapt = self.options(host, join);
        self.machine(host).start(u64::MAX, adapt);
    }

    /// The same, but the start is dropped after `polls` polls.
    pub fn start_and_leave(&mut self, host: Host, join: Option<Host>, polls: u64) {
        let adapt = self.options(host, join);
        self.machine(host).start(polls, adapt);
    }

    /// Starts another node in the process of one that did not start.
    pub fn start_again(&mut self, host: Host, join: Option<Host>) {
        let adapt = self.options(host, join);
        self.machine(host).start_again(adapt);
    }

    fn options(&self, host: Host, join: Option<Host>) -> impl FnOnce(NodeBuilder) -> NodeBuilder + use<> {
        let config = NodeConfig { voter: !self.learners.contains(&host), ..self.config.clone() };
        let peer = join.and_then(|host| self.machines.get(host)).map(|peer| peer.address.to_string());
        let hold_only = self.hold_only.get(&host).filter(|_| !config.voter).cloned();
        |builder: NodeBuilder| {
            let mut builder = builder.config(config);
            if let Some(tables) = hold_only {
                builder = builder.hold_only(tables);
            }
            match peer {
                // Only a node that was removed, or has left, has anything to lose.
                Some(peer) => builder.join(peer).on_local_data(LocalData::Discard),
                None => builder,
            }
        }
    }

    /// Simulates one millisecond on all machines.
    pub fn tick(&mut self) {
        let now_ms = self.clock.tick();
        let unix_ms = self.unix_ms();
        self.network.wires().advance(now_ms);
        for machine in self.machines.iter_mut().chain(&mut self.client_machine) {
            simulation::set_unix_ms(
                unix_ms.saturating_add_signed(*self.skews_ms.get(&machine.number).unwrap_or(&0)),
            );
            note_running(now_ms, machine.number);
            machine.tick(now_ms);
        }
        self.set_day();
    }

    /// Lets time pass until `is_so` holds, or until `within_ms` are over. Returns whether it holds.
    pub fn wait(&mut self, within_ms: u64, mut is_so: impl FnMut(&Self) -> bool) -> bool {
        let deadline = self.now_ms() + within_ms;
        loop {
            if is_so(self) {
                return true;
            }
            if self.now_ms() >= deadline {
                return false;
            }
            self.tick();
        }
    }

    /// Cuts all links between these machines and the others.
    pub fn partition(&mut self, cut: &[Host]) {
        let mut wires = self.network.wires();
        for host in 0..self.machines().len() {
            for other in cut.iter().filter(|_| !cut.contains(&host)) {
                wires.block(host, *other);
                wires.block(*other, host);
            }
        }
    }

    /// Delays each packet between this machine and the others, until [`Wires::widen`](super::network::Wires::widen).
    pub fn lag(&mut self, host: Host, delay_ms: u64) {
        for other in (0..self.machines.len()).filter(|other| *other != host) {
            self.network.wires().paces.set(host, other, Some(Pace { bytes_per_ms: u64::MAX, delay_ms }));
        }
    }

    /// Leaves links only from one machine to each other one.
    pub fn cut_to_star(&mut self, center: Host) {
        let mut wires = self.network.wires();
        let others = || (0..self.machines.len()).filter(|host| *host != center);
        for (from, to) in others().flat_map(|from| others().map(move |to| (from, to))) {
            if from != to {
                wires.block(from, to);
            }
        }
    }

    /// Lets the time of day jump.
    pub fn jump(&mut self, by_ms: i64) {
        self.day_offset_ms += by_ms;
        self.set_day();
    }

    /// The time of day of a machine without skew, in milliseconds since 1970.
    pub fn unix_ms(&self) -> u64 {
        (BEGINNING_UNIX_MS + self.now_ms()).saturating_add_signed(self.day_offset_ms)
    }

    fn set_day(&mut self) {
        simulation::set_unix_ms(self.unix_ms());
    }
}

impl Drop for World {
    fn drop(&mut self) {
        // Nodes draw random numbers while they end, too.
        self.machines.clear();
        self.client_machine = None;
        simulation::end();
    }
}
