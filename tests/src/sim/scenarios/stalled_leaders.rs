//! Leaders that answer heartbeats and make no progress: they give way, but only to a voter that can work.

use futures::FutureExt as _;
use tabularaft::internal::simulation::{self, Mutation, NodeFault};
use tabularaft::{Node, NodeConfig};

use super::dropped_calls::node;
use super::last_copies::{cluster, is_ready, write};
use crate::sim::network::Host;
use crate::sim::pace::Pace;
use crate::sim::world::World;
use crate::tables::DiscWord;

fn inject(world: &World, fault: NodeFault, host: Host) {
    simulation::inject(fault, node(world, host).unwrap().standing().unwrap().node);
}

fn term(world: &World) -> u64 {
    world.nodes().filter_map(|(_, node)| node.standing()).map(|standing| standing.term).max().unwrap()
}

async fn write_bytes(node: Node, bytes: usize) -> bool {
    node.table::<DiscWord>().unwrap().insert(&DiscWord::new("key", "x".repeat(bytes))).await.is_ok()
}

/// Whether machine 1 can write within 20 s after a large write at the leader, and more often than the leader proposes
/// entries without having applied any.
fn writes_continue(world: &mut World) -> bool {
    world.machine(0).spawn(|node| write_bytes(node, 4_000));
    world.wait(100, |_| false);
    let retried = world.machine(1).spawn(|node| async move {
        for _ in 0..12 {
            while !write_bytes(node.clone(), 1).await {}
        }
    });
    let retried = retried.unwrap();

    world.wait(20_000, |_| retried.is_finished())
}

fn drop_large_packets(world: &World, both_ways: bool) {
    for follower in 1..3 {
        world.network.wires().drop_large_packets(0, follower);
        if both_ways {
            world.network.wires().drop_large_packets(follower, 0);
        }
    }
}

#[test]
fn a_leader_that_cannot_apply_or_decide_gives_way() {
    for fault in [NodeFault::ReadsHang, NodeFault::Starved] {
        let mut world = cluster(3, NodeConfig::default());
        inject(&world, fault, 0);
        assert!(writes_continue(&mut world), "{fault:?}");

        simulation::clear(fault);
        assert!(world.wait(10_000, |world| is_ready(world, 0)));
    }
}

#[test]
fn a_leader_whose_link_drops_large_packets_gives_way_and_is_not_elected_again() {
    for both_ways in [false, true] {
        let mut world = cluster(3, NodeConfig::default());
        drop_large_packets(&world, both_ways);
        assert!(writes_continue(&mut world), "both ways: {both_ways}");

        let elected_in = term(&world);
        assert!(!world.wait(12_000, |world| term(world) != elected_in));
    }
}

#[test]
fn the_leadership_crosses_a_link_between_two_zones_that_drops_large_packets() {
    let mut world = cluster(5, NodeConfig::default());
    assert!(world.wait(10_000, |world| node(world, 0).unwrap().voters().len() == 5));
    for near in 0..2 {
        (2..5).for_each(|far| world.network.wires().drop_large_packets(near, far));
    }
    assert!(writes_continue(&mut world));

    assert!(world.leader() >= Some(2));
}

#[test]
fn without_the_rule_both_faults_stop_all_writes() {
    for is_link in [false, true] {
        let mut world = cluster(3, NodeConfig::default());
        simulation::mutate(Mutation::StalledLeaderStays);
        match is_link {
            true => drop_large_packets(&world, false),
            false => inject(&world, NodeFault::ReadsHang, 0),
        }
        assert!(!writes_continue(&mut world));
    }
}

#[test]
fn a_leader_whose_log_hangs_gives_way() {
    let mut world = cluster(3, NodeConfig::default());
    let hung = node(&world, 0).unwrap().standing().unwrap().node;
    world.machine(0).disk_period_ms = u64::MAX;
    assert!(writes_continue(&mut world));
    assert!(
        world.wait(20_000, |world| node(world, 1).unwrap().leader_id().is_some_and(|leader| leader != hung))
    );
}

#[test]
fn a_stalled_node_is_not_ready_and_says_why() {
    let mut world = cluster(1, NodeConfig::default());
    inject(&world, NodeFault::ReadsHang, 0);
    world.machine(0).spawn(|node| write_bytes(node, 1));
    assert!(world.wait(7_000, |world| !is_ready(world, 0)));

    let health = world.machines()[0].with_node(Node::health).unwrap();
    assert!(health.is_live());
    let mut problems = health.checks.into_iter().filter_map(|check| check.problem);
    assert!(problems.any(|problem| problem.contains("no log entry was applied")));
}

#[test]
fn a_leader_stays_when_all_voters_wait_for_the_same() {
    let mut world = cluster(3, NodeConfig::default());
    let elected_in = term(&world);
    (0..3).for_each(|host| inject(&world, NodeFault::ReadsHang, host));
    assert!(!writes_continue(&mut world));

    assert_eq!(term(&world), elected_in);
}

#[test]
fn a_leader_stays_when_each_sync_of_each_disk_takes_long() {
    let mut world = cluster(3, NodeConfig::default());
    let elected_in = term(&world);
    for (host, period_ms) in [13_000, 7_000, 8_000].into_iter().enumerate() {
        world.machine(host).disk_period_ms = period_ms;
    }
    world.machine(1).spawn(|node| async move {
        loop {
            write_bytes(node.clone(), 1).await;
        }
    });

    assert!(!world.wait(45_000, |world| term(world) != elected_in));
}

#[test]
fn a_leader_stays_while_a_large_entry_crosses_slow_links() {
    let config = NodeConfig {
        write_timeout_ms: 60_000,
        election_ms: 2_400,
        record_bytes_max: 8 << 20,
        ..NodeConfig::default()
    };
    let mut world = cluster(3, config);
    let elected_in = term(&world);
    for follower in 1..3 {
        world.network.wires().paces.set(0, follower, Some(Pace { bytes_per_ms: 640, delay_ms: 5 }));
    }

    let began_ms = world.now_ms();
    let written = world.machine(0).spawn(|node| write_bytes(node, 8_000_000)).unwrap();
    assert!(world.wait(60_000, |_| written.is_finished()));
    assert!(written.now_or_never().unwrap().unwrap());
    assert!(world.now_ms() > began_ms + 12_000, "the entry was too fast to look like a stall");

    write(&mut world, 1, "second");
    assert_eq!(term(&world), elected_in);
}
