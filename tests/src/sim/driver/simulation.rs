//! The ways in which every simulation lets time pass.

use futures::FutureExt as _;
use tabularaft::Node;

use super::WorldDriver;
use crate::sim::network::Host;

/// Each method fails as soon as the watchdog or the simulation's own checks find a violation.
pub(in crate::sim) trait Simulation {
    /// How long [`Simulation::wait`] waits.
    const PATIENCE_MS: u64;

    fn driver(&mut self) -> &mut WorldDriver;

    /// The simulation's own work and checks, after each millisecond.
    fn after_tick(&mut self) -> Result<(), String>;

    /// What a wait that has failed reports.
    fn diagnosis(&mut self) -> String {
        WorldDriver::diagnosis(self.driver())
    }

    fn step(&mut self) -> Result<(), String> {
        self.driver().tick();
        self.driver().verdict()?;
        self.after_tick()
    }

    fn pass(&mut self, ms: u64) -> Result<(), String> {
        (0..ms).try_for_each(|_| self.step())
    }

    /// Returns whether the condition holds in time.
    fn wait_up_to(&mut self, ms_max: u64, is_so: impl Fn(&Self) -> bool) -> Result<bool, String> {
        for _ in 0..ms_max {
            if is_so(self) {
                return Ok(true);
            }
            self.step()?;
        }
        Ok(is_so(self))
    }

    fn wait(&mut self, what: &str, is_so: impl Fn(&Self) -> bool) -> Result<(), String> {
        if self.wait_up_to(Self::PATIENCE_MS, is_so)? {
            return Ok(());
        }
        Err(format!("waited in vain until {what}:\n{}", self.diagnosis()))
    }

    /// Runs a task at a node, and lets time pass until the task ends. `None` if the process has died meanwhile.
    fn try_run<F>(&mut self, host: Host, task: impl FnOnce(Node) -> F) -> Result<Option<F::Output>, String>
    where
        F: Future<Output: Send> + Send + 'static,
    {
        let Some(task) = self.driver().machine(host).spawn(task) else { return Ok(None) };
        self.wait("a task ends", |_| task.is_finished())?;
        Ok(task.now_or_never().and_then(Result::ok))
    }

    /// As [`Simulation::try_run`], at a node that must survive the task.
    fn run<F>(&mut self, host: Host, what: &str, task: impl FnOnce(Node) -> F) -> Result<F::Output, String>
    where
        F: Future<Output: Send> + Send + 'static,
    {
        let ended = self.try_run(host, task).map_err(|why| format!("{what}: {why}"))?;
        ended.ok_or_else(|| format!("{what}: the node of machine {host} does not run"))
    }
}

/// For a simulation without work of its own between the ticks.
impl Simulation for WorldDriver {
    const PATIENCE_MS: u64 = 60_000;

    fn driver(&mut self) -> &mut WorldDriver {
        self
    }

    fn after_tick(&mut self) -> Result<(), String> {
        Ok(())
    }
}
