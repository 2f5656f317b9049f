//! Transactions of nodes at different distances from the leader, which compete without a pause.

use futures::FutureExt as _;
use serde::{Deserialize, Serialize};
use tabularaft::{Node, Record, TxError, TxTable};

use super::basics::form_of;
use super::dropped_calls::in_time;
use crate::sim::pace::Pace;
use crate::sim::world::World;

const JOBS: u64 = 150;

#[derive(Record, Serialize, Deserialize)]
#[record(table = "job", kind = "ordered-set", copy = "disc")]
struct Job {
    #[key]
    id: u64,
    #[index]
    rank: u64,
}

type Find = fn(&TxTable<'_, Job>) -> Result<Option<Job>, TxError>;

const WAYS: [Find; 4] = [
    |jobs| Ok(jobs.first()?),
    |jobs| Ok(jobs.last()?),
    |jobs| Ok(jobs.query().order_by("rank").first()?),
    |jobs| jobs.first()?.map_or(Ok(None), |job| jobs.get_for_update(job.id)),
];

/// The first node leads, and the third is far from it.
fn with_jobs(seed: u64) -> World {
    let mut world = form_of(seed, 3, 3);
    in_time(&mut world, 0, |node| async move {
        node.create_table::<Job>().await.unwrap();
        node.table::<Job>().unwrap().insert_many((0..JOBS).map(|id| Job { id, rank: id % 7 })).await.unwrap();
    });
    world.network.wires().paces.set(0, 2, Some(Pace { bytes_per_ms: u64::MAX, delay_ms: 3 + seed % 5 }));
    world.wait(500, |_| false);
    assert_eq!(world.leader(), Some(0));
    world
}

async fn work(node: Node, find: Find) -> Vec<u64> {
    let mut taken = Vec::new();
    loop {
        let taking = node.transaction(|tx| {
            let jobs = tx.table::<Job>()?;
            find(&jobs)?.map(|job| jobs.delete(job.id).map(|()| job.id)).transpose()
        });
        let Some(id) = taking.await.unwrap() else { return taken };
        taken.push(id);
    }
}

#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn each_job_is_taken_once_and_each_node_gets_a_fifth() {
    for (seed, find) in (0..8).zip(WAYS.into_iter().cycle()) {
        let mut world = with_jobs(seed);
        let workers = if seed < 4 { 1 } else { 3 };
        let all =
            move |node: Node| futures::future::join_all((0..workers).map(move |_| work(node.clone(), find)));
        let working = [0, 1, 2].map(|host| world.machine(host).spawn(all).unwrap());
        assert!(world.wait(60_000, |_| working.iter().all(|task| task.is_finished())));
        let taken = working.map(|task| task.now_or_never().unwrap().unwrap().concat());
        let shares = taken.each_ref().map(|ids| ids.len() as u64);
        assert!(shares.iter().all(|share| *share >= JOBS / 5), "seed {seed}: {shares:?}");
        let mut taken = taken.concat();
        taken.sort_unstable();
        assert!(taken.into_iter().eq(0..JOBS), "seed {seed}");
    }
}

#[test]
fn plain_writes_near_the_leader_starve_no_transaction() {
    let mut world = with_jobs(4);
    for host in [0, 1] {
        world.machine(host).spawn(|node| async move {
            let jobs = node.table::<Job>().unwrap();
            while jobs.update(0, Job::fields().rank.plus(1), None).await.is_ok() {}
        });
    }
    in_time(&mut world, 2, |node| async move {
        for _ in 0..3 {
            node.table::<Job>().unwrap().modify(0, |job| job.rank = 0).await.unwrap();
            assert_eq!(node.transaction(|tx| Ok(tx.table::<Job>()?.count()?)).await.unwrap(), JOBS);
        }
    });
}
