//! The machines of all clusters, their crashes and losses, and the observer who tells the oracle who serves each slot.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::ops::Range;
use std::sync::Arc;

use parking_lot::Mutex;
use tabularaft::internal::store::View;
use tabularaft::{Node, NodeConfig};
use tabularaft_shards::run_mover;

use super::callers::Outside;
use super::inspection::{Inspector, StoredCatalog};
use super::ledger::{Histories, OWNERS};
use super::ownership::{Name, Ownership};
use super::records::slot_of_owner;
use crate::sim::driver::{Simulation, WorldDriver};
use crate::sim::network::Host;
use crate::sim::random::Random;
use crate::sim::restores;

/// The clusters that a run may have. Each has three machines of its own, and one more for drills.
pub(super) const NAMES: [Name; 4] = ["a", "b", "c", "home"];
const MACHINES_PER_NAME: usize = 4;
/// The machine of the callers and the operator. It never fails.
pub(super) const OUTSIDE: Host = NAMES.len() * MACHINES_PER_NAME;

/// A cluster of the production.
#[derive(Default)]
pub(super) struct Cluster {
    pub(super) hosts: Vec<Host>,
    /// The state of the backup or the survivor that it was made from, until the next audit.
    pub(super) origin: Option<Histories>,
    inspector: Inspector,
}

pub(super) struct Site {
    pub(super) world: WorldDriver,
    pub(super) random: Random,
    pub(super) outside: Arc<Mutex<Outside>>,
    /// `"a"` if the home is a shard too.
    pub(super) home: Name,
    pub(super) clusters: BTreeMap<Name, Cluster>,
    pub(super) ownership: Ownership,
    pub(super) catalog: StoredCatalog,
    /// Where the records come from that the operator is giving to slots without a holder.
    pub(super) filling: Option<Histories>,
    /// The processes that offer a mover.
    movers: BTreeSet<(Host, u64)>,
}

/// The machines on which a cluster of this name may run in production.
pub(super) fn machines_of(name: Name) -> Range<Host> {
    let first =
        NAMES.iter().position(|known| *known == name).expect("the name is listed") * MACHINES_PER_NAME;
    first..first + MACHINES_PER_NAME - 1
}

pub(super) fn drill_machine_of(name: Name) -> Host {
    machines_of(name).end
}

/// The mover waits this long for a lost shard, and simulated time costs real time.
fn config() -> NodeConfig {
    NodeConfig { write_timeout_ms: 1_000, ..restores::site::config() }
}

impl Site {
    pub(super) fn new(seed: u64, home: Name) -> Self {
        let mut world = WorldDriver::new(seed, OUTSIDE + 1, config());
        world.machine(OUTSIDE).is_diskless = true;
        Self {
            world,
            random: Random::new(seed, "site"),
            outside: Arc::default(),
            home,
            clusters: BTreeMap::new(),
            ownership: Ownership::new((0..OWNERS).map(|owner| (owner, slot_of_owner(owner))).collect()),
            catalog: StoredCatalog::default(),
            filling: None,
            movers: BTreeSet::new(),
        }
    }

    pub(super) fn note(&mut self, what: impl Display) {
        self.world.note(what);
    }

    pub(super) fn hosts(&self, name: Name) -> Vec<Host> {
        self.clusters.get(name).map(|cluster| cluster.hosts.clone()).unwrap_or_default()
    }

    pub(super) fn any_host(&mut self, name: Name) -> Host {
        let hosts = self.hosts(name);
        *self.random.pick(&hosts).expect("the cluster runs")
    }

    pub(super) fn addresses(&self, hosts: &[Host]) -> Vec<String> {
        let machines = hosts.iter().filter_map(|host| self.world.machines().get(*host));
        machines.map(|machine| machine.address.to_string()).collect()
    }

    pub(super) fn seeds(&self, name: Name) -> Vec<String> {
        self.addresses(&self.hosts(name))
    }

    pub(super) fn view_at(&self, host: Host) -> Option<Arc<View>> {
        self.world.machines().get(host)?.with_node(Node::store_view)?
    }

    /// The newest state that a node of the cluster has.
    pub(super) fn view(&self, name: Name) -> Option<Arc<View>> {
        let views = self.clusters.get(name)?.hosts.iter().filter_map(|host| self.view_at(*host));
        views.max_by_key(|view| view.applied_index())
    }

    /// Starts a node on its machine's disk. On an empty disk the node joins `peer`, or founds a cluster.
    pub(super) fn start(&mut self, host: Host, peer: Option<Host>) {
        let peer = peer.map(|peer| self.world.machine(peer).address.to_string());
        self.world.machine(host).start(u64::MAX, |builder| {
            let builder = builder.config(config());
            match peer {
                Some(peer) => builder.join(peer),
                None => builder,
            }
        });
    }

    /// Waits until these nodes are ready, in clusters with this many voters.
    pub(super) fn await_ready(&mut self, hosts: &[Host], voters: usize) -> Result<(), String> {
        let is_sound = |node: &Node| node.is_ready() && node.voters().len() == voters;
        self.wait("the nodes are ready voters", |site| {
            let mut machines = hosts.iter().filter_map(|host| site.world.machines().get(*host));
            machines.all(|machine| machine.with_node(is_sound) == Some(true))
        })
    }

    /// From now on, these running nodes are the cluster of this name.
    pub(super) fn enlist(&mut self, name: Name, hosts: Vec<Host>, origin: Option<Histories>) {
        self.clusters.insert(name, Cluster { hosts, origin, ..Cluster::default() });
    }

    /// Founds an empty cluster of one node, perhaps at the address of a lost node.
    pub(super) fn found(&mut self, name: Name) -> Result<(), String> {
        let host = self.random_machine_of(name);
        self.start(host, None);
        self.enlist(name, vec![host], None);
        self.await_ready(&[host], 1)
    }

    pub(super) fn random_machine_of(&mut self, name: Name) -> Host {
        let machines = machines_of(name);
        machines.start + self.random.below(machines.len() as u64) as Host
    }

    /// Kills and restarts one node of a cluster, or all of its nodes.
    pub(super) fn crash(&mut self, name: Name) -> Result<(), String> {
        let hosts = self.hosts(name);
        let victims = if self.random.once_in(3) { hosts.clone() } else { vec![self.any_host(name)] };
        let loses_power = self.random.once_in(4);
        self.note(format!(
            "crash of {name} on the machines {victims:?}, with a loss of power: {loses_power}"
        ));
        self.outside.lock().count("crashes", 1);
        if victims == hosts {
            for owner in self.ownership.owners_in_memory_of(name) {
                self.outside.lock().ledger.histories.lose_memory(owner);
            }
        }

        if loses_power && victims == hosts {
            self.world.expect_blackout();
        }
        for &host in &victims {
            if loses_power {
                self.world.machine(host).lose_power();
                self.world.machine(host).power_up();
            }
            self.world.machine(host).kill();
            self.start(host, None);
        }
        self.await_ready(&hosts, hosts.len())
    }

    /// Sometimes lets a fault of the network or of a disk strike a cluster within `within_ms`.
    pub(super) fn maybe_disturb(&mut self, within_ms: u64) -> bool {
        let victims: Vec<Host> = self.clusters.values().flat_map(|cluster| cluster.hosts.clone()).collect();
        let is_disturbed = self.world.maybe_disturb(&victims, OUTSIDE, within_ms);
        self.outside.lock().count("disturbed commands", u64::from(is_disturbed));
        is_disturbed
    }

    /// Waits until that fault has ended, and all clusters are ready again.
    pub(super) fn await_calm(&mut self) -> Result<(), String> {
        self.wait("the fault is over", |site| site.world.is_calm())?;
        for name in NAMES {
            let hosts = self.hosts(name);
            self.await_ready(&hosts, hosts.len())?;
        }
        Ok(())
    }

    /// Ends a cluster for good.
    pub(super) fn lose(&mut self, name: Name) {
        self.note(format!("cluster {name} is lost"));
        for host in self.hosts(name) {
            self.erase(host);
        }
        self.clusters.remove(name);
        for (owner, moved_ms) in self.ownership.lose(name) {
            self.outside.lock().ledger.lose(owner, moved_ms);
        }
    }

    pub(super) fn erase(&mut self, host: Host) {
        self.world.machine(host).kill();
        self.world.machine(host).disk.wipe();
    }

    /// Returns whether the cluster's slots or its list of shards may have changed.
    fn inspect(&mut self, name: Name) -> bool {
        let Some(view) = self.view(name) else { return false };
        let Some(Cluster { inspector, .. }) = self.clusters.get_mut(name) else { return false };
        if !inspector.advance(&view) {
            return false;
        }

        let holding = inspector.changed_holding(&view);
        let catalog = inspector.changed_catalog(&view);
        let has_changed = holding.is_some() || catalog.is_some();
        self.ownership.holdings.extend(holding.map(|holding| (name, holding)));
        if let Some(catalog) = catalog {
            self.ownership.listed.extend(catalog.cluster_ids());
            self.catalog = catalog;
        }
        if name == self.home {
            self.hosts(name).into_iter().for_each(|host| self.offer_mover(host));
        }
        has_changed
    }

    /// Spawns the mover once the node has a catalog. An earlier mover would sleep for a second before it looked again.
    pub(super) fn offer_mover(&mut self, host: Host) {
        let has_catalog =
            self.view_at(host).is_some_and(|view| view.schema().table("shards.catalog").is_some());
        let machine = self.world.machine(host);
        if has_catalog && self.movers.insert((host, machine.starts)) {
            drop(machine.spawn(run_mover));
        }
    }

    fn follow_servers(&mut self) -> Result<(), String> {
        let mut served = Vec::new();
        for (owner, name) in self.ownership.update(self.world.now_ms())? {
            let origin = self.filling.as_ref().or_else(|| self.clusters.get(name)?.origin.as_ref());
            let was_lost = self.outside.lock().ledger.serve(owner, origin);
            let what = match (was_lost, origin) {
                (false, _) => "owners that moved",
                (true, None) => "lost owners that a survivor had",
                (true, Some(_)) => "lost owners that went back in time",
            };
            self.outside.lock().count(what, 1);
            served.push(format!("{owner} at {name}"));
        }
        if !served.is_empty() {
            self.note(format!("owners are served: {}", served.join(", ")));
        }
        Ok(())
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

        // All clusters first: the source of a move and its target may have changed within one tick.
        let mut has_changed = false;
        for name in NAMES {
            has_changed |= self.inspect(name);
        }
        if has_changed { self.follow_servers() } else { Ok(()) }
    }
}
