//! One run of one seed: a cluster forms, clients use it while faults happen, everything heals, and then all is checked.

mod forming;
mod last_resort;
mod long_absence;
mod lost_founder;
mod lost_quorum;
mod operated;
mod outside_clients;
mod stalled_leader;

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;

use tabularaft::NodeConfig;
use tabularaft::internal::simulation::{self, Mutation};
use tokio::task::JoinHandle;

use super::client_log::{Caller, ClientLog};
use super::clients::{BUSY_MS, Clients, IDLE_MS};
use super::driver::{Simulation, WorldDriver};
use super::event_counts::EventCounts;
use super::execute::LEASE_MS;
use super::fault::Fault;
use super::faults::Faults;
use super::final_reads;
use super::fleet_state::FleetState;
use super::history::History;
use super::load_balancer::LoadBalancer;
use super::network::Host;
use super::operator::{Operator, Swarm};
use super::oracle::{self, Holdings};
use super::panics::unless_it_panics;
use super::plan::{Failure, Plan, Report};
use super::random::Random;
use super::watchdog::leases_are_gone;

/// How often the invariants are checked.
const LOOK_EVERY_MS: u64 = 25;
/// How long a healed cluster may take until every node serves again.
const HEALING_MS: u64 = 120_000;
/// How long clients may take to end their current operation and its repetition, with the requests that are held up.
const ENDING_MS: u64 = 30_000;
/// How long a write that was given up last may take on a healed cluster. No later write of its caller ends it (errors.md).
const LAST_WRITES_MS: u64 = 500;
const BUSY_PER_NODE: u64 = 2;
const IDLE_PER_NODE: u64 = 5;
/// The machine whose node never votes, in the runs that have one.
const LEARNER: Host = 3;
/// How long leases may exist on a healed cluster: their time to live, a sixteenth of it and a step for the
/// inaccuracy of the marks, and a second for the deletion (expiry-rules.md, "How late a TTL deletes a record").
const LEASES_GO_MS: u64 = LEASE_MS + LEASE_MS / 16 + LEASE_MS / 8 + 1_000;
/// How many delayed removals may take effect during the final reads.
const LATE_REMOVALS_MAX: usize = 3;

impl Plan {
    /// The plan of a seed.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        Self { seed, faults_ms: 12_000, bug: None, has_operator: false }
    }

    /// The same with an operator.
    #[must_use]
    pub fn with_operator(self) -> Self {
        Self { has_operator: true, ..self }
    }

    /// The same with faults for so long.
    #[must_use]
    pub fn with_faults_ms(self, faults_ms: u64) -> Self {
        Self { faults_ms, ..self }
    }

    /// The same with nodes that have this bug.
    #[must_use]
    pub fn with_bug(self, bug: Mutation) -> Self {
        Self { bug: Some(bug), ..self }
    }

    /// Runs it. All of it happens on the calling thread.
    ///
    /// # Errors
    ///
    /// What went wrong, and the faults until then.
    pub fn run(&self) -> Result<Report, Failure> {
        self.run_and_record().0
    }

    /// As [`run`](Self::run), with the history of the clients' operations.
    pub fn run_and_record(&self) -> (Result<Report, Failure>, History) {
        let mut run = Run::new(self);
        let checked = unless_it_panics(|| run.all());
        let failure = |why| Failure {
            seed: self.seed,
            at_ms: run.stage.world.now_ms(),
            why,
            trace: run.stage.world.trace.clone(),
        };
        let outcome = match checked {
            Ok(()) => Ok(run.report()),
            Err(why) => Err(failure(why)),
        };
        (outcome, History { operations: run.stage.ledger.operations() })
    }
}

struct Run {
    stage: FleetState,
    clients: Clients,
    faults: Faults,
    election_ms: u64,
    plan: Plan,
    running: Vec<JoinHandle<()>>,
    /// The processes that have their clients, by machine and number of the start.
    served: BTreeSet<(Host, u64)>,
    /// From the moment at which the cluster has formed, if the plan has one.
    operator: Option<Operator>,
    balancer: Option<LoadBalancer>,
}

impl Run {
    fn new(plan: &Plan) -> Self {
        let mut random = Random::new(plan.seed, "run");
        let machines = random.between(4, 5) as usize;
        let keeps_log = Random::new(plan.seed, "log").once_in(6);
        let mut config = config(&mut random, keeps_log);
        if plan.has_operator {
            Swarm::new(plan.seed).configure(&mut config);
        }
        let election_ms = config.election_ms;
        let mut world = WorldDriver::new(plan.seed, machines, config);
        // The runs of an operator are longer, and have fewer entries.
        if !plan.has_operator {
            world.compare_every_ms = LOOK_EVERY_MS;
        }
        if Random::new(plan.seed, "learner").once_in(2) {
            world.learners.insert(LEARNER);
        }
        if let Some(bug) = plan.bug {
            simulation::mutate(bug);
        }
        // Only a page that is read from the disk shows its damage.
        if !plan.has_operator && Random::new(plan.seed, "caches").once_in(2) {
            simulation::disable_caches();
        }
        let clock = world.clock();
        let ledger = ClientLog::new(move || clock.now_ms() * 1_000);
        Self {
            clients: Clients::new(ledger.clone(), Random::new(plan.seed, "workload").once_in(3)),
            stage: FleetState::new(world, ledger, Random::new(plan.seed, "stage")),
            faults: Faults::new(plan.seed, 0, election_ms),
            election_ms,
            plan: plan.clone(),
            running: Vec::new(),
            served: BTreeSet::new(),
            operator: None,
            balancer: None,
        }
    }

    fn all(&mut self) -> Result<(), String> {
        if self.plan.has_operator {
            return self.all_with_operator();
        }
        self.form()?;
        self.disturb()?;
        self.heal()?;
        self.maybe_stay_away_for_long()?;
        self.end()
    }

    /// The time of the faults.
    fn disturb(&mut self) -> Result<(), String> {
        let begin_ms = self.stage.world.now_ms();
        self.faults = Faults::new(self.plan.seed, begin_ms, self.election_ms);
        while self.stage.world.now_ms() < begin_ms + self.plan.faults_ms {
            let now_ms = self.stage.world.now_ms();
            if self.faults.is_due(now_ms) {
                for fault in self.faults.step(now_ms, &self.stage.situation()) {
                    self.apply(&fault)?;
                }
            }
            self.operate();
            self.nurse();
            self.step()?;
        }
        Ok(())
    }

    fn apply(&mut self, fault: &Fault) -> Result<(), String> {
        if self.operator.as_ref().is_some_and(|operator| !operator.admits(fault, &self.stage)) {
            return Ok(());
        }
        if matches!(fault, Fault::Blackout | Fault::BlackoutOfVoters) {
            self.stage.world.expect_blackout();
        }
        if matches!(fault, Fault::RamWritesOnly | Fault::BlackoutOfVoters) {
            self.clients.ram_only.store(*fault == Fault::RamWritesOnly, Ordering::Relaxed);
        }
        self.stage.apply(fault);
        self.stage.world.verdict()
    }

    /// Starts the clients of every process that has just started.
    fn serve(&mut self) {
        for host in 0..self.stage.world.machines().len() {
            let machine = self.stage.world.machine(host);
            let start = (host, machine.starts);
            if machine.node().is_none() || !self.served.insert(start) {
                continue;
            }
            for number in 0..BUSY_PER_NODE + IDLE_PER_NODE {
                let random = Random::new(self.plan.seed, &format!("client {start:?} {number}"));
                let clients = self.clients.clone();
                let pause_most_ms = if number < BUSY_PER_NODE { BUSY_MS } else { IDLE_MS };
                let client = self.stage.world.machine(host).spawn(|node| {
                    clients.client(node, Caller::Member(host, start.1), None, random, pause_most_ms)
                });
                self.running.extend(client);
            }
        }
        self.running.retain(|client| !client.is_finished());
    }

    /// Processes that failed for good are started again a little later, as a supervisor would do.
    fn nurse(&mut self) {
        let now_ms = self.stage.world.now_ms();
        if !now_ms.is_multiple_of(LOOK_EVERY_MS) {
            return;
        }
        for host in self.stage.newly_failed() {
            if self.operator.is_some() {
                // The machines return in any order, and some of them after the grace period for ram tables.
                self.stage.apply(&Fault::Kill(host));
                self.faults.later(now_ms, 100, 6_000, Fault::Restart(host));
                continue;
            }
            self.faults.later(now_ms, 100, 1_500, Fault::Kill(host));
            self.faults.later(now_ms, 1_600, 3_000, Fault::Restart(host));
        }
    }

    /// Ends all faults, and waits until every machine is a member that serves. If that takes an operator, the operator acts.
    fn heal(&mut self) -> Result<(), String> {
        if self.heals()? {
            return Ok(());
        }
        if self.operator.is_none() || !self.needs_recovery() {
            return Err(self.why_not_healed());
        }

        self.follow_last_resort()?;
        if self.heals()? { Ok(()) } else { Err(self.why_not_healed()) }
    }

    fn why_not_healed(&self) -> String {
        let nodes = self.stage.world.diagnosis();
        let sound = self.stage.situation().sound;
        let commands = self.operator.as_ref().map(Operator::diagnosis).unwrap_or_default();
        format!("not healed within {HEALING_MS} ms: {nodes}\nsound machines: {sound:?}\n{commands}")
    }

    /// Ends all faults, and waits. Returns whether the time has sufficed. An error is a broken invariant.
    fn heals(&mut self) -> Result<bool, String> {
        for fault in self.faults.all_ends() {
            self.apply(&fault)?;
        }
        self.stage.make_whole();
        self.clients.calm.store(true, Ordering::Relaxed);
        // A shutdown that was due last begins only now.
        self.step()?;
        let deadline = self.stage.world.now_ms() + HEALING_MS;
        while !self.stage.is_healed() || self.operator.as_ref().is_some_and(|it| !it.is_done(&self.stage)) {
            if self.stage.world.now_ms() > deadline {
                return Ok(false);
            }
            self.stage.bring_back();
            self.follow_advice();
            self.faults.pause_until(deadline);
            for fault in self.faults.step(self.stage.world.now_ms(), &self.stage.situation()) {
                self.apply(&fault)?;
            }
            for _ in 0..LOOK_EVERY_MS {
                self.nurse();
                self.step()?;
            }
        }
        Ok(true)
    }

    fn stop_clients(&mut self) -> Result<(), String> {
        self.clients.stop.store(true, Ordering::Relaxed);
        let deadline = self.stage.world.now_ms() + ENDING_MS;
        while self.running.iter().any(|client| !client.is_finished())
            || !self.balancer.iter().all(LoadBalancer::is_idle)
        {
            if self.stage.world.now_ms() > deadline {
                return Err(format!("clients do not end: {}", self.stage.world.diagnosis()));
            }
            self.step()?;
        }
        Ok(())
    }

    /// Lets the clients end, reads everything on every node, and checks it.
    fn end(&mut self) -> Result<(), String> {
        self.stop_clients()?;
        self.pass(LAST_WRITES_MS)?;
        self.wait_for_leases()?;
        let holdings = self.read_all()?;
        self.stage.check_copy_modes()?;
        self.stage.world.compare_nodes();
        self.stage.world.verdict()?;
        let mut operations = self.stage.ledger.operations();
        if let Some(died_us) = self.stage.ledger.died_us() {
            oracle::check_dead(&operations, died_us, &holdings)?;
        }

        // `check_dead` needs the times that this changes.
        super::order_oracle::extend_to_restores(&mut operations, &self.stage.ledger.restored_us());
        oracle::check(&operations, self.stage.ledger.losses(), &holdings)
    }

    /// Waits until all leases have expired. Nothing is written any more and there is a leader, so this must happen
    /// in time.
    fn wait_for_leases(&mut self) -> Result<(), String> {
        let mut deadline = self.stage.world.now_ms() + LEASES_GO_MS;
        let mut late_removals = 0;
        while !leases_are_gone(&self.stage.world) {
            if late_removals < LATE_REMOVALS_MAX && !self.stage.situation().outside.is_empty() {
                late_removals += 1;
                self.heal()?;
                deadline = self.stage.world.now_ms() + LEASES_GO_MS;
            }
            if self.stage.world.now_ms() > deadline {
                return Err(format!("leases outlive their time: {}", self.stage.world.diagnosis()));
            }
            self.step()?;
        }
        Ok(())
    }

    /// A request from the time of the faults may take effect after they have ended. A machine that is removed by
    /// one cannot read, and has to rejoin before the reads are repeated.
    fn read_all(&mut self) -> Result<Holdings, String> {
        for _ in 0..LATE_REMOVALS_MAX {
            match final_reads::read_all(&mut self.stage) {
                Err(_) if !self.stage.situation().outside.is_empty() => self.heal()?,
                read => return read,
            }
        }
        final_reads::read_all(&mut self.stage)
    }

    fn report(&self) -> Report {
        let (digest, delivered) = self.stage.world.network.wires().digest();
        Report {
            simulated_ms: self.stage.world.now_ms(),
            digest,
            delivered,
            operations: self.stage.ledger.operations().len(),
            successes: self.stage.ledger.successes(),
            trace: self.stage.world.trace.clone(),
            tally: self.tally(),
        }
    }

    fn tally(&self) -> EventCounts {
        let mut tally = self.stage.tally.clone();
        tally.add(self.stage.world.network.wires().tally());
        tally.add_all(&super::marks::counted());
        if let Some(operator) = &self.operator {
            tally.add_all(&operator.accepted());
        }
        for machine in self.stage.world.machines() {
            tally.add(&machine.disk.tally());
        }
        tally
    }
}

impl Simulation for Run {
    const PATIENCE_MS: u64 = HEALING_MS;

    fn driver(&mut self) -> &mut WorldDriver {
        &mut self.stage.world
    }

    fn after_tick(&mut self) -> Result<(), String> {
        self.serve();
        if let Some(balancer) = &mut self.balancer {
            balancer.forward(&self.stage.world);
        }
        if self.stage.world.now_ms().is_multiple_of(LOOK_EVERY_MS) {
            self.stage.check_no_node_lacks_a_file()?;
            self.stage.learn();
            self.stage.count_ram_copies();
            if let Some(operator) = &mut self.operator {
                operator.look(&mut self.stage)?;
            }
        }
        Ok(())
    }
}

/// Small limits, so that checkpoints, purges and copies happen in a run of seconds. In some runs the log is kept as a
/// whole instead: then a restart replays everything since the tables were created.
fn config(random: &mut Random, keeps_log: bool) -> NodeConfig {
    NodeConfig {
        heartbeat_ms: 50,
        election_ms: random.between(600, 1_600),
        // A copy that is only unreachable is never given up, so no acknowledged record of a ram table may be missing.
        ram_grace_ms: 600_000,
        checkpoint_bytes: if keeps_log { 64 * 1024 * 1024 } else { 64 * 1024 },
        log_keep_bytes: if random.once_in(2) { 0 } else { 64 * 1024 },
        ..NodeConfig::default()
    }
}
