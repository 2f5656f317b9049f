//! A join, and work on many records.

use std::time::{Duration, SystemTime};

use serde::{Deserialize, Serialize};
use tabularaft::{Node, Record};

use super::TripCount;
use super::distant_cluster::{DistantCluster, Item, LEADER, LEARNER, Outcome, SPARE, trips_of};
use crate::sim::world::World;

const RECORDS: u64 = 32_000;
const LARGE_STEP: usize = 8_000;
const DELETIONS_PER_TRIP_MIN: u64 = 4_000;

#[derive(Record, Serialize, Deserialize)]
#[record(table = "cached", kind = "ordered-set", copy = "ram", ttl = "16s")]
struct Cached {
    #[key]
    id: u64,
}

#[derive(Record, Serialize, Deserialize)]
#[record(table = "ticket", kind = "ordered-set", copy = "ram")]
struct Ticket {
    #[key]
    id: u64,
    #[expires]
    until: SystemTime,
}

#[derive(Record, Serialize, Deserialize)]
#[record(table = "presence", kind = "ordered-set", copy = "ram", owned)]
struct Presence {
    #[key]
    id: u64,
}

pub(super) fn join() -> Vec<TripCount> {
    let mut cluster = DistantCluster::form();
    cluster.world.hold_only.insert(SPARE, Vec::new());
    vec![TripCount::below(
        "join of a learner without tables, with TCP's handshakes",
        cluster.start(SPARE),
        33.0,
    )]
}

pub(super) fn records() -> Vec<TripCount> {
    let mut cluster = DistantCluster::form();
    let mut counts = cluster.run(LEADER, steps);

    fill(&mut cluster, |id| Cached { id });
    counts.push(deletion::<Cached>(&mut cluster, "time to live"));

    let until = SystemTime::UNIX_EPOCH + Duration::from_millis(cluster.world.unix_ms() + 3_000);
    fill(&mut cluster, move |id| Ticket { id, until });
    counts.push(deletion::<Ticket>(&mut cluster, "per-record expiry"));

    fill(&mut cluster, |id| Presence { id });
    cluster.world.machine(LEARNER).kill();
    counts.push(deletion::<Presence>(&mut cluster, "cleanup after a dead owner"));
    counts
}

async fn steps(node: Node) -> Outcome<Vec<TripCount>> {
    let default = node.table::<Item>()?;
    let large = default.with_step(LARGE_STEP);
    let mut counts = Vec::new();
    for (items, step, limits) in [(default, "default steps", [8.5, 34.0]), (large, "one step", [1.5, 2.5])] {
        let [insert_max, change_max] = limits;
        let insert = trips_of(items.insert_all((0..LARGE_STEP as u64).map(Item::new))).await?;
        let delete = trips_of(items.query().delete()).await?;
        counts.push(TripCount::near(format!("insert_many of {LARGE_STEP}, {step}"), insert, 1.0, insert_max));
        counts.push(TripCount::near(
            format!("Query::delete of {LARGE_STEP}, {step}"),
            delete,
            2.0,
            change_max,
        ));
    }
    Ok(counts)
}

fn fill<R: Record + Send + Sync>(cluster: &mut DistantCluster, record: impl Fn(u64) -> R + Send + 'static) {
    cluster.run(LEARNER, |node| async move {
        node.create_table::<R>().await?;
        Ok(node.table::<R>()?.with_step(LARGE_STEP).insert_all((0..RECORDS).map(record)).await?)
    });
}

/// From the moment at which the first deletion leaves, a trip before it shows.
fn deletion<R: Record>(cluster: &mut DistantCluster, cause: &str) -> TripCount {
    cluster.trips_until(|world| count::<R>(world) != Some(RECORDS));
    let trips = 1.0 + cluster.trips_until(|world| count::<R>(world) == Some(0));
    TripCount::below(format!("{cause}, {RECORDS} records"), trips, (RECORDS / DELETIONS_PER_TRIP_MIN) as f64)
}

fn count<R: Record>(world: &World) -> Option<u64> {
    world.machines().get(LEADER)?.node()?.view().ok()?.table::<R>().ok()?.count().ok()
}
