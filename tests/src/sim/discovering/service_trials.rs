//! The trials of [`crate::services`] on simulated machines. Their limits of time hold here on any real machine.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;

use parking_lot::Mutex;
use tabularaft::NodeConfig;
use tabularaft::discovery::Form;
use tabularaft::internal::simulation::{self, Mutation};
use tokio::sync::mpsc;

use super::harness::Fleet;
use super::split_votes::SplitVotes;
use crate::history::HISTORY_DIR;
use crate::services::application::{self, COMMANDS_MAX, Command};
use crate::services::driver::{NODES, Testbed};
use crate::services::history::{Line, MS, Recorder};
use crate::services::{Driver, Fault, Report, trials};

const LEASE_MS: u64 = 5_000;

/// Runs a trial. With every third seed a long fault also downs its node, which returns as a new incarnation.
pub(super) fn run(
    seed: u64,
    trial: impl FnOnce(&mut Driver) -> Result<Report, String>,
) -> Result<BTreeMap<&'static str, u64>, String> {
    let mut driver = Driver::new(Simulated::new(seed), LEASE_MS);
    if seed % 3 == 2 {
        let NodeConfig { downing, membership, .. } = &mut driver.config;
        (downing.stable_after_ms, membership.down_after_ms) = (1_000, Some(3_000));
    }
    let outcome = trial(&mut driver);
    if let Some(folder) = std::env::var_os(HISTORY_DIR).map(PathBuf::from) {
        let lines: String = driver.history.iter().map(Line::to_json).collect();
        std::fs::create_dir_all(&folder)
            .and_then(|()| std::fs::write(folder.join(format!("services-{seed}.jsonl")), lines))
            .map_err(|error| format!("{} cannot be written: {error}", folder.display()))?;
    }
    let report = outcome?;
    report.check_limits()?;
    Ok(report.worst_ms().chain(report.counts.clone()).collect())
}

/// Returns what the checker of this bug says.
pub(in crate::sim) fn catch(seed: u64, bug: Mutation) -> Result<String, String> {
    // A short lease saves time. But it ends before a read without a quorum gives up, which would hide that one bug.
    let lease_ms = if bug == Mutation::LeaseUnconfirmed { LEASE_MS } else { LEASE_MS / 2 };
    let mut driver = Driver::new(Simulated::new(seed), lease_ms);
    // A missing name is reported only after this time.
    driver.timeout_ms = lease_ms + 4_000;
    simulation::mutate(bug);
    trials::catch(&mut driver, seed, bug)
}

struct Simulated {
    fleet: Fleet,
    recorder: Recorder,
    lines: Arc<Mutex<Vec<Line>>>,
    commands: BTreeMap<usize, mpsc::Sender<(u64, Command)>>,
    /// What the application gets once its node has started.
    starting: BTreeMap<usize, (Recorder, mpsc::Receiver<(u64, Command)>)>,
    split_votes: SplitVotes,
}

impl Simulated {
    fn new(seed: u64) -> Self {
        let (fleet, lines) = (Fleet::new(seed, NODES, Form::Never), Arc::new(Mutex::new(Vec::new())));
        let (clock, into) = (fleet.world.clock(), Arc::clone(&lines));
        let recorder = Recorder {
            process: 0,
            clock: Arc::new(move || clock.now_ms() * MS),
            append: Arc::new(move |line| into.lock().push(line)),
        };
        let split_votes = SplitVotes::default();
        Self { fleet, recorder, lines, commands: BTreeMap::new(), starting: BTreeMap::new(), split_votes }
    }
}

impl Testbed for Simulated {
    fn recorder(&self) -> &Recorder {
        &self.recorder
    }

    fn start(&mut self, node: usize, process: u64, config: &NodeConfig) -> Result<(), String> {
        if self.fleet.world.machine(node).has_process() {
            self.fleet.world.machine(node).kill();
        }
        self.fleet.config = config.clone();
        self.fleet.start(node);
        let (sender, commands) = mpsc::channel(COMMANDS_MAX);
        self.commands.insert(node, sender);
        self.starting.insert(node, (Recorder { process, ..self.recorder.clone() }, commands));
        Ok(())
    }

    fn send(&mut self, node: usize, id: u64, command: Command) {
        let _ = self.commands.get(&node).map(|commands| commands.try_send((id, command)));
    }

    fn supports(&self, _: Fault) -> bool {
        true
    }

    fn inject(&mut self, node: usize, fault: Fault) -> Result<(), String> {
        let world = &mut self.fleet.world;
        let lag_ms = 100 + world.now_ms() % 801;
        match fault {
            Fault::Kill => world.machine(node).kill(),
            Fault::Pause => world.machine(node).stop(),
            Fault::PowerLoss => world.machine(node).lose_power(),
            Fault::Partition => world.partition(&[node]),
            Fault::OneWay => world.network.wires().block(node, (node + 1) % NODES),
            Fault::Break => (0..NODES).for_each(|other| world.network.wires().break_between(node, other)),
            Fault::Lag => world.lag(node, lag_ms),
            Fault::Drain | Fault::Shutdown => {}
        }
        Ok(())
    }

    fn heal(&mut self) -> Result<(), String> {
        self.fleet.world.network.wires().heal();
        self.fleet.world.network.wires().widen();
        (0..NODES).for_each(|node| self.fleet.world.machine(node).resume());
        Ok(())
    }

    fn pass(&mut self, ms: u64) -> Result<Vec<Line>, String> {
        self.fleet.advance(ms)?;
        for machine in self.fleet.world.machines().iter().filter(|machine| machine.node().is_some()) {
            if let Some((recorder, commands)) = self.starting.remove(&machine.number) {
                machine.spawn(|node| application::run(node, recorder, commands));
            }
        }

        let standings = self.fleet.world.nodes().filter_map(|(_, node)| node.standing());
        let terms: Vec<_> = standings.map(|standing| (standing.term, standing.leads)).collect();
        self.split_votes.observe(self.recorder.now(), &terms);

        Ok(std::mem::take(&mut self.lines.lock()))
    }

    fn split_votes(&self, period: &Range<u64>) -> u64 {
        self.split_votes.within(period)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::services::driver::SPLIT_VOTES;
    use crate::services::timings;
    use crate::sim::panics::without_panic;

    fn passes(trial: impl FnOnce(&mut Driver) -> Result<Report, String>) {
        println!("{:#?}", without_panic(|| run(0, trial)).unwrap());
    }

    /// SV-1, SV-4, SV-5, SV-7, SV-8, SV-9, LK-1, LK-2, LK-6, SG-3, EK-61
    #[test]
    #[ignore = "`cargo xtask trials` runs it"]
    fn the_history_of_names_calls_and_locks_is_correct_under_faults() {
        passes(|driver| trials::faults(driver, 0, &[Fault::Partition], 20));
    }

    /// A service moves while four calls wait for its cut-off node, and only the second and the fourth call are idempotent.
    #[test]
    #[ignore = "`cargo xtask trials` runs it"]
    fn a_refused_call_does_not_follow_the_later_calls_that_were_sent_again() {
        let seed = 60_100_257;
        without_panic(|| run(seed, |driver| trials::faults(driver, seed, &[], 45))).unwrap();
    }

    /// SV-1, SV-5, SV-8, SV-9, LK-1, LK-2
    #[test]
    #[ignore = "`cargo xtask trials` runs it"]
    fn each_checker_catches_its_weakened_build() {
        for (bug, ..) in trials::WEAKENED {
            catch(0, bug).unwrap();
        }
    }

    /// LK-4
    #[test]
    #[ignore = "`cargo xtask trials` runs it"]
    fn the_lease_of_a_dead_holder_ends_although_the_leader_changes_each_second() {
        passes(|driver| trials::leaders(driver, 0, 5));
    }

    /// LK-4, LK-8
    #[test]
    #[ignore = "`cargo xtask trials` runs it"]
    fn held_locks_survive_the_death_of_the_leader() {
        // One gap has no spread, so its limit is not checked.
        timings::failover(&mut Driver::new(Simulated::new(0), LEASE_MS), 1, 200).unwrap();
    }

    /// SG-1, SG-2, SG-3, AT-3
    #[test]
    #[ignore = "`cargo xtask trials` runs it"]
    fn the_gaps_of_a_singleton_are_bounded_and_no_two_instances_have_a_valid_token() {
        passes(|driver| trials::singleton(driver, 1));
    }

    /// The leader hangs with the singleton, and the other two voters stand at the same moment, twice.
    #[test]
    #[ignore = "`cargo xtask trials` runs it"]
    fn split_votes_lengthen_the_gap_of_a_singleton_only_by_their_timeouts() {
        let figures = without_panic(|| run(126_000_085, |driver| trials::singleton(driver, 2))).unwrap();
        assert_eq!(figures.get(SPLIT_VOTES), Some(&2), "the votes no longer split; choose another seed");
    }

    /// BE-6
    #[test]
    fn a_need_is_satisfied_on_all_nodes_within_50_ms_of_the_offer() {
        passes(|driver| timings::needs(driver, 12));
    }

    /// SV-4
    #[test]
    fn writes_continue_while_all_names_of_a_node_end() {
        passes(|driver| timings::registrations(driver, 200));
    }
}
