//! The steps of a trial on three nodes, simulated or real.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use tabularaft::NodeConfig;
use tabularaft::discovery::Form;

use super::application::Command;
use super::checks;
use super::history::{Event, Line, MS, Recorder};
use super::report::Report;

pub(crate) const NODES: usize = 3;
const STEP_MS: u64 = 10;
pub(crate) const SPLIT_VOTES: &str = "split votes whose timeouts are deducted from a gap";
/// More split votes in one gap are no chance, but a fault of the random timeouts.
const SPLIT_VOTES_MAX: u64 = 4;

/// What can happen to one node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    /// SIGKILL.
    Kill,
    /// SIGSTOP.
    Pause,
    /// No packet from it or to it arrives.
    Partition,
    /// Its packets to the next node do not arrive.
    OneWay,
    /// It drains.
    Drain,
    /// It shuts down cleanly.
    Shutdown,
    /// Its machine loses what was not synced. Only in the simulation.
    PowerLoss,
    /// Its connections break. Only in the simulation.
    Break,
    /// Each packet from it or to it is late by 0.1 to 0.9 s. Only in the simulation.
    Lag,
}

/// The machines of a trial.
pub(crate) trait Testbed {
    /// The recorder of the driver.
    fn recorder(&self) -> &Recorder;
    /// Replaces the process of a node, and does not wait for the new one.
    fn start(&mut self, node: usize, process: u64, config: &NodeConfig) -> Result<(), String>;
    /// A command to a dead process is lost.
    fn send(&mut self, node: usize, id: u64, command: Command);
    fn supports(&self, fault: Fault) -> bool;
    /// Does nothing for the faults that are commands.
    fn inject(&mut self, node: usize, fault: Fault) -> Result<(), String>;
    /// Resumes all processes and restores all links.
    fn heal(&mut self) -> Result<(), String>;
    /// Lets time pass, and returns the new lines of the history.
    fn pass(&mut self, ms: u64) -> Result<Vec<Line>, String>;
    /// The elections that have begun in the period, and that nobody has won. Only the simulation sees the terms.
    fn split_votes(&self, _period: &Range<u64>) -> u64 {
        0
    }
}

/// Three nodes for one trial.
pub struct Driver {
    pub(super) testbed: Box<dyn Testbed>,
    /// The settings of the nodes that start from now on.
    pub(crate) config: NodeConfig,
    /// How long a step may take.
    pub(crate) timeout_ms: u64,
    pub(crate) history: Vec<Line>,
    pub(super) report: Report,
    /// The newest process of each node.
    pub(super) processes: BTreeMap<usize, u64>,
    /// When the leader changes next, if it changes each second.
    pub(super) transfer_at: Option<u64>,
    leader: usize,
    /// What each process does from its start on.
    at_start: Option<Command>,
    faults: BTreeMap<usize, Fault>,
    commands: u64,
}

impl Driver {
    /// Elections are faster than by default only if the lease requires it.
    pub(crate) fn new(testbed: impl Testbed + 'static, lease_ms: u64) -> Self {
        let election_ms = NodeConfig::default().election_ms.min(lease_ms / 4);
        let mut config = NodeConfig {
            election_ms,
            heartbeat_ms: election_ms / 6,
            owner_grace_ms: election_ms * 2,
            lock_lease_ms: Some(lease_ms),
            ..NodeConfig::default()
        };
        config.discovery.form = Some(Form::Expect(NODES as u32));
        Self {
            testbed: Box::new(testbed),
            config,
            timeout_ms: 60_000 + 2 * lease_ms,
            history: Vec::new(),
            report: Report::default(),
            processes: BTreeMap::new(),
            transfer_at: None,
            leader: 0,
            at_start: None,
            faults: BTreeMap::new(),
            commands: 0,
        }
    }

    pub(super) fn lease_ms(&self) -> u64 {
        self.config.lock_lease_ms.unwrap_or_default()
    }

    /// The lease plus one election, which begins after at most 4/3 of `election_ms`.
    pub(super) fn lease_and_election(&self) -> u64 {
        (self.lease_ms() + self.config.election_ms * 4 / 3) * MS
    }

    /// Reports the length of a gap that may contain an election, without the timeouts of the split votes in that gap.
    pub(super) fn add_failover_gap(&mut self, what: &'static str, gap: Range<u64>) {
        let split_votes = self.testbed.split_votes(&gap).min(SPLIT_VOTES_MAX);
        (0..split_votes).for_each(|_| self.report.count(SPLIT_VOTES));

        // Limit: each split vote adds up to 2/3 of `election_ms` (failures.md, "Failover: a node crashes or hangs").
        let timeouts = split_votes * self.config.election_ms * 2 / 3 * MS;
        self.report.add_times(what, [gap.end.saturating_sub(gap.start + timeouts)]);
    }

    pub(super) fn now(&self) -> u64 {
        self.testbed.recorder().now()
    }

    /// Forms the cluster.
    pub(super) fn begin(&mut self, at_start: Option<Command>) -> Result<(), String> {
        self.at_start = at_start;
        (0..NODES).try_for_each(|node| self.start(node))?;
        self.await_ready()
    }

    /// Checks the history.
    pub(super) fn finish(&mut self) -> Result<Report, String> {
        let mut report = std::mem::take(&mut self.report);
        checks::all(&self.history, &mut report).map(|()| report)
    }

    pub(super) fn start(&mut self, node: usize) -> Result<(), String> {
        let process = self.processes.values().max().map_or(1, |last| last + 1);
        self.processes.insert(node, process);
        self.note(&format!("node {node} starts as process {process}"));
        self.testbed.start(node, process, &self.config)?;
        if let Some(command) = self.at_start {
            self.send(node, command);
        }
        Ok(())
    }

    pub(super) fn await_ready(&mut self) -> Result<(), String> {
        (0..NODES).try_for_each(|node| self.ask(node, Command::Ready).map(drop))
    }

    /// Returns the time from which the fault is in effect.
    pub(super) fn inject(&mut self, node: usize, fault: Fault) -> Result<u64, String> {
        match fault {
            Fault::Drain => drop(self.send(node, Command::Drain)),
            Fault::Shutdown => drop(self.send(node, Command::Shutdown)),
            _ => self.testbed.inject(node, fault)?,
        }
        self.note(&format!("{fault:?} of node {node}"));
        self.report.count("faults");
        self.faults.insert(node, fault);
        Ok(self.now())
    }

    /// Ends all faults, and waits until all nodes are ready.
    pub(super) fn heal(&mut self) -> Result<(), String> {
        self.note("all faults end");
        self.testbed.heal()?;
        let faults = self.faults.clone();
        for (&node, fault) in &faults {
            if matches!(fault, Fault::Kill | Fault::PowerLoss | Fault::Shutdown) {
                self.start(node)?;
            }
        }
        for (&node, _) in faults.iter().filter(|(_, fault)| **fault == Fault::Drain) {
            self.ask(node, Command::Undrain)?;
        }
        self.await_ready()?;
        self.faults.clear();
        Ok(())
    }

    fn note(&self, what: &str) {
        tracing::info!(what, "the driver acts");
        self.testbed.recorder().record(what, Event::Fault);
    }

    fn send(&mut self, node: usize, command: Command) -> u64 {
        self.commands += 1;
        self.testbed.send(node, self.commands, command);
        self.commands
    }

    /// Repeats a command until it succeeds.
    pub(super) fn ask(&mut self, node: usize, command: Command) -> Result<u64, String> {
        let what = format!("{command:?} on node {node}");
        self.retry(|driver| {
            let sent = driver.send(node, command);
            let result = driver.await_line(&what, driver.history.len(), |line| match &line.event {
                Event::Done { id, result } if *id == sent => Some(result.clone()),
                _ => None,
            })?;
            Ok(result.map_err(|why| format!("{what}: {why}")))
        })
    }

    /// Tries again after an inner error, until the timeout.
    pub(super) fn retry<T>(
        &mut self,
        mut attempt: impl FnMut(&mut Self) -> Result<Result<T, String>, String>,
    ) -> Result<T, String> {
        let deadline = self.now() + self.timeout_ms * MS;
        loop {
            match attempt(self)? {
                Err(_) if self.now() < deadline => self.pass(100)?,
                result => return result,
            }
        }
    }

    /// Waits until `find` finds something in a line, from line `from` on.
    pub(super) fn await_line<T>(
        &mut self,
        what: &str,
        mut from: usize,
        mut find: impl FnMut(&Line) -> Option<T>,
    ) -> Result<T, String> {
        let deadline = self.now() + self.timeout_ms * MS;
        while self.now() < deadline {
            if let Some(found) = self.history.iter().skip(from).find_map(&mut find) {
                return Ok(found);
            }
            from = self.history.len();
            self.pass(STEP_MS)?;
        }
        Err(format!("not within {} ms: {what}", self.timeout_ms))
    }

    /// Waits until each node has recorded such a line, from line `from` on.
    pub(super) fn await_all(
        &mut self,
        what: &str,
        from: usize,
        is_it: impl Fn(&Line) -> bool,
    ) -> Result<(), String> {
        let mut missing: BTreeSet<u64> = self.processes.values().copied().collect();
        self.await_line(what, from, |line| {
            (is_it(line) && missing.remove(&line.process) && missing.is_empty()).then_some(())
        })
    }

    pub(super) fn pass(&mut self, ms: u64) -> Result<(), String> {
        let end = self.now() + ms * MS;
        while self.now() < end {
            if let Some(due) = self.transfer_at.filter(|due| *due <= self.now()) {
                let mut others = (1..NODES).map(|step| (self.leader + step) % NODES);
                self.leader = others.find(|node| !self.faults.contains_key(node)).unwrap_or(self.leader);
                self.send(self.leader, Command::Lead);
                self.transfer_at = Some(due + 1_000 * MS);
            }
            self.history.extend(self.testbed.pass(STEP_MS)?);
        }
        Ok(())
    }
}
