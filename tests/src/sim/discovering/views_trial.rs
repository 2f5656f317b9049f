//! A partition whose sides have different views: members return, join, and are marked as down on one side only. At most one
//! side may keep its services, whatever the strategy is.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use futures::FutureExt;
use parking_lot::Mutex;
use tabularaft::config::DowningStrategy;
use tabularaft::discovery::{DiscoveryFuture, Form, Lease, LocalNode};
use tabularaft::{NodeName, ShutdownHook, ShutdownPhase};

use super::harness::Fleet;
use super::trials::Figures;
use crate::sim::clock::Clock;
use crate::sim::network::Host;
use crate::sim::random::Random;

const LEASE_MS: u64 = 40_000;
/// Longer than a node takes to notice a partition, to find it stable, and to ask for the lease.
const DECISION_MS: u64 = 10_000;

/// A lease as its trait describes it.
#[derive(Clone)]
pub(super) struct SimLease {
    clock: Clock,
    /// The holder, and when it has last asked.
    held: Arc<Mutex<Option<(String, u64)>>>,
}

impl Lease for SimLease {
    fn acquire<'a>(&'a self, _: &'a LocalNode, holder: &'a str) -> DiscoveryFuture<'a, bool> {
        let (mut held, now_ms) = (self.held.lock(), self.clock.now_ms());
        let gets = held.as_ref().is_none_or(|(has, at_ms)| has == holder || now_ms > at_ms + LEASE_MS);
        if gets {
            *held = Some((holder.to_owned(), now_ms));
        }
        Box::pin(async move { Ok(gets) })
    }

    fn release<'a>(&'a self, _: &'a LocalNode, holder: &'a str) -> DiscoveryFuture<'a, ()> {
        self.held.lock().take_if(|(has, _)| has == holder);
        Box::pin(async { Ok(()) })
    }
}

#[derive(Default)]
struct Services {
    have_started: AtomicBool,
    are_stopped: AtomicBool,
}

/// A fleet that knows where the application's services run.
pub(super) struct Sides {
    pub(super) fleet: Fleet,
    lease: SimLease,
    /// For each machine.
    services: Vec<Arc<Services>>,
}

impl Sides {
    /// Machines for `nodes` members, and for two more.
    pub(super) fn new(seed: u64, nodes: usize) -> Self {
        let fleet = Fleet::new(seed, nodes + 2, Form::Alone);
        let lease = SimLease { clock: fleet.world.clock(), held: Arc::default() };
        Self { fleet, lease, services: vec![Arc::default(); nodes + 2] }
    }

    /// Starts a node, and does not wait for it. The first one forms the cluster.
    pub(super) fn start(&mut self, host: Host) -> Result<(), String> {
        let state = Arc::new(Services::default());
        let hook = |runs: bool| {
            let state = Arc::clone(&state);
            move |_| {
                state.are_stopped.store(!runs, Ordering::Relaxed);
                async { Ok(()) }
            }
        };
        let (stop, reboot) =
            (ShutdownHook::new("stop", ShutdownPhase::StopAccepting, hook(false)), hook(true));
        let lease = self.lease.clone();
        self.fleet.start_with(host, |builder| {
            builder
                .lease(lease)
                .shutdown_hook(stop)
                .rebooted("reboot", move |reason| reboot(reason).map(drop).boxed())
        });
        self.fleet.config.discovery.form = None;
        self.fleet
            .try_until("the node has started", |fleet| fleet.world.nodes().any(|(at, _)| at == host))?;
        self.services.splice(host..=host, [Arc::clone(&state)]);
        self.fleet.world.machine(host).spawn(async move |node| {
            state.have_started.store(node.when_up().await.is_ok(), Ordering::Relaxed)
        });
        Ok(())
    }

    /// Starts the next member, and waits until all are up.
    pub(super) fn add(&mut self, host: Host) -> Result<(), String> {
        self.start(host)?;
        self.fleet.try_until("all are up", |fleet| fleet.are_up(host + 1))?;
        self.fleet.advance(1_200)
    }

    pub(super) fn shut_down(&mut self, host: Host) -> Result<(), String> {
        let task = self.fleet.world.machine(host).spawn(async |node| node.shutdown().await);
        self.fleet.try_until("it has stopped", |_| task.as_ref().is_none_or(|task| task.is_finished()))?;
        self.fleet.world.machine(host).kill();
        self.fleet.advance(500)
    }

    /// The machines on which the services run.
    pub(super) fn running(&self) -> Vec<Host> {
        let runs = |host: &Host| {
            self.services.get(*host).is_some_and(|state| {
                state.have_started.load(Ordering::Relaxed) && !state.are_stopped.load(Ordering::Relaxed)
            })
        };
        self.fleet.world.nodes().map(|(host, _)| host).filter(runs).collect()
    }
}

pub(super) fn run(seed: u64) -> Result<Figures, String> {
    let mut random = Random::new(seed, "views");
    let nodes = random.between(3, 5) as usize;
    let mut sides = Sides::new(seed, nodes);
    configure(&mut sides.fleet, &mut random)?;
    let choose_role = |sides: &mut Sides, random: &mut Random| {
        sides.fleet.config.roles = random.once_in(2).then(|| "r".to_owned()).into_iter().collect();
        sides.fleet.config.roles.clone()
    };
    let mut roles = Vec::new();
    for host in 0..nodes {
        roles.push(choose_role(&mut sides, &mut random));
        sides.add(host)?;
    }
    let mut hosts: Vec<Host> = (0..nodes).collect();
    let mut take =
        |count| Vec::from_iter((0..count).map(|_| hosts.remove(random.below(hosts.len() as u64) as usize)));
    let (cut, stopped) = (take(1 + seed / 3 % 2 * (nodes as u64 / 4)), take(seed % 3));
    stopped.iter().try_for_each(|host| sides.shut_down(*host))?;
    let freezes = random.once_in(3);
    tracing::info!(?stopped, ?cut, freezes, "a partition begins");
    sides.fleet.world.partition(&cut);
    cut.iter().filter(|_| freezes).for_each(|host| sides.fleet.world.machine(*host).stop());
    for host in stopped.into_iter().chain(nodes..nodes + random.below(3) as usize) {
        sides.fleet.advance(random.below(2_000))?;
        sides.fleet.config.roles =
            roles.get(host).cloned().unwrap_or_else(|| choose_role(&mut sides, &mut random));
        sides.start(host)?;
    }
    let outlasts_lease = freezes && sides.fleet.config.downing.strategy == DowningStrategy::LeaseMajority;
    sides.fleet.advance(DECISION_MS + if outlasts_lease { LEASE_MS } else { 0 })?;
    cut.iter().for_each(|host| sides.fleet.world.machine(*host).resume());
    check(&mut sides, &cut)
}

fn configure(fleet: &mut Fleet, random: &mut Random) -> Result<(), String> {
    let referee: NodeName =
        format!("n{}@localhost", random.between(1, 3)).parse().map_err(|_| "the referee has no name")?;
    let strategies = [
        DowningStrategy::KeepMajority,
        DowningStrategy::KeepOldest { down_if_alone: true },
        DowningStrategy::KeepOldest { down_if_alone: false },
        DowningStrategy::StaticQuorum { size: random.between(1, 3) as u32 },
        DowningStrategy::KeepReferee { name: referee },
        DowningStrategy::LeaseMajority,
        DowningStrategy::LeaseMajority,
    ];
    let config = &mut fleet.config;
    config.voters_max = if random.once_in(2) { 3 } else { 5 };
    config.downing.strategy = random.pick(&strategies).cloned().unwrap_or(DowningStrategy::DownAll);
    config.downing.role = random.once_in(3).then(|| "r".to_owned());
    config.downing.stable_after_ms = random.between(500, 2_000);
    config.membership.down_after_ms = random.once_in(2).then(|| random.between(1_500, 6_000));
    config.membership.autoclean_ms = random.once_in(4).then(|| random.between(3_000, 8_000));
    tracing::info!(?config.downing, ?config.membership, "the settings");
    Ok(())
}

fn check(sides: &mut Sides, cut: &[Host]) -> Result<Figures, String> {
    let (mut both_ms, mut figures) = (0, Figures::new());
    for _ in 0..2 * DECISION_MS / 100 {
        sides.fleet.advance(100)?;
        let running = sides.running();
        let [inside, outside] =
            [true, false].map(|is_cut| running.iter().any(|host| cut.contains(host) == is_cut));
        both_ms = if inside && outside { both_ms + 100 } else { 0 };
        if both_ms > DECISION_MS {
            return Err(format!(
                "under {} the services run on {running:?}, and {cut:?} are cut off",
                sides.fleet.config.downing.strategy
            ));
        }
        figures.extend([
            ("the side that is cut off continues", inside.into()),
            ("the other side continues", outside.into()),
        ]);
    }
    Ok(figures)
}
