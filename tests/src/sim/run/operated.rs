//! The phases of a run that has an operator.
//!
//! ```text
//! forming -> faults and requests -> the faults stay, and the status is put to the test -> healing -> restart -> lost disk -> checks
//! ```

use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::FutureExt;
use tabularaft::admin::protocol::ControlRequest;
use tabularaft::internal::wire::AdminRequest;

use super::{LOOK_EVERY_MS, Run};
use crate::sim::driver::Simulation as _;
use crate::sim::fault::Fault;
use crate::sim::network::Host;
use crate::sim::operator::{
    Attempt, Operator, Session, Swarm, hold_only_list, prepare, prepare_badges, probe, with_list,
};
use crate::sim::random::Random;

/// How long the status may take to begin giving an assurance.
const ASSURANCE_BEGINS_MS: u64 = 3_000;
const ASK_EVERY_MS: u64 = 500;
/// How long a command may take, and how long writes may stop after the loss of a node.
const PATIENCE_MS: u64 = 40_000;
/// For how long slow disks must keep one leader.
const TENURE_MS: u64 = 8_000;
/// How much longer a steady leader may need for the requests that have queued. Each change of a table takes a sync
/// (limits.md, "Disks and networks").
const BACKLOG_MS: u64 = 80_000;
/// Longer than an election and `ram_grace_ms`.
const LATE_MS: u64 = 6_000;

impl Run {
    pub(super) fn all_with_operator(&mut self) -> Result<(), String> {
        let swarm = Swarm::new(self.plan.seed);
        let mut random = Random::new(self.plan.seed, "phases");
        self.form_for(&swarm, &mut random)?;
        self.disturb()?;
        if random.once_in(2) {
            self.test_the_status(&swarm, &mut random)?;
        }
        self.heal()?;
        if swarm.has_slow_disks() {
            self.keep_a_leader()?;
            for host in self.hosts() {
                self.stage.apply(&Fault::DiskPeriod(host, 1));
            }
            self.heal()?;
        }
        self.maybe_stay_away_for_long()?;
        if swarm.stalls_the_leader() {
            self.stall_the_leader()?;
            self.heal()?;
        }
        if swarm.diskless().is_none() && (random.once_in(3) || self.only_disks_of_a_table().is_some()) {
            self.restart_unevenly(&mut random)?;
        }
        self.maybe_restart_founder_without_disk()?;
        self.end_with_operator()
    }

    /// Checks the clients' tables, and then the operator's tables.
    pub(super) fn end_with_operator(&mut self) -> Result<(), String> {
        self.end()?;
        for host in self.hosts() {
            self.command(host, |session| probe(session.node, 1))?
                .map_err(|why| format!("machine {host} cannot write: {why}"))?;
            self.command(host, Session::audit_all)?
                .map_err(|why| format!("machine {host} cannot read: {why}"))?;
        }
        // The operator reports what the last audit has found at its next look.
        self.pass(LOOK_EVERY_MS)
    }

    pub(super) fn hosts(&self) -> std::ops::Range<Host> {
        0..self.stage.world.machines().len()
    }

    pub(super) fn form_for(&mut self, swarm: &Swarm, random: &mut Random) -> Result<(), String> {
        if let Some(host) = swarm.diskless() {
            self.stage.world.machine(host).is_diskless = true;
        }
        if swarm.has_hold_only_list() {
            let world = &mut self.stage.world;
            world.hold_only = world.learners.iter().map(|host| (*host, hold_only_list())).collect();
        }
        self.clients.calm.store(true, Ordering::Relaxed);
        self.form()?;
        for host in self.hosts().filter(|_| swarm.uses_all_machines()) {
            self.start_surely(host)?;
        }
        self.operator = Some(Operator::new(self.plan.seed));
        let is_mixed = random.once_in(2);
        let modes = Random::new(self.plan.seed, "modes");
        let with_list = with_list(&self.stage);
        self.command(0, |session| prepare(session.node, is_mixed, with_list, modes))?
            .map_err(|why| format!("the tables are not created: {why}"))?;
        if swarm.stores_indexes() {
            let badges = Random::new(self.plan.seed, "badges");
            self.command(0, |session| prepare_badges(session, badges))?
                .map_err(|why| format!("the table with stored indexes is not created: {why}"))?;
        }
        for condition in swarm.conditions(self.hosts().len(), self.election_ms) {
            self.stage.apply(&condition);
        }
        Ok(())
    }

    pub(super) fn operate(&mut self) {
        if let Some(operator) = &mut self.operator {
            operator.plan_faults(&self.stage, &mut self.faults);
            operator.act(&self.stage);
        }
    }

    pub(super) fn follow_advice(&mut self) {
        if let Some(operator) = &mut self.operator {
            operator.follow_advice(&self.stage);
        }
    }

    /// While the present faults last: if the status keeps saying that a voter may fail, or that it is safe to stop,
    /// stops that voter. Writes must continue.
    fn test_the_status(&mut self, swarm: &Swarm, random: &mut Random) -> Result<(), String> {
        self.stage.note("the faults stay as they are");
        self.stage.disarm();
        let situation = self.stage.situation();
        let voters = Vec::from_iter(situation.voters);
        let (Some(&asked), Some(&victim)) =
            (random.pick(&Vec::from_iter(situation.members)), random.pick(&voters))
        else {
            return Ok(());
        };
        let assurance = random
            .pick(&[Assurance::Status, Assurance::Metric, Assurance::SafeToStop])
            .copied()
            .expect("there are some");
        let asked = if assurance == Assurance::SafeToStop { victim } else { asked };

        if !self.holds_for_long(swarm, asked, assurance)? || self.may_stop_as_a_whole() {
            return Ok(());
        }
        self.stage.tally.count("checked: node that was stopped because the status allowed it");
        // The status promises a quorum, and neither bandwidth nor space.
        self.stage.apply(&Fault::Widen);
        for machine in self.stage.world.machines() {
            machine.disk.leave_free(None);
        }
        self.stage.apply(&if assurance == Assurance::SafeToStop {
            Fault::Shutdown(victim)
        } else {
            Fault::Kill(victim)
        });
        let backlog_ms = if swarm.has_slow_disks() { BACKLOG_MS } else { 0 };
        let deadline = self.stage.world.now_ms() + PATIENCE_MS + backlog_ms;
        let mut writes = Vec::new();
        while self.stage.world.now_ms() < deadline {
            self.pass(ASK_EVERY_MS)?;
            if self.stage.world.machine(victim).node().is_some_and(|node| node.store_view().is_some()) {
                continue;
            }
            for host in self.stage.situation().members {
                writes.extend(self.stage.world.machine(host).spawn(|node| probe(node, 1)));
            }
            if writes
                .extract_if(.., |write| write.is_finished())
                .any(|write| matches!(write.now_or_never(), Some(Ok(Ok(())))))
            {
                return Ok(());
            }
        }
        Err(format!(
            "{assurance:?} at machine {asked} let machine {victim} stop, and writes have stopped: {}",
            self.stage.world.diagnosis()
        ))
    }

    /// The only member is always safe to stop, and so is each member of a cluster that is prepared for its shutdown.
    fn may_stop_as_a_whole(&self) -> bool {
        let Some(view) = self.stage.newest().and_then(|node| node.store_view()) else { return true };
        let members = &view.system().members;
        members.len() == 1 || members.values().any(|member| member.status.is_shutting_down())
    }

    /// Whether the status says the same for long enough to be relied on.
    fn holds_for_long(&mut self, swarm: &Swarm, host: Host, assurance: Assurance) -> Result<bool, String> {
        // Limit: a voter counts as behind `write_timeout_ms` after a commit that the voter lacks, and the commit may take as
        // long. A disk counts as hung sooner, after 5 s (node-rules.md, "Why a check fails").
        let steady_ms = 2 * swarm.write_timeout_ms();

        let began_ms = self.stage.world.now_ms();
        let mut since_ms = began_ms;
        while since_ms < began_ms + ASSURANCE_BEGINS_MS {
            for _ in 0..ASK_EVERY_MS {
                self.operator.as_mut().expect("the run has one").load(&self.stage);
                self.step()?;
            }
            let holds = self.command(host, |session| assurance.is_given(session))?.unwrap_or(false);
            if !holds || self.operator.as_ref().is_some_and(Operator::changes_members) {
                since_ms = self.stage.world.now_ms();
            }
            if self.stage.world.now_ms() >= since_ms + steady_ms {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Restarts all machines, and a minority of them long after the others: the only disks of a table, or random machines.
    fn restart_unevenly(&mut self, random: &mut Random) -> Result<(), String> {
        let machines = self.hosts().len() as u64;
        let any = (0..(machines - 1) / 2).map(|_| random.below(machines) as Host).collect();
        let late = self.only_disks_of_a_table().unwrap_or(any);

        self.stage.apply(&Fault::KillAll);
        self.pass(LOOK_EVERY_MS)?;
        for host in self.hosts().filter(|host| !late.contains(host)) {
            self.stage.apply(&Fault::Restart(host));
        }
        self.pass(LATE_MS)?;
        self.heal()
    }

    /// The machines that have some table on disk, if the other machines have a quorum without them.
    fn only_disks_of_a_table(&self) -> Option<Vec<Host>> {
        let known = &self.stage.known;
        known.tables.iter().find_map(|table| {
            let disks = self
                .hosts()
                .filter(|host| table.mode_on(&self.stage.name(*host)).is_some_and(|mode| mode.is_on_disk()));
            let disks: Vec<Host> = disks.collect();
            let voting = disks.iter().filter(|host| known.voters.contains(host)).count();
            (!disks.is_empty() && 2 * voting < known.voters.len()).then_some(disks)
        })
    }

    /// Slow disks are the only fault that is left. One leader must take write after write.
    fn keep_a_leader(&mut self) -> Result<(), String> {
        let deadline = self.stage.world.now_ms() + PATIENCE_MS;
        let mut since_ms = self.stage.world.now_ms();
        while self.stage.world.now_ms() < since_ms + TENURE_MS {
            let term = |run: &Self| {
                run.stage.newest().and_then(|node| node.standing()).map(|standing| standing.term)
            };
            let before = term(self);
            self.pass(LOOK_EVERY_MS)?;
            // After the healing, a machine may be out of the cluster only if the operator was warned of that.
            let may_be_out = self.operator.as_ref().is_some_and(Operator::has_unknown_departure);
            let host = self.stage.situation().members.first().copied().filter(|_| may_be_out).unwrap_or(0);
            if self.command(host, |session| probe(session.node, 1))?.is_err() || term(self) != before {
                since_ms = self.stage.world.now_ms();
            }
            let backlog_ms = if term(self) == before { BACKLOG_MS } else { 0 };
            if since_ms > deadline + backlog_ms {
                return Err(format!("slow disks keep no leader: {}", self.stage.world.diagnosis()));
            }
        }
        Ok(())
    }

    /// Runs a command at a node, and lets time pass until it has ended. The outer error is a broken invariant.
    pub(super) fn command<T, F>(
        &mut self,
        host: Host,
        command: impl FnOnce(Session) -> F,
    ) -> Result<Attempt<T>, String>
    where
        T: Send + 'static,
        F: Future<Output = Attempt<T>> + Send + 'static,
    {
        let operator = self.operator.as_mut().expect("the run has one");
        let machine = self.stage.world.machines().get(host).filter(|machine| machine.node().is_some());
        let task = machine
            .and_then(|machine| machine.spawn(|node| command(operator.session(&self.stage, node)).boxed()));
        let Some(task) = task else { return Ok(Err("the node does not run".into())) };
        self.wait_up_to(PATIENCE_MS, |_| task.is_finished())?;
        Ok(task.now_or_never().and_then(Result::ok).unwrap_or_else(|| Err("the command does not end".into())))
    }
}

/// Where a node says that a voter may stop.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Assurance {
    Status,
    Metric,
    SafeToStop,
}

impl Assurance {
    async fn is_given(self, session: Session) -> Attempt<bool> {
        Ok(match self {
            Self::Status => session.node.status().await?.may_fail > Some(0),
            Self::Metric => session.node.metrics().failures_tolerated > Some(0),
            Self::SafeToStop => session
                .send(&AdminRequest::Control(ControlRequest::AwaitSafeToStop(Duration::ZERO)))
                .await
                .is_ok(),
        })
    }
}
