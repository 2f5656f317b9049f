//! Random runs of a fleet: `cargo xtask sim --trial NAME`.

use std::collections::{BTreeMap, BTreeSet};

use tabularaft::Node;
use tabularaft::config::{DetectorMethod, DowningStrategy};
use tabularaft::discovery::Form;
use tabularaft::membership::{LabelOverride, MemberEventKind, RemovalReason};

use super::harness::Fleet;
use super::{service_trials, upkeep_trial, views_trial};
use crate::services::trials::{faults, leaders, singleton};
use crate::sim::fault::Fault;
use crate::sim::network::Host;
use crate::sim::random::Random;

/// Runs a seed. Returns the figures that it has measured, by name.
pub(in crate::sim) type Trial = fn(u64) -> Result<Figures, String>;
pub(in crate::sim) type Figures = BTreeMap<&'static str, u64>;

pub(in crate::sim) const TRIALS: [(&str, Trial); 18] = [
    ("on-call", |seed| crate::sim::on_call::run_with(seed, None)),
    ("old-files", |seed| crate::sim::old_files::run_with(seed, None)),
    ("rollbacks", |seed| crate::sim::old_files::rollbacks::run_with(seed, None)),
    ("shards", crate::sim::shards::run),
    ("shard-losses", crate::sim::shard_losses::run),
    ("durability", crate::sim::durability::run),
    ("expiry", crate::sim::expiry::run),
    ("restores", crate::sim::restores::run),
    ("formation", formation),
    ("membership", membership),
    ("pods", |seed| super::pods::run_with(seed, None)),
    ("upkeep", upkeep_trial::run),
    ("views", views_trial::run),
    ("lossy-hour", |seed| lossy(seed, 3_600_000)),
    ("lossy-day", |seed| lossy(seed, 86_400_000)),
    ("services", |seed| service_trials::run(seed, |driver| faults(driver, seed, &[], 45))),
    ("leaders", |seed| service_trials::run(seed, |driver| leaders(driver, seed, 60))),
    ("singleton", |seed| service_trials::run(seed, |driver| singleton(driver, 2))),
];

/// Ten nodes with `expect(10)`, or in every fourth run `expect(6)`, start at random times under faults. The discovery
/// answers at random, and also lists a node of another cluster.
pub(super) fn formation(seed: u64) -> Result<Figures, String> {
    let mut run = Run::new(seed, 11, if seed % 4 == 3 { 6 } else { 10 });
    run.fleet.start_with(10, |builder| {
        builder.config(tabularaft::NodeConfig { cluster_name: "other".to_owned(), ..Default::default() })
    });
    run.hosts = 10;
    run.starts_at = (0..10).map(|host| (host, run.random.below(2_000))).collect();

    // The long faults outlast the 30 s for which a node awaits its admission.
    let fault_ms_max = if seed % 10 == 9 { 45_000 } else { 2_000 };
    while run.fleet.world.now_ms() < 3_000 + fault_ms_max {
        run.step(100)?;
        if run.fleet.world.now_ms() <= 5_000 && run.random.once_in(8) {
            run.fault(fault_ms_max);
        }
    }
    run.heal()
}

/// Five nodes with short times for downing and autoclean, under faults and an operator's commands.
pub(super) fn membership(seed: u64) -> Result<Figures, String> {
    let mut run = Run::new(seed, 5, 5);
    let strategies = [
        DowningStrategy::KeepMajority,
        DowningStrategy::KeepOldest { down_if_alone: true },
        DowningStrategy::StaticQuorum { size: 3 },
        DowningStrategy::KeepReferee { name: "n2@localhost".parse().map_err(|_| "the referee has no name")? },
        DowningStrategy::DownAll,
    ];
    let (config, random) = (&mut run.fleet.config, &mut run.random);
    config.voters_max = if random.once_in(2) { 3 } else { 5 };
    config.downing.strategy = random.pick(&strategies).cloned().unwrap_or(DowningStrategy::KeepMajority);
    config.downing.stable_after_ms = random.between(200, 2_000);
    if random.once_in(3) {
        config.failure_detector.method = DetectorMethod::PhiAccrual;
    }
    let settings = &mut config.membership;
    (settings.down_after_ms, settings.autoclean_ms) =
        (Some(random.between(2_000, 4_000)), Some(random.between(4_000, 8_000)));
    (settings.autoheal, settings.autoclean_voters_min, settings.members_min) = (true, 3, 3);
    (settings.replace_voter_after_ms, settings.stabilization_ms) = (3_000, 1_000);
    settings.leader_zone = Some("z0".to_owned());
    run.starts_at = (0..5).map(|host| (host, 0)).collect();
    while run.fleet.world.now_ms() < 30_000 {
        run.step(100)?;
        match run.random.below(30) {
            0 => run.fault(12_000),
            1 | 2 => run.command(),
            _ => {}
        }
    }
    run.heal()
}

/// Three nodes with the default settings lose 1 % of their packets, and pause for up to 500 ms each few seconds.
pub(super) fn lossy(seed: u64, for_ms: u64) -> Result<Figures, String> {
    let (mut fleet, mut random) = (Fleet::new(seed, 3, Form::Expect(3)), Random::new(seed, "pauses"));
    (0..3).for_each(|host| fleet.start(host));
    fleet.try_until("the cluster is formed", |fleet| fleet.are_up(3))?;
    fleet.world.network.wires().disturb(0, 100);
    let (end_ms, mut pauses) = (fleet.world.now_ms() + for_ms, 0);
    while fleet.world.now_ms() < end_ms {
        let host = random.below(3) as Host;
        fleet.world.machine(host).stop();
        fleet.advance(random.between(1, 500))?;
        fleet.world.machine(host).resume();
        fleet.advance(random.between(50, 4_000))?;
        pauses += 1;
        if let Some((_, node)) = fleet.world.nodes().find(|(_, node)| node.reachability().sequence > 0) {
            return Err(format!(
                "{} has found a member unreachable by {} ms",
                node.name(),
                fleet.world.now_ms()
            ));
        }
    }
    let lost = fleet.world.network.wires().tally().of("packet lost and sent again");
    Ok(Figures::from([("pauses", pauses), ("lost packets", lost)]))
}

/// More elections than faults and commands explain: the leadership goes back and forth.
const ELECTIONS_MAX: u64 = 30;

struct Run {
    fleet: Fleet,
    random: Random,
    hosts: usize,
    /// When each machine that is dead or stopped runs again.
    starts_at: BTreeMap<Host, u64>,
    heals_at: u64,
    commands: Vec<tokio::task::JoinHandle<()>>,
    /// Whether the cluster may be prepared for a shutdown, which only a restart ends.
    is_prepared: bool,
    /// The node that has left. It has a cluster of its own until it joins again.
    leaver: Option<Host>,
    /// When the node of each id was last seen running, and the removals that were checked against that.
    ran_at: BTreeMap<u64, u64>,
    removals: BTreeSet<(u128, u64)>,
}

impl Run {
    fn new(seed: u64, hosts: usize, expect: u32) -> Self {
        let fleet = Fleet::new(seed, hosts, Form::Expect(expect));
        fleet.registry.listing().random = Some(Random::new(seed, "registry"));
        let random = Random::new(seed, "trial");
        Self {
            fleet,
            random,
            hosts,
            starts_at: BTreeMap::new(),
            heals_at: 0,
            commands: Vec::new(),
            is_prepared: false,
            leaver: None,
            ran_at: BTreeMap::new(),
            removals: BTreeSet::new(),
        }
    }

    fn step(&mut self, ms: u64) -> Result<(), String> {
        let (now_ms, fleet) = (self.fleet.world.now_ms(), &mut self.fleet);
        for (&host, _) in self.starts_at.iter().filter(|(_, at_ms)| **at_ms <= now_ms) {
            tracing::info!(host, "runs again");
            if fleet.world.machine(host).is_stopped() {
                fleet.world.machine(host).resume();
            } else {
                fleet.world.machine(host).kill();
                fleet.start(host);
            }
        }
        self.starts_at.retain(|_, at_ms| *at_ms > now_ms);
        if now_ms >= self.heals_at {
            fleet.world.network.wires().heal();
        }
        fleet.advance(ms)?;
        if fleet.clusters.len() > 1 + usize::from(self.leaver.is_some()) {
            return Err(format!("there are {} clusters", fleet.clusters.len()));
        }
        self.check_removals()
    }

    /// A majority of the voters that autoclean leaves has run within the last seconds.
    fn check_removals(&mut self) -> Result<(), String> {
        let (world, observed) = (&self.fleet.world, self.fleet.observer.observed());
        self.ran_at
            .extend(world.nodes().filter_map(|(_, node)| Some((node.incarnation()?.node, world.now_ms()))));
        let Some((_, newest)) = world.nodes().max_by_key(|(_, node)| node.applied()) else { return Ok(()) };
        for (version, (events, _)) in &observed.updates {
            if events.iter().any(|event| event.kind == MemberEventKind::Removed(RemovalReason::Autoclean))
                && self.removals.insert(*version)
            {
                let voters = newest.voters();
                let ran = voters
                    .iter()
                    .filter(|id| self.ran_at.get(id).is_some_and(|at_ms| at_ms + 3_000 > world.now_ms()));
                if !voters.is_empty() && ran.count() <= voters.len() / 2 {
                    return Err(format!("autoclean has left the voters {voters:?} without a majority"));
                }
            }
        }
        Ok(())
    }

    fn fault(&mut self, longest_ms: u64) {
        let [host, other] = [(); 2].map(|()| self.random.below(self.hosts as u64) as Host);
        let (world, kind) = (&mut self.fleet.world, self.random.below(9));
        let ends_at = world.now_ms() + self.random.between(50, longest_ms);
        tracing::info!(kind, host, other, ends_at, "fault");
        match kind {
            0 | 1 => world.apply(&Fault::Split(vec![host, other])),
            2 if host != other => world.apply(&Fault::BlockOneWay(host, other)),
            2 | 3 => return world.apply(&Fault::Break(host, other)),
            _ if self.starts_at.contains_key(&host) => return,
            4 => world.apply(&Fault::Stop(host)),
            5 => world.apply(&Fault::Kill(host)),
            6 => world.apply(&Fault::LosePower(host)),
            7 => world.apply(&Fault::Shutdown(host)),
            _ => self.fleet.move_away(host),
        }
        match kind {
            0..=2 => self.heals_at = ends_at,
            _ => drop(self.starts_at.insert(host, ends_at)),
        }
    }

    /// Any of them may fail.
    fn command(&mut self) {
        let (host, kind) = (self.random.below(self.hosts as u64) as Host, self.random.below(14));
        let zone = LabelOverride::Zone(Some(format!("z{}", self.random.below(3))));
        let prepares = kind == 11 && self.random.once_in(8);
        self.is_prepared |= prepares;
        let leaves = kind == 10 && self.leaver.is_none();
        self.leaver = self.leaver.or(leaves.then_some(host));
        let machine = self.fleet.world.machine(host);
        // The same port in other words: the simulated machine has only one address.
        let address = machine.address.to_string().replace(':', ":0");
        tracing::info!(kind, host, "command");
        let command = machine.spawn(|node: Node| async move {
            let _ = match kind {
                0 | 1 => node.drain().await.map(drop),
                2 | 3 => node.undrain().await,
                4 | 5 => node.transfer_leader(None).await,
                6 => node.set_address(&address).await,
                7 => node.await_safe_to_stop(std::time::Duration::from_secs(1)).await,
                _ if prepares => node.prepare_shutdown().await,
                _ if leaves => node.leave().await,
                _ => node.set_label(zone).await,
            };
        });
        self.commands.extend(command);
    }

    /// Ends all faults. All nodes must come up in one cluster, and only the one that has left needs an operator.
    fn heal(mut self) -> Result<Figures, String> {
        let began_ms = self.fleet.world.now_ms();
        self.heals_at = 0;
        self.starts_at.values_mut().for_each(|at_ms| *at_ms = 0);
        self.step(100)?;
        self.fleet
            .try_until("all commands have ended", |_| self.commands.iter().all(|task| task.is_finished()))?;
        if self.is_prepared {
            self.starts_at = (0..self.hosts).map(|host| (host, 0)).collect();
            self.step(100)?;
        }
        let (hosts, leaver) = (self.hosts, self.leaver);
        self.fleet.try_until("all nodes are up", |fleet| {
            fleet
                .world
                .nodes()
                .filter(|(host, _)| Some(*host) == leaver)
                .for_each(|(_, node)| node.resume_discovery());
            fleet.are_up(hosts) && fleet.world.leader().is_some()
        })?;
        let machines = self.fleet.world.machines().iter().take(hosts);
        let up: Vec<_> = machines
            .filter_map(|machine| machine.spawn(|node| async move { node.when_up().await }))
            .collect();
        self.fleet.try_until("no services are down", |_| up.iter().all(|task| task.is_finished()))?;
        self.step(10)?;
        let mut figures = crate::sim::marks::counted();
        if let Some(elections) = figures.get("election").filter(|count| **count > ELECTIONS_MAX) {
            return Err(format!("there were {elections} elections"));
        }
        figures
            .insert("ms from the end of the faults until all are up", self.fleet.world.now_ms() - began_ms);
        Ok(figures)
    }
}
