//! The cluster as the faults see it: its members, the healthy ones, and how a fault is applied to them.

mod apply;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tabularaft::internal::simulation::{self, NodeFault};
use tabularaft::schema::Table;
use tabularaft::{Node, NodeName, ReadError};

use super::client_log::ClientLog;
use super::copy_modes::CopyModes;
use super::data_dirs::DataDirs;
use super::driver::WorldDriver;
use super::event_counts::EventCounts;
use super::faults::Situation;
use super::network::Host;
use super::ram_copies::RamCopies;
use super::random::Random;

/// How long to wait before a machine is asked to join again.
const JOIN_EVERY_MS: u64 = 3_000;

/// The world, and the faults that were applied to it.
pub(super) struct FleetState {
    pub(super) world: WorldDriver,
    pub(super) ledger: ClientLog,
    /// How often each kind of fault was applied.
    pub(super) tally: EventCounts,
    random: Random,
    /// The id of the cluster that all nodes belong to in the end.
    pub(super) cluster: u128,
    /// The newest state that any node has shown, for the times at which none runs.
    pub(super) known: Known,
    /// Processes that were noticed to have failed, by the number of their start.
    failed: BTreeSet<(Host, u64)>,
    /// When each machine was last asked to join.
    asked: BTreeMap<Host, u64>,
    pub(super) data_dirs: DataDirs,
    /// The machines whose disk reads do not return.
    pub(super) hung_reads: BTreeSet<Host>,
    ram_copies: RamCopies,
    copy_modes: CopyModes,
}

#[derive(Default)]
pub(super) struct Known {
    /// The term and the index of the last applied entry.
    pub(super) at: (u64, u64),
    pub(super) tables: Vec<Arc<Table>>,
    pub(super) members: BTreeSet<Host>,
    pub(super) voters: BTreeSet<Host>,
}

impl FleetState {
    pub(super) fn new(world: WorldDriver, ledger: ClientLog, random: Random) -> Self {
        Self {
            world,
            ledger,
            tally: EventCounts::default(),
            random,
            cluster: 0,
            known: Known::default(),
            failed: BTreeSet::new(),
            asked: BTreeMap::new(),
            data_dirs: DataDirs::default(),
            hung_reads: BTreeSet::new(),
            ram_copies: RamCopies::default(),
            copy_modes: CopyModes::default(),
        }
    }

    /// Notes the id of the cluster that has formed.
    pub(super) fn begin(&mut self) {
        let standing = self.world.nodes().find_map(|(_, node)| node.standing());
        self.cluster = standing.map_or(0, |standing| standing.cluster);
    }

    /// Continues with the cluster that a recovery has made of this machine. Its log may be behind all that was known.
    pub(super) fn continue_from(&mut self, survivor: Host) {
        self.cluster = self.node(survivor).and_then(Node::standing).map_or(0, |standing| standing.cluster);
        self.known = Known::default();
        self.learn();
    }

    /// Brings [`FleetState::known`] up to date.
    pub(super) fn learn(&mut self) {
        let Some(view) = self.newest().and_then(Node::store_view) else { return };
        let at = view.applied().map_or((0, 0), |at| (at.term, at.index));
        if at > self.known.at {
            let hosts = 0..self.world.machines().len();
            let members =
                hosts.filter(|host| view.system().member_named(&self.name(*host)).is_some()).collect();
            self.known = Known {
                at,
                tables: view.schema().tables().cloned().collect(),
                members,
                voters: self.voters(),
            };
        }
    }

    /// The current roles of the machines.
    pub(super) fn situation(&self) -> Situation {
        let names = self.member_names();
        let is_member = |host: &Host| names.contains(&self.name(*host));
        let hosts = || 0..self.world.machines().len();
        Situation {
            sound: hosts().filter(is_member).filter(|host| self.is_sound(*host)).collect(),
            members: hosts().filter(is_member).collect(),
            voters: self.voters(),
            outside: hosts().filter(|host| !is_member(host)).collect(),
            leader: self.leader(),
            learners: self.world.learners.iter().copied().filter(|host| self.is_sound(*host)).collect(),
        }
    }

    pub(super) fn name(&self, host: Host) -> NodeName {
        let machine = self.world.machines().get(host).expect("hosts are machines");
        machine.name.clone()
    }

    /// The members, according to the node that has applied the most.
    fn member_names(&self) -> BTreeSet<NodeName> {
        self.newest().map(|node| node.members().into_iter().collect()).unwrap_or_default()
    }

    /// The id of the member on this machine, according to the node that has applied the most.
    fn member_id(&self, host: Host) -> Option<u64> {
        let view = self.newest()?.store_view()?;
        view.system().member_named(&self.name(host)).map(|(id, _)| id)
    }

    /// The machines whose nodes vote, according to the node that has applied the most.
    pub(super) fn voters(&self) -> BTreeSet<Host> {
        let voters = self.newest().map(Node::voters).unwrap_or_default();
        let votes = |host: &Host| self.member_id(*host).is_some_and(|id| voters.contains(&id));
        (0..self.world.machines().len()).filter(votes).collect()
    }

    /// The node of the cluster that has applied the most entries.
    pub(super) fn newest(&self) -> Option<&Node> {
        let standings = self.world.nodes().filter_map(|(_, node)| Some((node.standing()?, node)));
        let of_cluster = standings.filter(|(standing, _)| standing.cluster == self.cluster);
        of_cluster.max_by_key(|(standing, _)| standing.applied).map(|(_, node)| node)
    }

    /// The leader of the newest term that any machine leads in.
    fn leader(&self) -> Option<Host> {
        let standings = self.world.nodes().filter_map(|(host, node)| Some((host, node.standing()?)));
        let leaders = standings.filter(|(_, standing)| standing.leads && standing.cluster == self.cluster);
        leaders.max_by_key(|(_, standing)| standing.term).map(|(host, _)| host)
    }

    fn node(&self, host: Host) -> Option<&Node> {
        self.world.machines().get(host)?.node()
    }

    /// Whether a machine's process runs undisturbed as part of the cluster, with its tables loaded.
    fn is_sound(&self, host: Host) -> bool {
        let Some(node) = self.node(host).filter(|_| !self.has_doomed_disk(host)) else { return false };
        let in_order = node.standing().is_some_and(|standing| {
            // A node may continue for a while under an id that the cluster has removed.
            let has_place = self.member_id(host) == Some(standing.node);
            standing.failure.is_none() && standing.cluster == self.cluster && has_place
        });
        in_order && node.store_view().is_some_and(|view| view.tables().all(|copy| copy.is_ready()))
    }

    /// Whether a machine's process runs in the cluster, whatever it has loaded.
    fn is_there(&self, host: Host) -> bool {
        self.node(host).and_then(Node::standing).is_some_and(|standing| standing.cluster == self.cluster)
    }

    /// Whether the machine is about to lose power, or has files that will have to be replaced.
    fn has_doomed_disk(&self, host: Host) -> bool {
        let disk = self.world.machines().get(host).map(|machine| &machine.disk);
        disk.is_some_and(|disk| disk.is_losing_power() || disk.harm().is_some())
    }

    fn sound(&mut self) -> Option<Host> {
        let sound: Vec<Host> = self.situation().sound.into_iter().collect();
        self.random.pick(&sound).copied()
    }

    /// Processes that failed for good since the last call.
    pub(super) fn newly_failed(&mut self) -> Vec<Host> {
        let mut failed = Vec::new();
        for machine in self.world.machines() {
            // As a supervisor would, this asks only `/livez`. A node whose disk has failed has to recover by itself.
            let dead = machine.with_node(Node::health).filter(|health| !health.is_live());
            let why = dead.and_then(|health| health.checks.into_iter().find_map(|check| check.problem));
            let why = why.or_else(|| machine.start_error().map(str::to_owned));
            if let Some(why) = why
                && self.failed.insert((machine.number, machine.starts))
            {
                failed.push((machine.number, why));
            }
        }
        for (host, why) in &failed {
            self.note(&format!("machine {host} failed: {why}"));
            self.rebuild_refused_node(*host, why);
            if why.contains("start it with voter = true") {
                self.world.learners.remove(host);
            }
        }
        failed.into_iter().map(|(host, _)| host).collect()
    }

    pub(super) fn note(&mut self, what: &str) {
        self.world.note(what);
    }

    /// Notes the loss when no process has a copy of a ram table any more: its records are not guaranteed to
    /// survive that.
    pub(super) fn count_ram_copies(&mut self) {
        if !self.ram_copies.look(&self.world) {
            if self.ledger.losses() == 0 {
                self.note("no copy of a ram table is left");
            }
            self.ledger.lose_ram();
        }
    }

    /// Cancels the faults that have yet to strike, and those that no node can notice.
    pub(super) fn disarm(&mut self) {
        self.hung_reads.clear();
        for fault in
            [NodeFault::Starved, NodeFault::LosesRecords, NodeFault::SequencerEnds, NodeFault::ReadsHang]
        {
            simulation::clear(fault);
        }
        for machine in self.world.machines() {
            machine.disk.keep_power();
            machine.disk.fail_next_read(false);
            machine.disk.fail_next_sync(false);
            machine.disk.fail_in_data_dir(0, 0);
        }
    }

    /// Ends all faults that do not end by themselves.
    pub(super) fn make_whole(&mut self) {
        self.note("everything is made whole");
        {
            let mut wires = self.world.network.wires();
            wires.heal();
            wires.disturb(0, 0);
            wires.widen();
        }
        self.disarm();
        for host in 0..self.world.machines().len() {
            let machine = self.world.machine(host);
            machine.disk.set_full(false);
            machine.disk.leave_free(None);
            machine.slow_down(0);
            machine.resume();
            self.restart(host);
        }
    }

    /// Asks running nodes that are no members to join, also those whose join failed after the cluster had added them.
    pub(super) fn bring_back(&mut self) {
        let now_ms = self.world.now_ms();
        let Situation { outside, members, .. } = self.situation();
        // A failed join restores what the node was before: a cluster of its own, or a member that was removed.
        let is_astray = |node: &Node| {
            node.standing().is_some_and(|standing| standing.cluster != self.cluster)
                || matches!(node.services(), Err(ReadError::NotMember { .. }))
        };
        let astray: Vec<Host> =
            members.into_iter().filter(|host| self.node(*host).is_some_and(is_astray)).collect();
        for host in outside.into_iter().chain(astray) {
            let is_due = self.asked.get(&host).is_none_or(|asked| now_ms >= asked + JOIN_EVERY_MS);
            if is_due && self.node(host).is_some() {
                self.asked.insert(host, now_ms);
                self.note(&format!("machine {host} is asked to join"));
                // Its peer may have left at the moment at which it joined that one.
                let has_company =
                    self.node(host).is_some_and(|node| node.standing().is_some() && node.members().len() > 1);
                if has_company && !self.is_there(host) {
                    self.leave(host);
                } else {
                    self.join(host);
                }
            }
        }
    }

    /// Whether every machine is a member that serves, and all agree on a leader.
    pub(super) fn is_healed(&self) -> bool {
        let situation = self.situation();
        if !situation.outside.is_empty() || situation.sound != situation.members {
            return false;
        }
        let leaders: BTreeSet<_> = self.world.nodes().map(|(_, node)| node.leader_id()).collect();
        leaders.len() == 1 && !leaders.contains(&None)
    }

    /// Every node must hold its tables in the mode that was set last.
    pub(super) fn check_copy_modes(&self) -> Result<(), String> {
        let view = self.newest().and_then(Node::store_view).ok_or("no node runs")?;
        for (host, table, mode) in self.copy_modes.known() {
            let held = view.schema().mode_on(table, &self.name(host));
            if held != Some(mode) {
                return Err(format!(
                    "machine {host} should hold {table} as {mode}, and holds it as {held:?}"
                ));
            }
        }
        Ok(())
    }
}
