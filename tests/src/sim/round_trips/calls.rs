//! Single calls, alone and under steady load.

use std::time::Duration;

use futures::future::try_join_all;
use tabularaft::Node;
use tokio::time::sleep;

use super::TripCount;
use super::distant_cluster::{
    DistantCluster, FOLLOWER, Item, LEADER, LEARNER, Outcome, ROUND_TRIP, ROUND_TRIP_MS, trips_of,
};
use crate::sim::network::Host;
use crate::sim::pace::Pace;
use crate::sim::random::Random;
use crate::sim::remote::outside;

/// With the least trips of a commit there.
const PLACES: [(Host, &str, f64); 3] =
    [(LEADER, "leader", 1.0), (FOLLOWER, "follower", 2.0), (LEARNER, "learner", 2.0)];
const LONE_CALLS: u64 = 5;
const CALLS_PER_TRIP: u64 = 20;
const LOADED_TRIPS: u64 = 25;

#[derive(Clone, Copy)]
enum Operation {
    Insert,
    Linearize,
    Modify,
    Transaction,
    LockAndUnlock,
    CreateTable,
}

impl Operation {
    async fn call(self, node: &Node, id: u64) -> Outcome<()> {
        let items = node.table::<Item>()?;
        match self {
            Self::Insert => _ = items.insert(&Item::new(id)).await?,
            Self::Linearize => _ = items.linearize().await?,
            Self::Modify => _ = items.modify(id, |item| item.count += 1).await?,
            Self::Transaction => {
                let changing = node.transaction(|tx| {
                    let items = tx.table::<Item>()?;
                    for id in 0..4_u64 {
                        items.get_for_update(id)?;
                        items.insert(&Item::new(id))?;
                    }
                    Ok(())
                });
                changing.await?;
            }
            Self::LockAndUnlock => node.lock("lock").acquire(Duration::from_secs(9)).await?.release().await,
            Self::CreateTable => {
                let name = format!("{}_{id}", node.name().name()).parse()?;
                node.create_table_named::<Item>(&name).await?;
            }
        }
        Ok(())
    }

    /// The median trips of calls that begin after these times, whether or not earlier calls have ended.
    async fn median(self, node: Node, starts_ms: Vec<u64>) -> Outcome<f64> {
        let mut calls = Vec::new();
        for (id, start_ms) in (0..).zip(starts_ms) {
            let node = node.clone();
            calls.push(tokio::spawn(async move {
                sleep(Duration::from_millis(start_ms)).await;
                trips_of(self.call(&node, id)).await
            }));
        }

        let mut trips = try_join_all(calls).await?.into_iter().collect::<Outcome<Vec<_>>>()?;
        trips.sort_by(f64::total_cmp);
        Ok(*trips.get(trips.len() / 2).ok_or("no calls")?)
    }
}

pub(super) fn lone() -> Vec<TripCount> {
    // With their commits, and the trips that they may take beyond those.
    let operations = [
        (Operation::Insert, "insert", 1.0, 0.1),
        (Operation::Linearize, "linearizable read", 1.0, 0.1),
        (Operation::Modify, "modify", 1.0, 0.1),
        (Operation::Transaction, "transaction with 4 reads for update", 1.0, 0.1),
        (Operation::LockAndUnlock, "lock and unlock", 2.0, 0.2),
        (Operation::CreateTable, "create_table", 1.0, 3.0),
    ];

    let mut cluster = DistantCluster::form();
    let mut counts = Vec::new();
    for (operation, name, commits, excess) in operations {
        for (host, place, least) in PLACES {
            let starts_ms = (1..=LONE_CALLS).map(|number| number * 7 * ROUND_TRIP_MS).collect();
            let trips = cluster.run(host, |node| operation.median(node, starts_ms));
            counts.push(TripCount::near(
                format!("{name}, {place}"),
                trips,
                commits * least,
                commits * least + excess,
            ));
        }
    }
    counts
}

pub(super) fn steady() -> Vec<TripCount> {
    let operations = [
        (Operation::Insert, "insert", [1.1, 2.15, 2.3]),
        (Operation::Linearize, "linearizable read", [1.3, 2.6, 2.6]),
    ];

    let mut cluster = DistantCluster::form();
    let mut random = Random::new(1, "steady load");
    let mut counts = Vec::new();
    for (operation, name, limits) in operations {
        for ((host, place, least), most) in PLACES.into_iter().zip(limits) {
            let starts_ms = (0..CALLS_PER_TRIP * LOADED_TRIPS)
                .map(|_| random.below(LOADED_TRIPS * ROUND_TRIP_MS))
                .collect();
            let trips = cluster.run(host, |node| operation.median(node, starts_ms));
            counts.push(TripCount::near(
                format!("{name}, {CALLS_PER_TRIP} in each trip, {place}"),
                trips,
                least,
                most,
            ));
        }
    }
    counts
}

/// The clients run on the learner's machine.
pub(super) fn of_client() -> Vec<TripCount> {
    let mut cluster = DistantCluster::form();
    let mut counts = cluster.run(LEARNER, calls_of_client);

    let far = Pace { bytes_per_ms: u64::MAX, delay_ms: 2 * ROUND_TRIP_MS };
    cluster.world.network.wires().paces.set(LEARNER, FOLLOWER, Some(far));
    let reads =
        cluster.run(LEARNER, |node| try_join_all((0..12).map(move |_| read_of_new_client(node.clone()))));
    let slowest = reads.into_iter().fold(0.0, f64::max);
    counts.push(TripCount::near(
        "get, the slowest of 12 clients, with one voter 5 trips away",
        slowest,
        1.0,
        1.1,
    ));
    counts
}

async fn calls_of_client(node: Node) -> Outcome<Vec<TripCount>> {
    let items = outside(&node).ok_or("no client")?.table::<Item>().await?;
    sleep(20 * ROUND_TRIP).await;
    // These two open the connections.
    items.insert(&Item::new(1)).await?;
    let (_, mut changes) = items.subscribe_key(2_u64).await?;

    let insert = trips_of(items.insert(&Item::new(1))).await?;
    let get = trips_of(items.get(1_u64)).await?;
    let linearize = trips_of(items.linearize()).await?;
    let modify = trips_of(items.modify(1_u64, |item| item.count += 1)).await?;
    let watched = Item::new(2);
    let (_, seen) = futures::join!(items.insert(&watched), trips_of(changes.next()));

    Ok(vec![
        TripCount::near("insert, client", insert, 2.0, 2.1),
        TripCount::near("get, client", get, 1.0, 1.1),
        TripCount::near("linearize, client", linearize, 2.0, 2.1),
        TripCount::near("modify, client", modify, 3.0, 3.1),
        TripCount::near("from a client's insert to its subscription", seen?, 2.0, 2.6),
    ])
}

async fn read_of_new_client(node: Node) -> Outcome<f64> {
    let items = outside(&node).ok_or("no client")?.table::<Item>().await?;
    sleep(60 * ROUND_TRIP).await;
    Ok(trips_of(items.get(1_u64)).await?)
}
