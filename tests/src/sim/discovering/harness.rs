//! Machines whose nodes are started with a discovery and an observer.

use std::collections::BTreeSet;

use tabularaft::discovery::Form;
use tabularaft::{MemberStatus, Node, NodeBuilder, NodeConfig};

use super::observer::Observer;
use super::registry::Registry;
use crate::sim::driver::{Simulation as _, WorldDriver};
use crate::sim::network::Host;

const LOOK_EVERY_MS: u64 = 10;
const TIMEOUT_MS: u64 = 180_000;

pub(super) struct Fleet {
    pub(super) world: WorldDriver,
    /// The settings of the nodes that start from now on.
    pub(super) config: NodeConfig,
    pub(super) registry: Registry,
    pub(super) observer: Observer,
    /// The processes that have their observers.
    observed: BTreeSet<(Host, u64)>,
    /// The ids of all clusters that there ever were.
    pub(super) clusters: BTreeSet<u128>,
}

impl Fleet {
    /// Machines that the registry lists, none of them running.
    pub(super) fn new(seed: u64, machines: usize, form: Form) -> Self {
        let mut config = NodeConfig::default();
        config.discovery.form = Some(form);
        let (world, registry) = (WorldDriver::new(seed, machines, config.clone()), Registry::default());
        registry.listing().addresses =
            world.machines().iter().map(|machine| machine.address.to_string()).collect();
        Self {
            world,
            config,
            registry,
            observer: Observer::default(),
            observed: BTreeSet::new(),
            clusters: BTreeSet::new(),
        }
    }

    pub(super) fn start(&mut self, host: Host) {
        self.start_with(host, |builder| builder);
    }

    pub(super) fn start_with(&mut self, host: Host, adapt: impl FnOnce(NodeBuilder) -> NodeBuilder) {
        let (config, registry) = (self.config.clone(), self.registry.clone());
        self.world.machine(host).power_up();
        self.world.machine(host).start(u64::MAX, |builder| adapt(builder.config(config).discovery(registry)));
    }

    /// Kills the process, and lists the machine at a new address.
    pub(super) fn move_away(&mut self, host: Host) {
        let machine = self.world.machine(host);
        machine.kill();
        machine.move_away();
        self.registry.listing().addresses.splice(host..=host, [machine.address.to_string()]);
    }

    /// Lets time pass, and checks the invariants.
    pub(super) fn advance(&mut self, ms: u64) -> Result<(), String> {
        for _ in 0..ms.div_ceil(LOOK_EVERY_MS) {
            self.world.pass(LOOK_EVERY_MS)?;
            self.start_again_after_failed_lookups();
            for machine in self.world.machines() {
                if let Some(why) = machine.start_error() {
                    return Err(format!("{} does not start: {why}", machine.name));
                }
                let Some(node) = machine.node() else { continue };
                self.clusters
                    .extend(node.store_view().and_then(|view| Some(view.system().cluster.as_ref()?.id)));
                let is_removed =
                    |id: &u64| node.store_view().is_some_and(|view| view.system().removal(*id).is_some());
                if machine.with_node(Node::is_leader) == Some(true)
                    && let Some(id) = node.voters().into_iter().find(is_removed)
                {
                    return Err(format!("node {id} is removed, and still a voter"));
                }
                if self.observed.insert((machine.number, machine.starts)) {
                    let voters_min = self.config.membership.autoclean_voters_min as usize;
                    machine.spawn(|node| self.observer.clone().follow(node, voters_min));
                }
            }
        }
        self.observer.observed().violation.clone().map_or(Ok(()), Err)
    }

    /// As a supervisor would. Any other failure of a start fails the run.
    fn start_again_after_failed_lookups(&mut self) {
        for host in 0..self.world.machines().len() {
            if self.world.machine(host).start_error().is_some_and(|why| why.contains("lookup failed")) {
                self.world.machine(host).kill();
                self.start(host);
            }
        }
    }

    /// Returns how long it took.
    pub(super) fn try_until(&mut self, what: &str, holds: impl Fn(&Self) -> bool) -> Result<u64, String> {
        let began_ms = self.world.now_ms();
        while !holds(self) {
            if self.world.now_ms() > began_ms + TIMEOUT_MS {
                let nodes: String = self.world.nodes().map(|(_, node)| diagnosis(node)).collect();
                return Err(format!("not within {TIMEOUT_MS} ms: {what}{nodes}"));
            }
            self.advance(LOOK_EVERY_MS)?;
        }
        Ok(self.world.now_ms() - began_ms)
    }

    /// Whether the first `count` nodes are up, in their present incarnations, and see exactly each other.
    pub(super) fn are_up(&self, count: usize) -> bool {
        let sees_all = |node: &Node| {
            let membership = node.membership().ok()?;
            let (own, running) = (membership.get(node.name())?, node.incarnation()?);
            let is_current = (own.id, own.incarnation) == (running.node, running.starts());
            let are_up = membership.members.iter().all(|member| member.status == MemberStatus::Up);
            let is_whole = is_current && are_up && node.reachability().unreachable.is_empty();
            Some(membership.members).filter(|members| is_whole && members.len() == count)
        };
        let seen: Option<Vec<_>> =
            self.world.machines().iter().take(count).map(|machine| sees_all(machine.node()?)).collect();
        seen.is_some_and(|seen| seen.iter().all(|members| Some(members) == seen.first()))
    }
}

fn diagnosis(node: &Node) -> String {
    let members = node.membership().map(|membership| membership.members).unwrap_or_default();
    let members: Vec<_> = members
        .iter()
        .map(|member| (member.name.name(), member.id, member.incarnation, member.status))
        .collect();
    let (status, unreachable) = (node.discovery_status().borrow().clone(), node.reachability().unreachable);
    format!(
        "\n{} {:?}: {:?} {:?}, leader {:?}, voters {:?}, members {members:?}, unreachable {unreachable:?}",
        node.name(),
        node.incarnation().map(|own| own.to_string()),
        status.phase,
        status.waiting_for,
        node.leader_id(),
        node.voters()
    )
}
