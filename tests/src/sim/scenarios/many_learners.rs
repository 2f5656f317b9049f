//! What learners cost, and copies over a distance. Simulated time and packets are exact, so these are no timed tests.

use std::time::Duration;

use futures::FutureExt as _;
use tabularaft::{Node, NodeConfig};

use super::basics::form_with;
use crate::sim::pace::Pace;
use crate::sim::world::World;
use crate::tables::RamWord;

fn run<F: Future<Output: Send> + Send + 'static>(
    world: &mut World,
    host: usize,
    task: impl FnOnce(Node) -> F,
) -> F::Output {
    let task = world.machine(host).spawn(task).unwrap();
    assert!(world.wait(60_000, |_| task.is_finished()));
    task.now_or_never().unwrap().unwrap()
}

async fn write(node: Node, count: usize, bytes: usize) {
    node.create_table::<RamWord>().await.unwrap();
    for key in 0..count {
        node.table().unwrap().insert(&RamWord::new(key.to_string(), "x".repeat(bytes))).await.unwrap();
    }
}

fn all_have(world: &World, count: u64) -> bool {
    world.nodes().all(|(_, node)| node.table::<RamWord>().and_then(|table| table.count()) == Ok(count))
}

fn start_learners(world: &mut World, hosts: std::ops::Range<usize>) {
    for host in hosts {
        world.learners.insert(host);
        world.start(host, Some(0));
    }
}

/// The packets and the milliseconds of a step.
fn cost<T>(world: &mut World, step: impl FnOnce(&mut World) -> T) -> (u64, u64) {
    let packets = world.network.wires().digest().1;
    let began_ms = world.now_ms();
    step(world);
    (world.network.wires().digest().1 - packets, world.now_ms() - began_ms)
}

#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn learners_are_paced_except_for_their_own_writes_and_stay_quiet_without_a_quorum() {
    let mut world = form_with(1, 3, 27, NodeConfig::default());
    let writes = |world: &mut World| run(world, 0, |node| write(node, 200, 1));
    let reads = |world: &mut World| {
        run(world, 0, async |node| {
            for _ in 0..200 {
                node.table::<RamWord>().unwrap().linearize().await.unwrap();
            }
        })
    };
    let idles = |world: &mut World| world.wait(6_000, |_| false);
    let alone = [cost(&mut world, writes).0, cost(&mut world, reads).0];
    start_learners(&mut world, 3..27);
    assert!(world.wait(30_000, |world| world.nodes().count() == 27));
    idles(&mut world);
    let beside = [cost(&mut world, writes).0, cost(&mut world, reads).0];
    assert!(beside[0] < 4 * alone[0] && beside[1] < 3 * alone[1], "{beside:?} {alone:?}");
    let at_voter = cost(&mut world, |world| run(world, 1, |node| write(node, 200, 1))).1;
    let at_learner = cost(&mut world, |world| run(world, 9, |node| write(node, 201, 1))).1;
    assert!(at_learner < 2 * at_voter, "{at_learner} {at_voter}");
    assert!(world.wait(70, |world| all_have(world, 201)));

    // The leader dials a learner less and less, until that calls.
    world.partition(&[9]);
    run(&mut world, 0, |node| write(node, 202, 1));
    world.wait(20_000, |_| false);
    assert!(
        world
            .nodes()
            .all(|(host, node)| node.reachability().unreachable.len() == if host == 9 { 26 } else { 1 })
    );
    world.network.wires().heal();
    assert!(world.wait(6_000, |world| all_have(world, 202)
        && world.nodes().all(|(_, node)| node.reachability().unreachable.is_empty())));

    let with_quorum = cost(&mut world, idles).0;
    for host in [1, 2] {
        world.machine(host).kill();
    }
    idles(&mut world);
    let without = cost(&mut world, idles).0;
    assert!(without < 3 * with_quorum, "{without} {with_quorum}");
    world.start(1, None);
    run(&mut world, 9, |node| write(node, 1, 1));
}

#[test]
fn joiners_wait_for_a_busy_source() {
    let mut world = form_with(2, 1, 11, NodeConfig::default());
    run(&mut world, 0, |node| write(node, 3, 200_000));
    for host in 1..11 {
        world.network.wires().paces.set(0, host, Some(Pace { bytes_per_ms: 500, delay_ms: 1 }));
    }
    start_learners(&mut world, 1..11);
    assert!(world.wait(30_000, |world| world.nodes().count() == 11 && all_have(world, 3)));
}

#[test]
fn a_joiner_replaces_a_source_that_dies() {
    let mut world = form_with(3, 3, 4, NodeConfig::default());
    run(&mut world, 0, |node| write(node, 5, 200_000));
    world.network.wires().paces.set(1, 3, Some(Pace { bytes_per_ms: 100, delay_ms: 1 }));
    world.start(3, Some(1));
    assert!(!world.wait(3_000, |world| world.nodes().count() == 4));
    world.machine(1).kill();
    assert!(world.wait(10_000, |world| world.nodes().count() == 3 && all_have(world, 5)));
}

#[test]
fn a_distant_node_loads_many_tables_in_few_round_trips() {
    let mut world = form_with(4, 1, 2, NodeConfig::default());
    run(&mut world, 0, async |node| {
        for number in 0..100 {
            node.create_table_named::<RamWord>(&format!("t{number}").parse().unwrap()).await.unwrap();
        }
        write(node, 60, 1).await;
    });
    start_learners(&mut world, 1..2);
    assert!(world.wait(20_000, |world| world.nodes().count() == 2));
    world.machine(1).kill();
    world.lag(1, 20);
    let (_, ms) = cost(&mut world, |world| {
        world.start(1, None);
        assert!(world.wait(20_000, |world| world.nodes().count() == 2));
        run(world, 1, async |node| node.wait_for_tables(&[], Duration::from_secs(50)).await.unwrap());
    });
    assert!(all_have(&world, 60) && ms < 25 * 40, "{ms}");
}
