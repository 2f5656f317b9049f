//! The phase of a run in which a pause or a partition outlasts timeouts, leases and grace periods.

use super::Run;
use crate::sim::driver::Simulation as _;
use crate::sim::fault::Fault;
use crate::sim::random::Random;

const ONE_RUN_IN: u64 = 5;
/// Most absences outlast the timeouts of writes and connections. The others also outlast the minute for which a node holds a
/// request, and after which a voter is replaced.
const LENGTHS_MS: [(u64, u64); 4] = [(5_000, 12_000), (5_000, 12_000), (12_000, 40_000), (61_000, 75_000)];

impl Run {
    /// Begins and ends with a healed cluster.
    pub(super) fn maybe_stay_away_for_long(&mut self) -> Result<(), String> {
        let mut random = Random::new(self.plan.seed, "long absence");
        if !random.once_in(ONE_RUN_IN) {
            return Ok(());
        }

        let machines = self.stage.world.machines().len();
        let any = random.below(machines as u64) as usize;
        let host = self.stage.situation().leader.filter(|_| random.once_in(2)).unwrap_or(any);
        let fault = match random.below(5) {
            0 | 1 => Fault::Stop(host),
            2 => Fault::Split(vec![host]),
            3 => Fault::CutAll,
            // From the clients' machine.
            _ => Fault::BlockOneWay(machines, host),
        };
        self.stage.apply(&fault);
        self.stage.tally.count("long pause or partition");

        let &(least_ms, most_ms) = random.pick(&LENGTHS_MS).expect("there are lengths");
        self.pass(random.between(least_ms, most_ms))?;
        self.heal()
    }
}
