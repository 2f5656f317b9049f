//! Large records over links of 10 Mbit/s with a round trip of 200 ms.

use futures::FutureExt as _;
use tabularaft::{Node, NodeConfig};

use super::basics::form_with;
use crate::sim::network::Host;
use crate::sim::pace::Pace;
use crate::sim::world::World;
use crate::tables::DiscWord;

const NARROW: Pace = Pace { bytes_per_ms: 1_250, delay_ms: 100 };
const LARGE_BYTES: usize = 4 << 20;
const HOSTS: [Host; 3] = [0, 1, 2];

/// Heartbeats much shorter than a round trip.
fn config() -> NodeConfig {
    NodeConfig { heartbeat_ms: 50, record_bytes_max: 2 * LARGE_BYTES as u32, ..NodeConfig::default() }
}

fn narrow(world: &World) {
    for (a, b) in [(0, 1), (0, 2), (1, 2)] {
        world.network.wires().paces.set(a, b, Some(NARROW));
    }
}

/// Three nodes with an empty table, of which node 0 leads. Their links have just become slow.
fn form_narrow(seed: u64) -> World {
    let mut world = form_with(seed, 3, 3, config());
    let created = world.machine(0).spawn(|node| async move { node.create_table::<DiscWord>().await });
    let created = created.unwrap();
    assert!(world.wait(5_000, |_| created.is_finished()));
    assert!(world.wait(5_000, |world| HOSTS.iter().all(|host| words(world, *host) == Some(0))));
    narrow(&world);
    world
}

/// How many words a machine's node has.
fn words(world: &World, host: Host) -> Option<usize> {
    let node = world.machines()[host].node()?;
    Some(node.table::<DiscWord>().ok()?.iter().ok()?.count())
}

/// The terms that the nodes are in.
fn terms(world: &World) -> Vec<u64> {
    world.nodes().filter_map(|(_, node)| Some(node.standing()?.term)).collect()
}

/// Has a node write `count` large words, one after the other. Returns how long it took.
fn write(world: &mut World, by: Host, count: u64) -> u64 {
    let began_ms = world.now_ms();
    let writing = world.machine(by).spawn(move |node: Node| async move {
        for number in 0..count {
            let word = DiscWord::new(format!("{by} {number}"), "x".repeat(LARGE_BYTES));
            node.table::<DiscWord>().unwrap().insert(&word).await.unwrap();
        }
    });
    let writing = writing.unwrap();
    assert!(world.wait(60_000, |_| writing.is_finished()), "not written, in terms {:?}", terms(world));
    writing.now_or_never().unwrap().unwrap();
    world.now_ms() - began_ms
}

#[test]
fn large_records_are_sent_once_over_slow_links_and_nobody_is_elected_meanwhile() {
    let mut world = form_narrow(1);
    let before = terms(&world);
    let carried = |world: &World, to| world.network.wires().paces.carried(0, to);
    let carried_before = [carried(&world, 1), carried(&world, 2)];
    let took_ms = write(&mut world, 0, 2);
    assert!(took_ms < 10_000, "8 MiB took {took_ms} ms");
    assert!(world.wait(20_000, |world| HOSTS.iter().all(|host| words(world, *host) == Some(2))));
    for (to, before) in [(1, carried_before[0]), (2, carried_before[1])] {
        let bytes = carried(&world, to) - before;
        assert!(bytes < 9 * (LARGE_BYTES as u64) / 4, "{bytes} bytes were sent for 8 MiB");
    }
    // A follower sends its write to the leader.
    let took_ms = write(&mut world, 1, 1);
    assert!(took_ms < 10_000, "4 MiB there and back took {took_ms} ms");
    assert_eq!(terms(&world), before, "there was an election");
}

#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn a_follower_that_is_behind_catches_up_over_a_slow_link() {
    let mut world = form_narrow(2);
    let before = terms(&world)[0];
    world.machine(2).kill();
    write(&mut world, 0, 3);
    world.start(2, None);
    let caught_up = world.wait(40_000, |world| words(world, 2) == Some(3));
    assert!(caught_up, "it has {:?} of 3", words(&world, 2));
    assert_eq!(terms(&world)[0], before, "there was an election");
}

/// One record takes longer than the timeout for the answer to an append, which only runs while nothing arrives.
#[test]
fn an_append_may_take_as_long_as_its_bytes_need() {
    let mut world = form_narrow(3);
    for host in [0, 1] {
        world.network.wires().paces.set(host, 2, Some(Pace { bytes_per_ms: 300, delay_ms: 100 }));
    }
    let before = world.network.wires().paces.carried(0, 2);
    write(&mut world, 0, 1);
    assert!(world.wait(40_000, |world| words(world, 2) == Some(1)), "it did not arrive");
    let bytes = world.network.wires().paces.carried(0, 2) - before;
    assert!(bytes < 5 * (LARGE_BYTES as u64) / 4, "{bytes} bytes were sent for 4 MiB");
}

#[test]
fn a_cluster_forms_over_slow_links_and_replaces_its_leader() {
    let mut world = crate::sim::marks::counting_world(4, 3, config());
    narrow(&world);
    for host in HOSTS {
        world.start(host, (host > 0).then_some(0));
        let joined = world.wait(30_000, |world| world.nodes().count() == host + 1);
        assert!(joined, "node {host} does not join: {:?}", world.machines()[host].start_error());
    }
    let created = world.machine(1).spawn(|node| async move { node.create_table::<DiscWord>().await });
    let created = created.unwrap();
    assert!(world.wait(10_000, |_| created.is_finished()));
    created.now_or_never().unwrap().unwrap().unwrap();
    let leader = world.leader().unwrap();
    world.machine(leader).kill();
    assert!(world.wait(10_000, |world| world.leader().is_some()), "no leader takes its place");
    let next = world.leader().unwrap();
    write(&mut world, next, 1);
}
