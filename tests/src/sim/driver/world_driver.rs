//! A world in which time passes only under the eyes of the watchdog.

use std::fmt::Display;
use std::ops::{Deref, DerefMut};

use tabularaft::{Node, NodeConfig};

use crate::sim::fault::Fault;
use crate::sim::machine::Machine;
use crate::sim::marks::counting_world;
use crate::sim::panics::{PANICKED, PANICS, note_panics};
use crate::sim::random::Random;
use crate::sim::watchdog::Watchdog;
use crate::sim::world::World;

/// A comparison reads every table of every node.
const COMPARE_EVERY_MS: u64 = 250;

/// Its `tick` and `wait` take the place of those of the [`World`].
pub(in crate::sim) struct WorldDriver {
    world: World,
    seed: u64,
    watchdog: Watchdog,
    /// How often the watchdog compares leaders, logs and tables.
    pub(in crate::sim) compare_every_ms: u64,
    /// The first violation that the watchdog has found.
    violation: Option<String>,
    panics_before: u64,
    /// For a test in which the application panics on purpose.
    pub(in crate::sim) allows_panics: bool,
    /// The faults and other actions, one per line.
    pub(in crate::sim) trace: Vec<String>,
    /// Faults and their ends, each with its time.
    pub(super) planned: Vec<(u64, Fault)>,
    /// Disturbances have a generator of their own, so they do not change a seed's choice of events.
    pub(super) random: Random,
}

impl WorldDriver {
    pub(in crate::sim) fn new(seed: u64, machines: usize, config: NodeConfig) -> Self {
        note_panics();
        Self {
            world: counting_world(seed, machines, config),
            seed,
            watchdog: Watchdog::default(),
            compare_every_ms: COMPARE_EVERY_MS,
            violation: None,
            panics_before: PANICS.get(),
            allows_panics: false,
            trace: Vec::new(),
            planned: Vec::new(),
            random: Random::new(seed, "disturbances"),
        }
    }

    /// Simulates one millisecond. [`WorldDriver::verdict`] has what the watchdog finds.
    pub(in crate::sim) fn tick(&mut self) {
        self.world.tick();

        let now_ms = self.now_ms();
        while let Some(due) = self.planned.iter().position(|(at_ms, _)| *at_ms <= now_ms) {
            let (_, fault) = self.planned.remove(due);
            self.apply(&fault);
        }
        if now_ms.is_multiple_of(self.compare_every_ms) {
            self.compare_nodes();
        }
    }

    /// Lets time pass without the simulation's own work. Returns whether `is_so` holds within `within_ms`.
    pub(in crate::sim) fn wait(&mut self, within_ms: u64, mut is_so: impl FnMut(&World) -> bool) -> bool {
        let deadline_ms = self.now_ms() + within_ms;
        while !is_so(&self.world) {
            if self.now_ms() >= deadline_ms {
                return false;
            }
            self.tick();
        }
        true
    }

    pub(in crate::sim) fn compare_nodes(&mut self) {
        if self.violation.is_none() {
            self.violation = self.watchdog.look(&self.world).err();
        }
    }

    /// To be called before all voters of a cluster lose power, which may take committed entries with it.
    pub(in crate::sim) fn expect_blackout(&mut self) {
        // The comparison comes first, so that the watchdog knows the last synced entry.
        self.compare_nodes();
        self.watchdog.lose_what_was_not_synced();
        self.watchdog.doubt(&self.world);
    }

    /// Fails from the first violation or panic on.
    pub(in crate::sim) fn verdict(&self) -> Result<(), String> {
        match &self.violation {
            Some(violation) => Err(violation.clone()),
            None if !self.allows_panics && PANICS.get() > self.panics_before => Err(PANICKED.to_owned()),
            None => Ok(()),
        }
    }

    /// Ends a run with a last comparison. A failure gets the seed and the trace.
    pub(in crate::sim) fn conclude<T>(&mut self, outcome: Result<T, String>) -> Result<T, String> {
        self.compare_nodes();
        // A violation during a wait is the cause of the timeout that follows.
        let outcome = match (outcome, self.verdict()) {
            (Err(why), Err(violation)) if !why.contains(&violation) => Err(format!("{violation}; {why}")),
            (outcome, verdict) => outcome.and_then(|value| verdict.map(|()| value)),
        };
        outcome.map_err(|why| {
            format!("at {} ms of seed {}: {why}\n{}", self.now_ms(), self.seed, self.trace.join("\n"))
        })
    }

    pub(in crate::sim) fn note(&mut self, what: impl Display) {
        tracing::info!(target: "tabularaft::operator", "{what}");
        self.trace.push(format!("{:>7} ms  {what}", self.world.now_ms()));
    }

    /// The state of every machine, for a report.
    pub(in crate::sim) fn diagnosis(&self) -> String {
        let lines = self.machines().iter().map(|machine| format!("{}: {}", machine.name, state_of(machine)));
        lines.collect::<Vec<_>>().join(";\n")
    }
}

fn state_of(machine: &Machine) -> String {
    match (machine.with_node(describe), machine.start_error()) {
        (Some(state), _) => state,
        (None, Some(error)) => format!("did not start: {error}"),
        (None, None) if machine.is_stopped() => "stopped".to_owned(),
        (None, None) if machine.has_process() => "starting".to_owned(),
        (None, None) => "no process".to_owned(),
    }
}

fn describe(node: &Node) -> String {
    let problems: Vec<String> = node.health().checks.into_iter().filter_map(|check| check.problem).collect();
    let view = node.store_view();
    let loading = view.iter().flat_map(|view| view.tables()).filter(|copy| !copy.is_ready());
    let loading: Vec<String> =
        loading.map(|copy| format!("{} {:?}", copy.def().name, copy.state())).collect();

    format!(
        "{:?}, leader {:?}, members {:?}, voters {:?}, loading {loading:?}, {problems:?}",
        node.standing(),
        node.leader_id(),
        node.members(),
        node.voters()
    )
}

impl Deref for WorldDriver {
    type Target = World;

    fn deref(&self) -> &World {
        &self.world
    }
}

impl DerefMut for WorldDriver {
    fn deref_mut(&mut self) -> &mut World {
        &mut self.world
    }
}
