//! The cluster as the faults see it: its members, the healthy ones, and how a fault is applied to them.

use std::collections::{BTreeMap, BTreeSet};

use tabularaft::simulation::{self, NodeFault};
use tabularaft::{CopyMode, LocalData, Node, NodeName, RemoveOptions, TableDef, TableName};

use super::client_log::ClientLog;
use super::copy_modes::CopyModes;
use super::data_dirs::DataDirs;
use super::event_counts::EventCounts;
use super::faults::{Fault, Situation};
use super::network::Host;
use super::pace::Pace;
use super::polled::polled;
use super::ram_copies::RamCopies;
use super::random::Random;
use super::world::World;

/// Changes of how a node holds a table.
const COPIES: [(&str, CopyMode); 6] = [
    ("disc_word", CopyMode::DiscOnly),
    ("disc_word", CopyMode::Disc),
    ("disc_only_word", CopyMode::Disc),
    ("disc_only_word", CopyMode::DiscOnly),
    ("disc_count", CopyMode::DiscOnly),
    ("disc_event", CopyMode::DiscOnly),
];

/// How long to wait before a machine is asked to join again.
const JOIN_EVERY_MS: u64 = 3_000;

/// The world, and the faults that were applied to it.
pub(super) struct FleetState {
    pub(super) world: World,
    pub(super) ledger: ClientLog,
    /// The faults and other actions, one per line.
    pub(super) trace: Vec<String>,
    /// How often each kind of fault was applied.
    pub(super) tally: EventCounts,
    random: Random,
    /// The id of the cluster that all nodes belong to in the end.
    cluster: u128,
    /// Processes that were noticed to have failed, by the number of their start.
    failed: BTreeSet<(Host, u64)>,
    /// When each machine was last asked to join.
    asked: BTreeMap<Host, u64>,
    pub(super) data_dirs: DataDirs,
    ram_copies: RamCopies,
    copy_modes: CopyModes,
}

impl FleetState {
    pub(super) fn new(world: World, ledger: ClientLog, random: Random) -> Self {
        Self {
            world,
            ledger,
            trace: Vec::new(),
            tally: EventCounts::default(),
            random,
            cluster: 0,
            failed: BTreeSet::new(),
            asked: BTreeMap::new(),
            data_dirs: DataDirs::default(),
            ram_copies: RamCopies::default(),
            copy_modes: CopyModes::default(),
        }
    }

    /// Notes the id of the cluster that has formed.
    pub(super) fn begin(&mut self) {
        let standing = self.world.nodes().find_map(|(_, node)| node.standing());
        self.cluster = standing.map_or(0, |standing| standing.cluster);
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
    fn place(&self, host: Host) -> Option<u64> {
        let view = self.newest()?.store_view()?;
        view.system().member_named(&self.name(host)).map(|(id, _)| id)
    }

    /// The machines whose nodes vote, according to the node that has applied the most.
    pub(super) fn voters(&self) -> BTreeSet<Host> {
        let voters = self.newest().map(Node::voters).unwrap_or_default();
        let votes = |host: &Host| self.place(*host).is_some_and(|id| voters.contains(&id));
        (0..self.world.machines().len()).filter(votes).collect()
    }

    /// The node of the cluster that has applied the most entries.
    fn newest(&self) -> Option<&Node> {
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
        let Some(node) = self.node(host).filter(|_| !self.is_losing_power(host)) else { return false };
        let in_order = node.standing().is_some_and(|standing| {
            // A node may continue for a while under an id that the cluster has removed.
            let has_place = self.place(host) == Some(standing.node);
            standing.failure.is_none() && standing.cluster == self.cluster && has_place
        });
        in_order && node.store_view().is_some_and(|view| view.tables().all(|copy| copy.is_ready()))
    }

    /// Whether a machine's process runs in the cluster, whatever it has loaded.
    fn is_there(&self, host: Host) -> bool {
        self.node(host).and_then(Node::standing).is_some_and(|standing| standing.cluster == self.cluster)
    }

    fn is_losing_power(&self, host: Host) -> bool {
        self.world.machines().get(host).is_some_and(|machine| machine.disc.is_losing_power())
    }

    fn sound(&mut self) -> Option<Host> {
        let sound: Vec<Host> = self.situation().sound.into_iter().collect();
        self.random.pick(&sound).copied()
    }

    /// Processes that failed for good since the last call.
    pub(super) fn newly_failed(&mut self) -> Vec<Host> {
        let mut failed = Vec::new();
        for machine in self.world.machines() {
            let standing = machine.node().and_then(Node::standing);
            // A node whose disk has failed is left alone: it has to recover by itself.
            let why = standing.filter(|standing| !standing.disk_failed).and_then(|standing| standing.failure);
            let why = why.or_else(|| machine.start_error().map(str::to_owned));
            if let Some(why) = why
                && self.failed.insert((machine.number, machine.starts))
            {
                failed.push((machine.number, why));
            }
        }
        for (host, why) in &failed {
            self.note(&format!("machine {host} failed: {why}"));
            self.rebuild_without_identity(*host, why);
        }
        failed.into_iter().map(|(host, _)| host).collect()
    }

    fn note(&mut self, what: &str) {
        self.trace.push(format!("{:>7} ms  {what}", self.world.now_ms()));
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

    /// Applies a fault, if that is possible.
    pub(super) fn apply(&mut self, fault: &Fault) {
        self.note(&format!("{fault:?}"));
        if let Some(kind) = fault.kind() {
            self.tally.count(kind);
        }
        match fault {
            Fault::Kill(host) | Fault::KillJoiner(host) => self.world.machine(*host).kill(),
            Fault::LosePower(host) => self.world.machine(*host).lose_power(),
            Fault::LosePowerAtSync(host) => self.world.machine(*host).disc.lose_power_at_sync(),
            Fault::Restart(host) => self.restart(*host),
            Fault::Move(host) => {
                self.world.machine(*host).kill();
                self.world.machine(*host).move_away();
            }
            Fault::Misadvertise(host) => {
                self.world.machine(*host).kill();
                self.world.machine(*host).misadvertise();
            }
            Fault::Readvertise(host) => {
                if self.world.machine(*host).misadvertised.take().is_some() {
                    self.world.machine(*host).kill();
                    self.restart(*host);
                }
            }
            Fault::Stop(host) => self.world.machine(*host).stop(),
            Fault::Resume(host) => self.world.machine(*host).resume(),
            Fault::Split(cut) => self.split(cut),
            Fault::BlockOneWay(from, to) => self.world.network.wires().block(*from, *to),
            Fault::Part(a, b) => {
                let mut wires = self.world.network.wires();
                wires.block(*a, *b);
                wires.block(*b, *a);
            }
            Fault::Star(center) => self.world.cut_to_star(*center),
            Fault::CutAll => {
                for host in 0..self.world.machines().len() {
                    self.split(&[host]);
                }
            }
            Fault::Depose => {
                if let Some(leader) = self.leader() {
                    self.split(&[leader]);
                }
            }
            Fault::Starve(host) => self.inject_node_fault(NodeFault::Starved, *host),
            Fault::Feed => simulation::clear(NodeFault::Starved),
            Fault::Forget(host) => self.inject_node_fault(NodeFault::LosesRecords, *host),
            Fault::Remember => simulation::clear(NodeFault::LosesRecords),
            Fault::Heal => self.world.network.wires().heal(),
            Fault::Break(a, b) => self.world.network.wires().break_between(*a, *b),
            Fault::Disturb { slow_ms, loses_one_in } => {
                self.world.network.wires().disturb(*slow_ms, *loses_one_in);
            }
            Fault::Narrow { between: (a, b), bytes_per_ms, delay_ms } => {
                let pace = Pace { bytes_per_ms: *bytes_per_ms, delay_ms: *delay_ms };
                self.world.network.wires().paces.set(*a, *b, Some(pace));
            }
            Fault::Widen => self.world.network.wires().widen(),
            Fault::SlowDisc(host, slow_ms) => self.world.machine(*host).slow_down(*slow_ms),
            Fault::FullDisc(host) => self.world.machine(*host).disc.set_full(true),
            Fault::Space(host) => self.world.machine(*host).disc.set_full(false),
            Fault::FillAll => self.world.machines().iter().for_each(|machine| machine.disc.set_full(true)),
            Fault::SpaceForAll => {
                self.world.machines().iter().for_each(|machine| machine.disc.set_full(false))
            }
            Fault::FailSync(host) => self.world.machine(*host).disc.fail_next_sync(true),
            Fault::FailDataDir { host, after, times } => {
                self.world.machine(*host).disc.fail_in_data_dir(*after, *times);
            }
            Fault::Jump(by_ms) => self.world.jump(*by_ms),
            Fault::Join(host) => self.join(*host),
            Fault::Leave(host) => {
                self.copy_modes.forget(*host);
                let polls = self.patience();
                let leaving = self
                    .world
                    .machine(*host)
                    .spawn(move |node| async move { polled(node.leave(), polls).await });
                drop(leaving);
            }
            Fault::Remove(host) => self.remove(*host),
            Fault::Table(number) => self.change_table(*number),
            Fault::Copy(host, number) => self.change_copy(*host, *number),
            Fault::Blackout => {
                for host in 0..self.world.machines().len() {
                    self.world.machine(host).lose_power();
                }
                self.ledger.note_death_of_all();
            }
            Fault::BlackoutOfVoters => {
                for host in 0..self.world.machines().len() {
                    if !self.world.learners.contains(&host) {
                        self.world.machine(host).lose_power();
                    }
                }
                // The learners keep their copies of ram tables, with entries that the voters have lost.
                self.ledger.lose_ram();
            }
            Fault::CopyData(host) => self.copy_data(*host),
            Fault::PutDataBack(host) => self.put_data_back(*host),
            Fault::CloneData { of, on } => self.clone_data(*of, *on),
            Fault::EndClone(on) => self.end_clone(*on),
            Fault::LoseIdentity(host) => self.lose_identity(*host),
            Fault::KillAll => {
                for host in 0..self.world.machines().len() {
                    self.world.machine(host).kill();
                }
                self.ledger.note_death_of_all();
            }
        }
        self.count_ram_copies();
    }

    fn restart(&mut self, host: Host) {
        let others = || self.situation().members.into_iter().filter(|peer| *peer != host);
        // After a blackout the members may not be known yet, but the machines are.
        let any = usize::from(host == 0);
        let peer = others().find(|peer| self.is_there(*peer)).or_else(|| others().next()).unwrap_or(any);
        // The first machine founds the cluster once; if it loses its data after that, it joins as any other.
        let founds = host == 0 && self.cluster == 0;
        let machine = self.world.machine(host);
        machine.disc.keep_power();
        machine.power_up();
        if !machine.has_process() {
            self.world.start(host, (!founds).then_some(peer));
        }
    }

    fn inject_node_fault(&self, fault: NodeFault, host: Host) {
        if let Some(standing) = self.node(host).and_then(Node::standing) {
            simulation::inject(fault, standing.node);
        }
    }

    fn split(&mut self, cut: &[Host]) {
        let mut wires = self.world.network.wires();
        for host in 0..self.world.machines().len() {
            for other in cut.iter().filter(|_| !cut.contains(&host)) {
                wires.block(host, *other);
                wires.block(*other, host);
            }
        }
    }

    fn join(&mut self, host: Host) {
        // Other nodes may be waiting for a table copy on this very machine, so that none is healthy: then any
        // member will do.
        let peer =
            self.sound().or_else(|| self.situation().members.into_iter().find(|peer| self.is_there(*peer)));
        let Some(peer) = peer.filter(|peer| *peer != host) else { return };
        if !self.world.machine(host).has_process() {
            return self.world.start(host, Some(peer));
        }
        let (address, polls) = (self.world.machine(peer).address.to_string(), self.patience());
        let joining = self.world.machine(host).spawn(move |node| async move {
            polled(node.join_with(&address, LocalData::Discard), polls).await
        });
        drop(joining);
    }

    /// After how many polls the caller drops its request for a membership change.
    fn patience(&mut self) -> u64 {
        if !self.random.once_in(3) {
            return u64::MAX;
        }
        self.tally.count("change of the members whose caller went away");
        self.random.between(1, 12)
    }

    fn remove(&mut self, host: Host) {
        let Some(by) = self.sound().filter(|by| *by != host) else { return };
        self.copy_modes.forget(host);
        let (name, force, polls) = (self.name(host), self.random.once_in(2), self.patience());
        let options = RemoveOptions { live: true, force };
        let removing = self
            .world
            .machine(by)
            .spawn(move |node| async move { polled(node.remove(&name, options), polls).await });
        drop(removing);
    }

    fn change_table(&mut self, number: u64) {
        let Some(by) = self.sound() else { return };
        let name = format!("extra_{number}");
        let exists = self
            .node(by)
            .and_then(Node::store_view)
            .is_some_and(|view| view.tables().any(|copy| copy.def().name.as_str() == name));
        let changing = self.world.machine(by).spawn(move |node| async move {
            if exists {
                let name: TableName = name.parse().expect("it is a name");
                drop(node.drop_table(&name).await);
            } else {
                drop(node.create(extra_table(&name)).await);
            }
        });
        drop(changing);
    }

    fn change_copy(&mut self, host: Host, number: u64) {
        let Some(by) = self.sound() else { return };
        let Some((table, mode)) = COPIES.get(number as usize).copied() else { return };
        let (to, modes) = (self.name(host), self.copy_modes.clone());
        if self.world.machine(host).own_name() != to {
            // It runs on a copy of another node's data, under that one's name.
            return;
        }
        modes.begin(host, table);
        let changing = self.world.machine(by).spawn(move |node| async move {
            let name: TableName = table.parse().expect("it is a name");
            if node.copy_table(&name, &to, mode).await.is_ok() {
                modes.end(host, table, mode);
            }
        });
        drop(changing);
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
        simulation::clear(NodeFault::Starved);
        simulation::clear(NodeFault::LosesRecords);
        for host in 0..self.world.machines().len() {
            let machine = self.world.machine(host);
            machine.disc.set_full(false);
            machine.disc.fail_next_sync(false);
            machine.disc.fail_in_data_dir(0, 0);
            machine.slow_down(0);
            machine.resume();
            self.restart(host);
        }
    }

    /// Asks running nodes that are no members to join, also those whose join failed after the cluster had added them.
    pub(super) fn bring_back(&mut self) {
        let now_ms = self.world.now_ms();
        let Situation { outside, members, .. } = self.situation();
        let elsewhere = |host: &Host| {
            let standing = self.node(*host).and_then(Node::standing);
            standing.is_some_and(|standing| standing.cluster != self.cluster)
        };
        let astray: Vec<Host> = members.into_iter().filter(elsewhere).collect();
        for host in outside.into_iter().chain(astray) {
            let is_due = self.asked.get(&host).is_none_or(|asked| now_ms >= asked + JOIN_EVERY_MS);
            if is_due && self.node(host).is_some() {
                self.asked.insert(host, now_ms);
                self.note(&format!("machine {host} is asked to join"));
                self.join(host);
            }
        }
    }

    /// Whether every machine is a member that serves, and all agree on a leader.
    pub(super) fn is_healed(&self) -> bool {
        let situation = self.situation();
        if !situation.outside.is_empty() || situation.sound != situation.members {
            return false;
        }
        let leaders: BTreeSet<_> = self.world.nodes().map(|(_, node)| node.leader()).collect();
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

    /// The state of every machine, for a report.
    pub(super) fn diagnosis(&self) -> String {
        let mut lines = Vec::new();
        for machine in self.world.machines() {
            let state = match (machine.node(), machine.start_error()) {
                (Some(node), _) => {
                    let loading: Vec<String> = node
                        .store_view()
                        .map(|view| {
                            let loading = view.tables().filter(|copy| !copy.is_ready());
                            loading.map(|copy| format!("{} {:?}", copy.def().name, copy.state())).collect()
                        })
                        .unwrap_or_default();
                    format!(
                        "{:?}, leader {:?}, members {:?}, loading {loading:?}",
                        node.standing(),
                        node.leader(),
                        node.members()
                    )
                }
                (None, Some(error)) => format!("did not start: {error}"),
                (None, None) if machine.is_stopped() => "stopped".to_owned(),
                (None, None) if machine.has_process() => "starting".to_owned(),
                (None, None) => "no process".to_owned(),
            };
            lines.push(format!("{}: {state}", machine.name));
        }
        lines.join("; ")
    }
}

fn extra_table(name: &str) -> TableDef {
    use tabularaft::schema::FieldType;
    let builder = TableDef::builder(name).expect("it is a name");
    builder.field("id", FieldType::U64).key("id").build().expect("a table with one field")
}
