//! The phase of a run in which the cluster forms.

use std::collections::BTreeSet;

use super::{LOOK_EVERY_MS, Run};
use crate::sim::execute;
use crate::sim::fault::Fault;
use crate::sim::network::Host;
use crate::sim::random::Random;

/// How long a cluster without faults may take to form.
const FORMING_MS: u64 = 60_000;
/// How long a founding takes, about.
const FOUNDING_MS: u64 = 10;

impl Run {
    /// The first machine founds the cluster. Two others join it, or in some runs none, one or four, and so
    /// do nodes that never vote. In some runs a joiner is killed while it joins, and starts again.
    pub(super) fn form(&mut self) -> Result<(), String> {
        let mut random = Random::new(self.plan.seed, "forming");
        let learners = self.stage.world.learners.clone();
        let machines = self.stage.world.machines().len();
        // Only with five voters can a star-shaped cut leave the leader without a majority while another node
        // reaches one.
        let voters = if machines == 5 && random.once_in(2) { 5 } else { 3 };
        // An operator reaches small clusters by its own requests.
        let voters =
            if !self.plan.has_operator && random.once_in(5) { random.between(1, 2) as Host } else { voters };
        let hosts: BTreeSet<Host> = (0..voters).chain(learners).collect();
        for host in hosts {
            self.stage.world.start(host, (host > 0).then_some(0));
            if host == 0 && random.once_in(2) {
                // A founding that is interrupted at any of its steps is completed by the next start.
                self.stage.world.wait(random.between(1, FOUNDING_MS), |_| false);
                self.stage.tally.count("founding that was cut off");
                self.stage.world.machine(host).kill();
            }
            if host > 0 && random.once_in(2) {
                self.stage.world.wait(random.between(20, 220), |_| false);
                self.stage.apply(&Fault::KillJoiner(host));
            }
            self.start_surely(host)?;
        }
        let prepared = self
            .stage
            .world
            .machine(1.min(voters - 1))
            .spawn(|node| async move { execute::prepare(&node).await })
            .ok_or("a node is gone")?;
        if !self.stage.world.wait(FORMING_MS, |_| prepared.is_finished()) {
            return Err(format!("the tables are not created: {}", self.stage.world.diagnosis()));
        }
        self.stage.begin();
        self.start_outside_clients()
    }

    /// Waits until the machine's node runs; restarts it, as a supervisor would, if it has not joined.
    pub(super) fn start_surely(&mut self, host: Host) -> Result<(), String> {
        let deadline = self.stage.world.now_ms() + FORMING_MS;
        while self.stage.world.now_ms() < deadline {
            let machine = self.stage.world.machine(host);
            if machine.node().is_some() {
                return Ok(());
            }
            if machine.start_error().is_some() {
                machine.kill();
            }
            if !machine.has_process() {
                self.stage.world.start(host, (host > 0).then_some(0));
            }
            self.stage.world.wait(LOOK_EVERY_MS, |_| false);
        }
        Err(format!("machine {host} does not start: {}", self.stage.world.diagnosis()))
    }
}
