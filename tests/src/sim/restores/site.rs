//! The machines of one cluster, the build that each runs, and their crashes.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use parking_lot::Mutex;
use tabularaft::admin::{AdminClient, AdminError};
use tabularaft::discovery::Form;
use tabularaft::internal::gateway::Link;
use tabularaft::internal::wire::{AdminReply, AdminRequest};
use tabularaft::{LocalData, Node, NodeConfig};

use super::builds::Build;
use super::clients::{Activity, Application, Outside};
use crate::sim::driver::{Simulation, WorldDriver};
use crate::sim::network::Host;
use crate::sim::random::Random;

/// About the time that a restore takes for each node.
const DISTURBED_WITHIN_MS: u64 = 25;

/// The application of one machine.
struct Seat {
    build: Build,
    /// `None` until the application runs in the machine's present process.
    activity: Option<Arc<Mutex<Activity>>>,
}

pub(super) struct Site {
    pub(super) world: WorldDriver,
    pub(super) random: Random,
    pub(super) outside: Arc<Mutex<Outside>>,
    /// Whether the application starts beside each node. Otherwise the nodes run alone, as under `node run`.
    pub(super) runs_application: bool,
    seats: Vec<Seat>,
    /// When the next crash happens.
    crash_ms: Option<u64>,
}

pub(in crate::sim) fn config() -> NodeConfig {
    NodeConfig {
        heartbeat_ms: 75,
        election_ms: 300,
        write_timeout_ms: 3_000,
        checkpoint_bytes: 64 * 1024,
        log_keep_bytes: 1 << 20,
        ram_grace_ms: 300,
        lock_lease_ms: Some(1_200),
        ..NodeConfig::default()
    }
}

impl Site {
    pub(super) fn new(seed: u64, machines: usize, build: Build) -> Self {
        Self {
            world: WorldDriver::new(seed, machines, config()),
            random: Random::new(seed, "site"),
            outside: Arc::default(),
            runs_application: true,
            seats: (0..machines).map(|_| Seat { build, activity: None }).collect(),
            crash_ms: None,
        }
    }

    pub(super) fn hosts(&self) -> std::ops::Range<Host> {
        0..self.seats.len()
    }

    pub(super) fn any_host(&mut self) -> Host {
        self.random.below(self.seats.len() as u64) as Host
    }

    pub(super) fn build(&self, host: Host) -> Build {
        self.seats.get(host).expect("each machine has a seat").build
    }

    pub(super) fn builds(&self) -> Vec<Build> {
        self.seats.iter().map(|seat| seat.build).collect()
    }

    pub(super) fn activity(&self, host: Host) -> Activity {
        let activity = self.seats.get(host).and_then(|seat| seat.activity.as_ref());
        activity.map_or(Activity::Starting, |activity| activity.lock().clone())
    }

    pub(super) fn note(&mut self, what: impl std::fmt::Display) {
        self.world.note(what);
    }

    /// Starts a node on its machine's disk. On an empty disk the node joins `peer`, or founds a cluster.
    pub(super) fn start(&mut self, host: Host, peer: Option<Host>) {
        let peer = peer.map(|peer| self.world.machine(peer).address.to_string());
        self.world.machine(host).start(u64::MAX, |builder| {
            let builder = builder.config(config());
            match peer {
                Some(peer) => builder.join(peer).on_local_data(LocalData::Discard),
                None => builder,
            }
        });
    }

    /// Starts a node that forms a cluster only on a command.
    pub(super) fn start_waiting(&mut self, host: Host) {
        self.world.machine(host).start(u64::MAX, |builder| builder.config(config()).form(Form::Never));
    }

    pub(super) fn cut_power(&mut self, host: Host) {
        self.world.machine(host).lose_power();
        self.world.machine(host).power_up();
    }

    pub(super) fn kill(&mut self, host: Host) {
        let has_ready_peer =
            self.hosts().any(|peer| peer != host && self.look(peer, Node::is_ready) == Some(true));
        self.outside.lock().ledger.history.has_lost_memory |= !has_ready_peer;

        self.world.machine(host).kill();
        self.seat(host).activity = None;
    }

    pub(super) fn restart_with(&mut self, host: Host, build: Build) {
        self.kill(host);
        self.seat(host).build = build;
        self.start(host, None);
    }

    fn seat(&mut self, host: Host) -> &mut Seat {
        self.seats.get_mut(host).expect("each machine has a seat")
    }

    /// Ends all processes, and empties all disks.
    pub(super) fn lose_everything(&mut self) {
        for host in self.hosts() {
            self.kill(host);
            self.world.machine(host).disk.wipe();
        }
    }

    /// Starts the first node of a cluster, and waits until the node is ready.
    pub(super) fn start_first(&mut self, host: Host) -> Result<(), String> {
        self.start(host, None);
        self.wait("the first node is ready", |site| site.look(host, Node::is_ready) == Some(true))
    }

    /// Lets all other machines join the first node, each with an empty disk.
    pub(super) fn join_others(&mut self, first: Host) -> Result<(), String> {
        for host in self.hosts().filter(|host| *host != first) {
            self.start(host, Some(first));
            self.wait("a node joins", |site| site.look(host, |_| ()).is_some())?;
        }
        self.await_cluster()
    }

    /// Waits until every node is a ready voter.
    pub(super) fn await_cluster(&mut self) -> Result<(), String> {
        let size = self.seats.len();
        let is_sound = |node: &Node| node.is_ready() && node.voters().len() == size;
        self.wait("all nodes are ready voters", |site| {
            site.crash_ms.is_none()
                && site.world.is_calm()
                && site.hosts().all(|host| site.look(host, is_sound) == Some(true))
        })
    }

    pub(super) fn look<T>(&self, host: Host, look: impl FnOnce(&Node) -> T) -> Option<T> {
        self.world.machines().get(host)?.with_node(look)
    }

    pub(super) fn plan_crash(&mut self) {
        let within_ms = if self.random.once_in(2) { 15 } else { 80 };
        self.crash_ms = Some(self.world.now_ms() + self.random.between(1, within_ms));
    }

    /// Sometimes lets a fault of the network or of a disk strike the command that begins next at `caller`.
    pub(super) fn maybe_disturb(&mut self, caller: Host) -> bool {
        // A crash restarts its node at once, which a failing disk would prevent.
        if self.crash_ms.is_some() {
            return false;
        }

        let running: Vec<Host> = self.world.nodes().map(|(host, _)| host).collect();
        let is_disturbed =
            self.world.maybe_disturb(&running, caller, DISTURBED_WITHIN_MS * running.len() as u64);
        self.outside.lock().count("disturbed commands", u64::from(is_disturbed));
        is_disturbed
    }

    fn crash(&mut self) {
        let victims: Vec<Host> =
            if self.random.once_in(4) { self.hosts().collect() } else { vec![self.any_host()] };
        let loses_power = self.random.once_in(4);
        self.note(format!("crash of the machines {victims:?}, with a loss of power: {loses_power}"));
        self.outside.lock().count("crashes", 1);
        if loses_power && victims.len() == self.seats.len() {
            self.world.expect_blackout();
        }
        for &host in &victims {
            if loses_power {
                self.cut_power(host);
            }
            self.kill(host);
        }
        for host in victims {
            self.start(host, None);
        }
    }

    fn start_application(&mut self, host: Host) {
        let has_node = self.world.machine(host).node().is_some();
        if !self.runs_application || !has_node || self.seat(host).activity.is_some() {
            return;
        }

        let application = Application {
            build: self.build(host),
            activity: Arc::new(Mutex::new(Activity::Starting)),
            outside: Arc::clone(&self.outside),
            clock: self.world.clock(),
            random: Random::new(self.random.below(u64::MAX), "application"),
        };
        self.seat(host).activity = Some(Arc::clone(&application.activity));
        drop(self.world.machine(host).spawn(|node| application.run(node)));
    }

    pub(super) fn pass_up_to(&mut self, ms_max: u64) -> Result<(), String> {
        let ms = self.random.between(1, ms_max);
        self.pass(ms)
    }
}

impl Simulation for Site {
    const PATIENCE_MS: u64 = 40_000;

    fn driver(&mut self) -> &mut WorldDriver {
        &mut self.world
    }

    fn after_tick(&mut self) -> Result<(), String> {
        self.outside.lock().unix_ms = self.world.unix_ms();
        if self.crash_ms.take_if(|at_ms| *at_ms <= self.world.now_ms()).is_some() {
            self.crash();
        }
        for host in self.hosts() {
            if let Some(error) = self.world.machine(host).start_error() {
                return Err(format!("the node of machine {host} does not start: {error}"));
            }
            self.start_application(host);
        }
        self.outside.lock().ledger.violation.take().map_or(Ok(()), Err)
    }

    fn diagnosis(&mut self) -> String {
        let applications: Vec<_> = self.hosts().map(|host| (self.build(host), self.activity(host))).collect();
        format!("{}\nthe applications are {applications:?}", self.world.diagnosis())
    }
}

/// The way of `store-admin` to a node, without a connection.
pub(super) fn admin_client(node: Node) -> AdminClient {
    AdminClient::over(AdminLink(node), "simulated", Duration::from_secs(10))
}

struct AdminLink(Node);

impl Link for AdminLink {
    fn ask<'a>(&'a self, request: &'a AdminRequest) -> BoxFuture<'a, Result<AdminReply, AdminError>> {
        Box::pin(self.0.administer(request))
    }
}
