//! Random faults under [`Traffic`], each followed by a roll call of the [`Residents`].
//!
//! The seed fixes the faults and their lengths, not the timing of the processes.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use rand::rngs::SmallRng;
use rand::seq::SliceRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use tabularaft::LocalData;
use tabularaft::admin::protocol::ControlRequest;
use tabularaft_tests::retry;
use tokio::time::sleep;

use super::residents::Residents;
use super::scale::{report, short_grace};
use super::traffic::{self, Traffic};
use crate::harness::{Broker, Cluster, PATIENCE};

const MESSAGES_PER_SECOND: u32 = 40;
/// Shorter than many faults, so clients leave packets behind on nodes that come back.
const CLIENT_PATIENCE: Duration = Duration::from_secs(2);
/// Longer than the grace period, and than the wait before the partition policy applies.
const FAULT_MS_MAX: u64 = 9_000;
/// Long enough for a broker to count as unreachable, and shorter than the grace period.
const STALL: Duration = Duration::from_millis(3_500);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Fault {
    Kill,
    KillAll,
    Stop,
    Pause,
    Stall,
    Isolate,
    IsolateAll,
    CutOneWay,
    KillWhileAnotherIsIsolated,
    Drain,
    Leave,
}

impl Fault {
    const ALL: [Self; 11] = [
        Self::Kill,
        Self::KillAll,
        Self::Stop,
        Self::Pause,
        Self::Stall,
        Self::Isolate,
        Self::IsolateAll,
        Self::CutOneWay,
        Self::KillWhileAnotherIsIsolated,
        Self::Drain,
        Self::Leave,
    ];

    async fn inject(self, cluster: &mut Cluster, node: usize, traffic: &Traffic) {
        let (this, next) = (node as u8, (node as u8 + 1) % 3);
        match self {
            Self::Kill => cluster[node].kill(),
            Self::KillAll => cluster.iter_mut().for_each(Broker::kill),
            Self::Stop => cluster[node].stop().await,
            Self::Pause | Self::Stall => cluster[node].pause(),
            Self::Isolate => cluster.machines().isolate(this).unwrap(),
            Self::IsolateAll => {
                cluster.machines().isolate(this).and(cluster.machines().isolate(next)).unwrap()
            }
            Self::CutOneWay => cluster.machines().cut(this, next).unwrap(),
            Self::KillWhileAnotherIsIsolated => {
                cluster.machines().isolate(next).unwrap();
                traffic.progress().await;
                cluster[node].kill();
            }
            Self::Drain => cluster[node].admin().await.control(ControlRequest::Drain).await.unwrap(),
            Self::Leave => {
                let admin = cluster[node].admin().await;
                retry("the node leaves", PATIENCE, || admin.leave(|_| {})).await;
            }
        }
        if matches!(self, Self::Kill | Self::KillAll | Self::KillWhileAnotherIsIsolated) {
            traffic.excuse_jobs_in_memory();
        }
    }

    async fn heal(self, cluster: &mut Cluster, node: usize) {
        match self {
            Self::Kill | Self::Stop | Self::KillWhileAnotherIsIsolated => cluster[node].spawn(),
            Self::KillAll => cluster.iter_mut().for_each(Broker::spawn),
            Self::Pause | Self::Stall => cluster[node].resume(),
            Self::Isolate | Self::IsolateAll | Self::CutOneWay => {}
            Self::Drain => cluster[node].admin().await.control(ControlRequest::Undrain).await.unwrap(),
            Self::Leave => {
                let (admin, peer) =
                    (cluster[node].admin().await, cluster[(node + 1) % 3].advertised.to_string());
                retry("the node joins", PATIENCE, || admin.join(&peer, LocalData::Discard, |_| {})).await;
            }
        }
        cluster.machines().restore_links().unwrap();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
#[ignore = "`cargo xtask broker chaos` runs it"]
async fn nothing_acknowledged_is_lost_under_random_faults() {
    let minutes = std::env::var("BROKER_CHAOS_MINUTES").map_or(0.5, |minutes| minutes.parse().unwrap());
    let seed =
        std::env::var("BROKER_CHAOS_SEED").map_or_else(|_| rand::random(), |seed| seed.parse().unwrap());
    println!("chaos for {minutes} minutes with seed {seed}");
    let cluster = Cluster::start_on_machines(&(short_grace() + traffic::SETTINGS)).await;
    let mut cluster = cluster.expect("chaos needs root and the program `ip`");
    let mut traffic = Traffic::start(&cluster, MESSAGES_PER_SECOND, CLIENT_PATIENCE).await;
    traffic.add_departures().await;
    let residents = Residents::start(&cluster);
    residents.roll_call(&cluster).await;
    let (mut random, began, mut counts) = (SmallRng::seed_from_u64(seed), Instant::now(), BTreeMap::new());
    // Each fault has its turn, also in a short run.
    let mut turns = Vec::new();
    while began.elapsed().as_secs_f64() < 60.0 * minutes {
        if turns.is_empty() {
            turns.extend(Fault::ALL);
            turns.shuffle(&mut random);
        }
        let (fault, node) = (turns.pop().unwrap(), random.random_range(0..3));
        // Short faults are the more frequent ones: they end in the middle of an election or a take-over.
        let length = Duration::from_millis(FAULT_MS_MAX).mul_f64(random.random::<f64>().powi(2));
        let length = if fault == Fault::Stall { STALL } else { length };
        println!("{:>8.1?} {fault:?} at {} for {length:.1?}", began.elapsed(), cluster[node].name);
        fault.inject(&mut cluster, node, &traffic).await;
        residents.move_about(length).await;
        fault.heal(&mut cluster, node).await;
        cluster.ready().await;
        traffic.progress().await;
        residents.roll_call(&cluster).await;
        sleep(Duration::from_millis(random.random_range(0..2_000))).await;
        *counts.entry(fault).or_insert(0) += 1;
    }
    residents.finish(&cluster).await;
    traffic.finish(&cluster).await;
    report(&format!("no violation with seed {seed} after {counts:?}"));
}
