//! Shards of three node processes each: moves under writers, the load on each leader, and the cost of a request.

use std::cell::{Cell, RefCell};
use std::path::Path;
use std::time::{Duration, Instant};

use futures::future::join_all;
use serde::{Deserialize, Serialize};
use tabularaft::remote::Client;
use tabularaft::{Record, WriteError};
use tabularaft_processes::{NodeProcess, leader_of};
use tabularaft_shards::{ShardedTable, Shards};

use super::pause;
use crate::Failure;
use crate::operated::{Programs, call_for, cpu_seconds, voters};
use crate::report::{figure, median_figure};

const WRITERS: usize = 64;
const NAMES: [&str; 4] = ["a", "b", "c", "d"];

#[derive(Record, Serialize, Deserialize)]
#[record(table = "counter", kind = "ordered-set", copy = "disc")]
struct Counter {
    #[key]
    id: u64,
    value: u64,
    text: String,
}

fn counter(id: u64) -> Counter {
    Counter { id, value: 0, text: "v".repeat(100) }
}

fn seeds(nodes: &[NodeProcess]) -> Vec<String> {
    nodes.iter().map(|node| node.address.clone()).collect()
}

struct Sharded {
    home: Vec<NodeProcess>,
    clusters: Vec<Vec<NodeProcess>>,
    shards: Shards,
    table: ShardedTable<Counter>,
    records: u64,
}

impl Sharded {
    /// The first `used` clusters hold the slots.
    async fn start(program: &Path, used: usize, all: usize, records: u64) -> Result<Self, Failure> {
        let home = voters(program)?;
        let clusters = (0..all).map(|_| voters(program)).collect::<Result<Vec<_>, _>>()?;
        let mut named = NAMES.into_iter().zip(clusters.iter().map(|nodes| seeds(nodes)));
        let client = Client::connect(seeds(&home), None).await?.with_timeout(Duration::from_secs(60));
        let shards = Shards::create(&client, named.by_ref().take(used)).await?;
        for (name, seeds) in named {
            shards.add(name, seeds).await?;
        }
        shards.create_table::<Counter>(&["id"]).await?;
        let table = shards.table().await?;
        table.insert_many((0..records).map(counter)).await?;
        pause(2.0).await;
        Ok(Self { home, clusters, shards, table, records })
    }

    /// From two shards to four and back. Returns the seconds of the first half.
    async fn there_and_back(shards: &Shards) -> Result<f64, Failure> {
        let began = Instant::now();
        // It ends the drains of the round before.
        shards.cancel().await?;
        shards.rebalance().await?;
        shards.moved().await?;
        let seconds = began.elapsed().as_secs_f64();
        for name in ["c", "d"] {
            shards.drain(name).await?;
            shards.moved().await?;
        }
        Ok(seconds)
    }

    /// Each writer adds to random counters. Afterwards each counter must have what was acknowledged. Returns the seconds from
    /// two shards to four.
    async fn move_under_writers(&mut self, name: &str, kills: bool) -> Result<f64, Failure> {
        let before = self.table.query().records().await?;
        let bounds = RefCell::new(before.into_iter().map(|it| (it.value, it.value)).collect::<Vec<_>>());
        let [writes, unknown, failed] = [0.0; 3].map(Cell::new);
        let longest = Cell::new(Duration::ZERO);
        let has_moved = Cell::new(false);
        let write = async |_| {
            while !has_moved.get() {
                let id = rand::random_range(0..self.records);
                let began = Instant::now();
                let (count, least, most) =
                    match self.table.update(id, Counter::fields().value.plus(1), None).await {
                        Ok(_) => (&writes, 1, 1),
                        Err(WriteError::Unknown { .. }) => (&unknown, 0, 1),
                        Err(_) => (&failed, 0, 0),
                    };
                count.set(count.get() + 1.0);
                longest.set(longest.get().max(began.elapsed()));
                if let Some(bounds) = bounds.borrow_mut().get_mut(id as usize) {
                    *bounds = (bounds.0 + least, bounds.1 + most);
                }
            }
        };
        let moving = async {
            let moved = Self::there_and_back(&self.shards).await;
            has_moved.set(true);
            moved
        };
        let killing = async {
            if kills { kill(&self.shards, &mut self.home, &mut self.clusters).await } else { Ok(()) }
        };
        let (moved, killed, _) = tokio::join!(moving, killing, join_all((0..WRITERS).map(write)));
        killed?;
        let after = self.table.linearizable().query().records().await?;
        let right = after
            .iter()
            .zip(bounds.take())
            .filter(|(it, (least, most))| (least..=most).contains(&&it.value))
            .count();
        let seconds = moved?;
        figure(format!("shards.{name}.two_to_four"), seconds, "s");
        figure(format!("shards.{name}.longest_write"), longest.get().as_secs_f64(), "s");
        for (what, count) in [("acknowledged", writes), ("unknown", unknown), ("failed", failed)] {
            figure(format!("shards.{name}.{what}"), count.get(), "writes");
        }
        match right as u64 == self.records && after.len() == right && self.shards.verify().await?.is_empty() {
            true => Ok(seconds),
            false => Err(format!("{right} of {} counters are right", after.len()).into()),
        }
    }

    /// The processor time of the busiest leader, divided by the writes to all shards.
    async fn leader_micros(&self) -> Result<f64, Failure> {
        let leaders: Vec<_> = self.clusters.iter().map(|nodes| leader_of(nodes)).collect();
        let times = || leaders.iter().map(|node| cpu_seconds(node)).collect::<Result<Vec<_>, _>>();
        let before = times()?;
        let writes =
            call_for(3, WRITERS * leaders.len(), async || self.table.insert(&counter(self.any())).await)
                .await?;
        Ok(times()?.iter().zip(before).map(|(after, before)| after - before).fold(0.0, f64::max) * 1e6
            / writes)
    }

    fn any(&self) -> u64 {
        rand::random_range(0..self.records)
    }
}

/// Kills the leader of the source and the mover, in a copy.
async fn kill(
    shards: &Shards,
    home: &mut [NodeProcess],
    clusters: &mut [Vec<NodeProcess>],
) -> Result<(), Failure> {
    let mut status = shards.status().await?;
    while status.records_copied == 0 {
        pause(0.1).await;
        status = shards.status().await?;
    }
    let source = NAMES
        .iter()
        .zip(clusters)
        .find(|(name, _)| status.moves.first().is_some_and(|it| it.from == **name))
        .ok_or("no move")?
        .1;
    let leader = leader_of(source).name.clone();
    let singletons: serde_json::Value = leader_of(home).json("singletons list");
    let mover = singletons.pointer("/items/0/running/holder").ok_or("no mover")?;
    // The commands above have held up the writers, and the kill is to meet their writes.
    pause(0.1).await;
    source.iter_mut().find(|node| node.name == leader).ok_or("no leader")?.kill();
    home.iter_mut().find(|node| *mover == node.name).ok_or("no mover")?.kill();
    Ok(())
}

async fn loads(program: &Path) -> Result<(), Failure> {
    let one = Sharded::start(program, 1, 1, 100_000).await?;
    let four = Sharded::start(program, 4, 4, 100_000).await?;
    let fullest = four.shards.status().await?.shards.iter().map(|it| it.records).max().unwrap_or(0);
    figure("shards.four.fullest", 100.0 * fullest as f64 / four.records as f64, "%");
    let client = Client::connect(one.clusters.iter().flat_map(|nodes| seeds(nodes)), None).await?;
    client.create_table::<Counter>().await?;
    let remote = client.table::<Counter>().await?;
    remote.insert_many((0..one.records).map(counter)).await?;
    let [mut shares, mut puts, mut gets] = [(); 3].map(|()| Vec::new());
    for _ in 0..5 {
        shares.push(100.0 * four.leader_micros().await? / one.leader_micros().await?);
        let plain = call_for(1, WRITERS, async || remote.insert(&counter(one.any())).await).await?;
        puts.push(plain / call_for(1, WRITERS, async || one.table.insert(&counter(one.any())).await).await?);
        let plain = call_for(1, WRITERS, async || remote.get(one.any()).await).await?;
        gets.push(plain / call_for(1, WRITERS, async || one.table.get(one.any()).await).await?);
    }
    median_figure("shards.four.leader_cpu", shares, "%");
    median_figure("shards.put_cost", puts, "times");
    median_figure("shards.get_cost", gets, "times");
    Ok(())
}

/// Times the moves from two shards to four. Returns the shards with a million records, and the seconds of each setting.
async fn moves(program: &Path, prefix: &str) -> Result<(Sharded, [(&'static str, f64); 3]), Failure> {
    let small = Sharded::there_and_back(&Sharded::start(program, 2, 4, 100_000).await?.shards).await?;
    figure(format!("shards.{prefix}100k.two_to_four"), small, "s");

    let mut large = Sharded::start(program, 2, 4, 1_000_000).await?;
    let quiet = Sharded::there_and_back(&large.shards).await?;
    figure(format!("shards.{prefix}1m.two_to_four"), quiet / small, "times");
    figure(format!("shards.{prefix}1m_quiet.two_to_four"), quiet, "s");

    let written = large.move_under_writers(&format!("{prefix}1m_writers"), false).await?;
    Ok((large, [("100k", small), ("1m_quiet", quiet), ("1m_writers", written)]))
}

pub(super) async fn take(Programs { program, against }: &Programs) -> Result<(), Failure> {
    // The other program's nodes have stopped before the next ones start.
    let mut other_seconds = Vec::new();
    if let Some(other) = against {
        other_seconds.extend(moves(other, "against.").await?.1);
    }

    let (mut large, seconds) = moves(program, "").await?;
    for ((name, own), (_, other)) in seconds.into_iter().zip(other_seconds) {
        figure(format!("shards.{name}.as_long_as_against"), own / other, "times");
    }
    let peak_mib = large.home.iter().map(|node| node.process().peak_mib()).max().unwrap_or(0);
    figure("shards.1m.mover_peak", peak_mib as f64, "MiB");
    large.move_under_writers("1m_kills", true).await?;
    drop(large);

    loads(program).await
}
