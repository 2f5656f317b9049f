//! A leader that is replaced while it is paused, and finds old answers of its followers when it resumes.

use futures::FutureExt as _;
use serde::{Deserialize, Serialize};
use tabularaft::{Node, Record};

use super::basics::form_of;
use super::dropped_calls::in_time;
use crate::sim::pace::Pace;

/// How long the answers are under way: longer than an election.
const ANSWER_MS: u64 = 3_000;

#[derive(Record, Serialize, Deserialize)]
#[record(table = "mark", copy = "ram")]
struct Mark {
    #[key]
    id: u64,
}

async fn write(node: Node, id: u64) -> bool {
    node.table().unwrap().insert(&Mark { id }).await.is_ok()
}

/// Whether a linearizable read at the former leader finds its successor's write.
fn reads_the_newest(seed: u64) -> bool {
    let mut world = form_of(seed, 3, 3);
    in_time(&mut world, 0, |node| async move { node.create_table::<Mark>().await }).unwrap();
    world.wait(500, |_| false);
    assert_eq!(world.leader(), Some(0));
    world.lag(0, 40);
    world.machine(0).spawn(|node| write(node, 1));
    world.wait(20, |_| false);
    // The entry is on its way. The first answer commits it, so the leader sends its commit index before the second arrives.
    let answered_ms = world.now_ms() + ANSWER_MS;
    for (follower, delay_ms) in [(1, ANSWER_MS), (2, ANSWER_MS + 20)] {
        world.network.wires().paces.set(0, follower, Some(Pace { bytes_per_ms: u64::MAX, delay_ms }));
    }
    world.machine(0).stop();
    assert!(in_time(&mut world, 1, |node| write(node, 2)));
    world.wait(ANSWER_MS, |world| world.now_ms() >= answered_ms);

    let read = |node: Node| async move {
        let marks = node.table::<Mark>().unwrap();
        marks.linearize().await.unwrap();
        marks.contains(2).unwrap()
    };
    let found = world.machine(0).spawn(read).unwrap();
    world.machine(0).resume();
    world.wait(200, |_| false);
    world.network.wires().widen();
    assert!(world.wait(20_000, |_| found.is_finished()));
    found.now_or_never().unwrap().unwrap()
}

#[test]
fn old_answers_confirm_no_linearizable_read() {
    let stale: Vec<u64> = (0..4).filter(|seed| !reads_the_newest(*seed)).collect();
    assert!(stale.is_empty(), "stale reads with the seeds {stale:?}");
}
