//! Sends the operator's commands to random nodes, and keeps the faults within what the cluster promises to survive.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use parking_lot::Mutex;
use tabularaft::singletons::Schedule;
use tabularaft::{MemberStatus, Node, TableName};
use tempfile::TempDir;
use tokio::task::JoinHandle;

use super::bounds::Bounds;
use super::exposure::Exposure;
use super::held_tables::{HeldTablesCheck, with_list};
use super::index_oracle::IndexOracle;
use super::kind::{NodeKind, TableKind};
use super::lease_oracle::LeaseOracle;
use super::records::{self, Attempt, BULK_BYTES_PER_SECOND, BULK_EVERY_MS, FAMILIES};
use super::requests::{self, Arguments, JOB};
use super::session::{Notes, Session};
use super::swarm::Swarm;
use super::{advice, badges, deployments};
use crate::sim::fault::Fault;
use crate::sim::faults::Faults;
use crate::sim::fleet_state::FleetState;
use crate::sim::network::Host;
use crate::sim::random::Random;

const BOUNDS_EVERY_MS: u64 = 250;
const INDEXES_EVERY_MS: u64 = 250;

/// Commands of one lane wait for each other.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Lane {
    Nodes,
    Tables,
    Records,
    Bulk,
    Deployments,
    Badges,
    Advice(Host),
}

impl Lane {
    fn at_once_max(self) -> usize {
        match self {
            Self::Nodes | Self::Advice(_) => 1,
            Self::Tables => 3,
            Self::Records | Self::Bulk | Self::Deployments | Self::Badges => 8,
        }
    }
}

pub(in crate::sim) struct Operator {
    seed: u64,
    swarm: Swarm,
    node_kinds: Vec<NodeKind>,
    table_kinds: Vec<TableKind>,
    random: Random,
    notes: Arc<Mutex<Notes>>,
    exposure: Exposure,
    bounds: Bounds,
    held_tables: HeldTablesCheck,
    index_oracle: IndexOracle,
    lease_oracle: LeaseOracle,
    sessions: u64,
    running: Vec<(Lane, JoinHandle<Attempt>)>,
    /// The processes that have the periodic job, by machine and number of the start.
    with_job: BTreeSet<(Host, u64)>,
    backups: TempDir,
}

impl Operator {
    pub(in crate::sim) fn new(seed: u64) -> Self {
        let swarm = Swarm::new(seed);
        let kinds = NodeKind::ALL.iter().map(|kind| kind.accepted());
        let kinds = kinds.chain(TableKind::ALL.iter().map(|kind| kind.accepted()));
        let notes = Notes { counts: kinds.map(|kind| (kind, 0)).collect(), ..Notes::default() };
        Self {
            seed,
            node_kinds: swarm.node_kinds(),
            table_kinds: swarm.table_kinds(),
            random: Random::new(seed, "operator"),
            notes: Arc::new(Mutex::new(notes)),
            exposure: Exposure::default(),
            bounds: Bounds::new(swarm.write_timeout_ms()),
            held_tables: HeldTablesCheck::default(),
            index_oracle: IndexOracle::default(),
            lease_oracle: LeaseOracle::default(),
            swarm,
            sessions: 0,
            running: Vec::new(),
            with_job: BTreeSet::new(),
            backups: TempDir::new().expect("a temporary folder can be made"),
        }
    }

    /// How often each kind of request was accepted, and what was checked.
    pub(in crate::sim) fn accepted(&self) -> BTreeMap<&'static str, u64> {
        self.notes.lock().counts.clone()
    }

    /// Called each millisecond while faults happen.
    pub(in crate::sim) fn act(&mut self, stage: &FleetState) {
        let host = self.random.below(stage.world.machines().len() as u64) as Host;
        if self.random.once_in(400)
            && let Some(&kind) = self.random.pick(&self.node_kinds)
        {
            let any = self.arguments(stage);
            self.start(stage, Lane::Nodes, host, |session| requests::about_node(session, kind, any));
        }
        if self.random.once_in(150)
            && let Some(&kind) = self.random.pick(&self.table_kinds)
        {
            let any = self.arguments(stage);
            self.start(stage, Lane::Tables, host, |session| requests::about_table(session, kind, any));
        }
        if self.random.once_in(100) {
            let any = self.arguments(stage);
            self.start(stage, Lane::Records, host, |session| {
                requests::about_table(session, TableKind::Put, any)
            });
        }
        if self.random.once_in(300)
            && let Some(&family) = self.random.pick(&FAMILIES)
        {
            self.start(stage, Lane::Records, host, |session| async move { session.audit(family).await });
        }
        if self.swarm.deploys() && self.random.once_in(60) {
            let any = self.arguments(stage);
            self.start(stage, Lane::Deployments, host, |session| deployments::act(session, any));
        }
        if self.swarm.stores_indexes() && self.random.once_in(60) {
            let any = self.arguments(stage);
            self.start(stage, Lane::Badges, host, |session| badges::act(session, any));
        }
        self.start_job(stage, host);
        self.load(stage);
    }

    /// Called each millisecond for as long as the log is to be loaded.
    pub(in crate::sim) fn load(&mut self, stage: &FleetState) {
        if stage.world.now_ms().is_multiple_of(BULK_EVERY_MS)
            && self.swarm.writes_much()
            && let Some(leader) = stage.situation().leader
        {
            let bytes = BULK_BYTES_PER_SECOND * BULK_EVERY_MS / 1_000;
            self.start(stage, Lane::Bulk, leader, |session| records::probe(session.node, bytes));
        }
    }

    pub(in crate::sim) fn follow_advice(&mut self, stage: &FleetState) {
        if self.random.once_in(10) {
            let host = self.random.below(stage.world.machines().len() as u64) as Host;
            self.start(stage, Lane::Advice(host), host, advice::follow);
        }
    }

    /// Excuses the loss of the writes to each of these tables after its log index, and no other loss until the recovery ends.
    pub(in crate::sim) fn begin_recovery(&mut self, now_ms: u64, warned: &BTreeMap<TableName, u64>) {
        self.exposure = Exposure::during_recovery();
        let mut notes = self.notes.lock();
        for (table, kept_upto) in warned {
            if let Some(family) = records::family_of(table.as_str()) {
                notes.models.entry(family).or_default().expose(now_ms, *kept_upto);
            }
        }
    }

    pub(in crate::sim) fn end_recovery(&mut self, now_ms: u64) {
        self.exposure = Exposure::after_recovery(now_ms);
    }

    fn start_job(&mut self, stage: &FleetState, host: Host) {
        let is_needed =
            self.node_kinds.iter().any(|kind| matches!(kind, NodeKind::MoveSingleton | NodeKind::ResetJob));
        let Some(machine) = stage.world.machines().get(host).filter(|it| is_needed && it.node().is_some())
        else {
            return;
        };
        if self.with_job.insert((host, machine.starts)) {
            drop(machine.spawn(|node| async move {
                let _job = node.job(JOB, Schedule::every(Duration::from_secs(1)), |_| async { Ok(()) });
                node.when_stopped().await;
            }));
        }
    }

    fn arguments(&mut self, stage: &FleetState) -> Arguments {
        let members = &stage.known.members;
        let machines = stage.world.machines().iter();
        Arguments {
            random: Random::new(self.seed, &format!("session {}", self.sessions)),
            names: machines.clone().map(|machine| machine.name.clone()).collect(),
            with_list: with_list(stage),
            addresses: machines
                .filter(|it| members.contains(&it.number))
                .map(|it| it.address.to_string())
                .collect(),
        }
    }

    pub(in crate::sim) fn session(&mut self, stage: &FleetState, node: Node) -> Session {
        self.sessions += 1;
        Session {
            number: self.sessions,
            node,
            cluster: stage.cluster,
            clock: stage.world.clock(),
            notes: Arc::clone(&self.notes),
            client_log: stage.ledger.clone(),
            file: self.backups.path().join(self.sessions.to_string()),
            is_advised: false,
        }
    }

    fn start<F>(&mut self, stage: &FleetState, lane: Lane, host: Host, command: impl FnOnce(Session) -> F)
    where
        F: Future<Output = Attempt> + Send + 'static,
    {
        let is_full = self.running.iter().filter(|(of, _)| *of == lane).count() >= lane.at_once_max();
        let Some(machine) = stage.world.machines().get(host).filter(|it| !is_full && it.node().is_some())
        else {
            return;
        };
        let task = machine.spawn(|node| command(self.session(stage, node)).boxed());
        self.running.extend(task.map(|task| (lane, task)));
    }

    /// Whether a command is under way that may change the members.
    pub(in crate::sim) fn changes_members(&self) -> bool {
        self.running.iter().any(|(lane, _)| *lane == Lane::Nodes)
    }

    /// Whether a leave or a removal may still take effect, because its answer was lost or said so.
    pub(in crate::sim) fn has_unknown_departure(&self) -> bool {
        self.notes.lock().departures.has_unknown()
    }

    /// The commands that have not ended, for the message of a failure.
    pub(in crate::sim) fn diagnosis(&self) -> String {
        let lanes: Vec<Lane> = self.running.iter().map(|(lane, _)| *lane).collect();
        format!("commands under way: {lanes:?}")
    }

    /// Whether all commands have ended, and every node is ready and not about to stop.
    pub(in crate::sim) fn is_done(&self, stage: &FleetState) -> bool {
        let serves = |node: &Node| {
            let view = node.store_view();
            let status = view
                .as_ref()
                .and_then(|view| view.system().member_named(node.name()))
                .map(|(_, it)| it.status);
            let stops = node
                .health()
                .checks
                .iter()
                .any(|check| check.problem.as_deref() == Some("this node is stopping"));
            node.is_ready() && !stops && !status.is_some_and(MemberStatus::is_shutting_down)
        };
        self.running.is_empty()
            && stage.world.machines().iter().all(|machine| machine.with_node(serves) == Some(true))
    }

    /// Schedules the faults that only these runs have. Called each millisecond while faults happen.
    pub(in crate::sim) fn plan_faults(&mut self, stage: &FleetState, faults: &mut Faults) {
        if !self.random.once_in(2_500) {
            return;
        }
        let now_ms = stage.world.now_ms();
        let machines = stage.world.machines();
        let Some(machine) = self.random.pick(machines) else { return };
        let host = machine.number;
        let chosen = match self.random.below(9) {
            0 => vec![Fault::Shutdown(host)],
            1 => (0..machines.len()).map(Fault::Shutdown).collect(),
            2 => vec![Fault::FailRead(host)],
            3 | 4 => vec![Fault::EndSequencer(host)],
            5 if !self.swarm.has_slow_disks() => {
                faults.later(now_ms, 1_000, 9_000, Fault::DiskPeriod(host, 1));
                vec![Fault::DiskPeriod(host, u64::MAX)]
            }
            6 => {
                faults.later(now_ms, 1_000, 14_000, Fault::EndHungReads);
                vec![Fault::HangReads(host)]
            }
            7 => {
                faults.later(now_ms, 1_000, 14_000, Fault::Heal);
                vec![Fault::DropLargePackets { of: host, both_ways: self.random.once_in(2) }]
            }
            _ => Vec::new(),
        };
        for fault in chosen {
            faults.later(now_ms, 1, 300, fault);
        }
    }

    /// Whether this seed has the fault, and the cluster as the operator has left it promises to survive it.
    pub(in crate::sim) fn admits(&self, fault: &Fault, stage: &FleetState) -> bool {
        // The end of a fault is always admitted.
        if fault.kind().is_some_and(|kind| !matches!(fault, Fault::Restart(_)) && !self.swarm.has_fault(kind))
        {
            return false;
        }
        let situation = stage.situation();
        // Limit: a minority may forget what it has acknowledged (failures.md, "A majority of the voters is lost").
        let has_spare = situation.voters.len() >= 3
            && situation.voters.is_subset(&situation.sound)
            && !self.changes_members();
        let diskless = self.swarm.diskless().filter(|host| !stage.world.learners.contains(host));
        match fault {
            Fault::LosePower(_) | Fault::LosePowerAtSync(_) | Fault::FailSync(_) => has_spare,
            Fault::Kill(host) | Fault::KillJoiner(host) | Fault::Move(host) | Fault::Shutdown(host) => {
                has_spare || diskless != Some(*host)
            }
            // These end the process at a later time.
            Fault::Misadvertise(host) | Fault::EndSequencer(host) => {
                diskless != Some(*host) && situation.sound.contains(host)
            }
            Fault::KillAll | Fault::Blackout | Fault::BlackoutOfVoters => has_spare || diskless.is_none(),
            // The model does not follow data directories that are replaced. `--no-operator` and `old_files/` have these faults.
            Fault::CopyData(_)
            | Fault::PutDataBack(_)
            | Fault::CloneData { .. }
            | Fault::EndClone(_)
            | Fault::LoseFile(..)
            | Fault::DamagePage(_)
            | Fault::LoseIdentity(_) => false,
            // These are the operator's.
            Fault::Leave(_) | Fault::Remove(_) | Fault::Table(_) | Fault::Copy(..) => false,
            _ => true,
        }
    }

    /// Tells the model what the machines hold, and checks what must always hold.
    pub(in crate::sim) fn look(&mut self, stage: &mut FleetState) -> Result<(), String> {
        self.running.retain(|(_, task)| !task.is_finished());
        let now_ms = stage.world.now_ms();
        // As the status advises for a node with `voter = false` that was promoted.
        stage.world.learners.retain(|host| !stage.known.voters.contains(host));
        let mut notes = self.notes.lock();
        for line in notes.trace.drain(..) {
            stage.note(&line);
        }
        let wrong_clock = self.swarm.wrong_clock();
        stage.world.skews_ms.extend(wrong_clock.map(|host| (host, deployments::SKEW_MS as i64)));
        // Two voters may be one at any moment, whose clock is the majority.
        notes.passes.note_time(stage.world.unix_ms(), wrong_clock.is_some() && stage.known.voters.len() < 3);
        for table in &stage.known.tables {
            if let Some((family, ttl_ms)) =
                records::family_of(table.def.name.as_str()).zip(table.def.options.ttl_ms)
            {
                notes.models.entry(family).or_default().note_ttl(ttl_ms, now_ms);
            }
        }
        for table in self.exposure.look(stage) {
            let table = table.def.name.as_str();
            // A table that is being restored has its name behind a prefix.
            if let Some(family) = FAMILIES.into_iter().find(|family| table.contains(family)) {
                notes.models.entry(family).or_default().expose(now_ms, 0);
            } else if table == deployments::TABLE {
                notes.passes.expose(now_ms);
            } else if table.starts_with("ram") {
                stage.ledger.lose_ram();
            }
        }
        let unheld = self.held_tables.look(stage)?;
        if unheld > 0 {
            *notes.counts.entry("checked: unlisted table that a learner is without").or_default() += unheld;
        }
        if now_ms.is_multiple_of(BOUNDS_EVERY_MS) {
            self.bounds.look(stage)?;
            let diskless = self.swarm.diskless().map(|host| stage.name(host));
            notes.departures.check(stage, diskless.as_ref())?;
        }
        if now_ms.is_multiple_of(INDEXES_EVERY_MS) {
            *notes.counts.entry("checked: entry of a stored index").or_default() +=
                self.index_oracle.look(stage)?;
            *notes.counts.entry("checked: record of a lease").or_default() +=
                self.lease_oracle.look(stage)?;
        }
        notes.violation.take().map_or(Ok(()), Err)
    }
}
