//! The machines, the operator and the faults of one run.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tabularaft::internal::simulation::{self, Mutation};
use tabularaft::{Node, NodeConfig};
use tabularaft_shards::{ReconcileOptions, SLOTS, Shards, run_mover};
use tokio::task::JoinSet;

use super::callers::{Caller, Counter, Ledger, Mark, OWNERS};
use crate::sim::discovering::trials::Figures;
use crate::sim::driver::{Simulation, WorldDriver};
use crate::sim::fault::Fault;
use crate::sim::marks;
use crate::sim::random::Random;

pub(in crate::sim) const BUGS: [Mutation; 3] =
    [Mutation::WritesUnfenced, Mutation::ReadsUnfenced, Mutation::OwnedEarly];

/// The machines of each shard. The first is the home too.
const SHARDS: [(&str, &[usize]); 3] = [("a", &[0, 1, 2]), ("b", &[3, 4, 5]), ("c", &[6])];
/// The machine of the callers, the operator and the second mover. It is cut off at times, and never dies.
const OUTSIDE: usize = 7;
const FAULTS_MS: u64 = 12_000;
/// Longer than a client's timeout.
const LONG_FAULT_MS_MAX: u64 = 15_000;

struct Run {
    world: WorldDriver,
    random: Random,
    ledger: Arc<Mutex<Ledger>>,
    /// The processes of the home that offer a mover.
    movers: BTreeSet<(usize, u64)>,
}

pub(in crate::sim) fn run(seed: u64) -> Result<Figures, String> {
    run_with(seed, None)
}

pub(in crate::sim) fn run_with(seed: u64, bug: Option<Mutation>) -> Result<Figures, String> {
    let config = NodeConfig {
        election_ms: 1_000,
        lock_lease_ms: Some(4_000),
        write_timeout_ms: 3_000,
        ..NodeConfig::default()
    };
    let mut run = Run {
        world: WorldDriver::new(seed, OUTSIDE + 1, config),
        random: Random::new(seed, "faults"),
        ledger: Arc::default(),
        movers: BTreeSet::new(),
    };
    simulation::mutate(bug);
    let outcome = run.all(seed);
    run.world.conclude(outcome)
}

impl Run {
    fn all(&mut self, seed: u64) -> Result<Figures, String> {
        self.world.start(OUTSIDE, None);
        for place in 0..3 {
            for (_, hosts) in SHARDS {
                if let Some(host) = hosts.get(place) {
                    self.world.start(*host, hosts.first().copied().filter(|_| place > 0));
                }
            }
            self.wait("the nodes start", |run| run.world.machines().iter().all(|it| !it.is_starting()))?;
        }
        let address = |host: &usize| self.world.machines().get(*host).map(|it| it.address.to_string());
        let seeds = SHARDS.map(|(name, hosts)| (name, hosts.iter().filter_map(address).collect()));
        let ledger = Arc::clone(&self.ledger);
        let (shards, caller, tasks) =
            self.outside("the shards are created", |node| begin(node, seeds, ledger, seed))?;
        let end_ms = self.world.now_ms() + FAULTS_MS;
        while self.world.now_ms() < end_ms {
            self.pass_up_to(1_500)?;
            for _ in 0..self.random.between(1, 2) {
                self.disturb();
            }
            let is_long = self.random.once_in(4);
            self.pass_up_to(if is_long { LONG_FAULT_MS_MAX } else { 800 })?;
            self.heal();
        }
        drop(tasks);
        let epoch = self.outside("the home ends the moves, and all is read", |_| async move {
            loop {
                match audit(&shards, &caller).await {
                    Err(error) if error.is_retryable() => {
                        tokio::time::sleep(Duration::from_millis(500)).await
                    }
                    audited => return audited,
                }
            }
        })?;
        self.pass(1)?;
        Ok(Figures::from_iter([
            ("attempts to move", epoch - 1),
            ("moves undone without their target", moves_undone_without_target()),
            ("checked answers", self.ledger.lock().answers),
        ]))
    }

    fn disturb(&mut self) {
        let leads = |host: &usize| {
            self.world.machines().get(*host).and_then(|it| it.with_node(Node::is_leader)) == Some(true)
        };
        let is_any = self.random.once_in(2);
        let victims: Vec<_> = (0..OUTSIDE).filter(|host| is_any || leads(host)).collect();
        let Some(&host) = self.random.pick(&victims) else { return };
        let other = self.random.below(OUTSIDE as u64 + 1) as usize;
        let its_shard = SHARDS
            .iter()
            .filter(|(_, hosts)| hosts.contains(&host))
            .flat_map(|(_, hosts)| hosts.iter().copied());
        let fault = match self.random.below(10) {
            0 | 1 => Fault::Kill(host),
            2 => {
                self.world.expect_blackout();
                return its_shard.for_each(|host| self.world.apply(&Fault::LosePower(host)));
            }
            3 => Fault::Stop(host),
            4 => Fault::Split(vec![host, other]),
            5 => Fault::Split(its_shard.collect()),
            6 => Fault::BlockOneWay(host, other),
            7 => Fault::Break(host, other),
            8 => Fault::DiskPeriod(host, 200),
            _ => Fault::Lag(host, 150),
        };
        self.world.apply(&fault);
    }

    fn heal(&mut self) {
        self.world.apply(&Fault::Heal);
        self.world.apply(&Fault::Widen);
        for host in 0..OUTSIDE {
            let machine = self.world.machine(host);
            machine.disk_period_ms = 1;
            machine.resume();
            if !machine.has_process() {
                machine.power_up();
                self.world.start(host, None);
            }
        }
    }

    fn pass_up_to(&mut self, ms_max: u64) -> Result<(), String> {
        let ms = self.random.between(1, ms_max);
        self.pass(ms)
    }

    fn outside<T: Send + 'static, F>(&mut self, what: &str, task: impl FnOnce(Node) -> F) -> Result<T, String>
    where
        F: Future<Output = Result<T, tabularaft::Error>> + Send + 'static,
    {
        self.run(OUTSIDE, what, task)?.map_err(|why| format!("{what}: {why}"))
    }
}

impl Simulation for Run {
    const PATIENCE_MS: u64 = 120_000;

    fn driver(&mut self) -> &mut WorldDriver {
        &mut self.world
    }

    fn after_tick(&mut self) -> Result<(), String> {
        for machine in self.world.machines().iter().take(3) {
            if machine.node().is_some() && self.movers.insert((machine.number, machine.starts)) {
                machine.spawn(run_mover);
            }
        }
        self.ledger.lock().violation.take().map_or(Ok(()), Err)
    }
}

async fn begin(
    node: Node,
    seeds: [(&str, Vec<String>); 3],
    ledger: Arc<Mutex<Ledger>>,
    seed: u64,
) -> Result<(Shards, Caller, JoinSet<()>), tabularaft::Error> {
    let [first, second, third] = seeds;
    let home = node.client().beside(&first.1, None)?;
    let shards = Shards::create(&home, [first, second]).await?;
    shards.create_table::<Counter>(&["owner"]).await?;
    shards.create_table::<Mark>(&["owner"]).await?;
    let counters = shards.table::<Counter>().await?;
    for owner in 0..OWNERS {
        counters.insert(&Counter { owner, value: 0 }).await?;
    }
    let mut tasks = JoinSet::new();
    for (number, pause_ms) in [20, 20, 50, 400, 3_000].into_iter().enumerate() {
        let caller = Caller::new(&Shards::open(&home).await?, Arc::clone(&ledger)).await?;
        tasks.spawn(caller.run(Random::new(seed, &format!("caller {number}")), pause_ms));
    }
    let last = Caller::new(&Shards::open(&home).await?, ledger).await?;
    tasks.spawn(operate(shards.clone(), third.1, Random::new(seed, "operator")));
    tasks.spawn(interfere(shards.clone(), Random::new(seed, "mover")));
    Ok((shards, last, tasks))
}

/// Any request may be refused.
async fn operate(shards: Shards, third: Vec<String>, mut random: Random) {
    loop {
        let name = random.pick(&SHARDS).map_or("", |(name, _)| name);
        let slots: Vec<_> = (0..SLOTS).filter(|_| random.once_in(2)).collect();
        let _ = match random.below(12) {
            0..=2 => shards.add("c", third.clone()).await,
            3 => shards.remove("c").await,
            4 => shards.cancel().await,
            5 | 6 => shards.drain(name).await.map(drop),
            7 => shards.rebalance().await.map(drop),
            _ => shards.move_slots(&slots, name).await.map(drop),
        };
        tokio::time::sleep(Duration::from_millis(random.between(1, 200))).await;
    }
}

/// A second mover, which dies or sleeps at any step.
async fn interfere(shards: Shards, mut random: Random) {
    loop {
        let mut attempt = Box::pin(shards.interfere());
        let has_ended =
            tokio::time::timeout(Duration::from_millis(random.between(1, 400)), &mut attempt).await.is_ok();
        tokio::time::sleep(Duration::from_millis(random.between(1, 1_000))).await;
        if !has_ended && random.once_in(2) {
            let _ = attempt.await;
        }
    }
}

async fn audit(shards: &Shards, caller: &Caller) -> Result<u64, tabularaft::Error> {
    shards.moved().await?;
    // After the last move. Only this case leaves a step to the operator: see "A shard is lost during a move" in the guide.
    if moves_undone_without_target() > 0 {
        reconcile(shards).await?;
    }

    if let Some(fault) = shards.verify().await?.pop() {
        return Err(tabularaft::Error::Other(fault.into()));
    }
    for owner in 0..OWNERS {
        caller.read(owner).await?;
    }
    caller.scan(false).await?;
    Ok(shards.epoch().await?)
}

fn moves_undone_without_target() -> u64 {
    marks::counted().get("move undone without its target").copied().unwrap_or(0)
}

async fn reconcile(shards: &Shards) -> Result<(), tabularaft::Error> {
    let exports = tempfile::tempdir().map_err(|error| tabularaft::Error::Other(error.into()))?;
    let mut options = ReconcileOptions::default();
    options.export_folder = Some(exports.path().to_owned());

    // A shard may still be electing its leader.
    loop {
        let report = shards.reconcile(&options).await?;
        if report.silent.is_empty() && report.unreconciled.is_empty() {
            return Ok(());
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[ignore = "`cargo xtask trials` runs it"]
    fn sharded_tables_stay_linearizable_under_moves_and_faults() {
        for seed in 0..2 {
            run(seed).unwrap();
        }
    }

    #[test]
    #[ignore = "`cargo xtask trials` runs it"]
    fn the_trial_of_shards_finds_its_bugs() {
        for bug in BUGS {
            assert!((0..20).any(|seed| run_with(seed, Some(bug)).is_err()), "{bug:?}");
        }
    }
}
