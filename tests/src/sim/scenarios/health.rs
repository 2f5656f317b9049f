//! Members that answer although they are slow or broken: the cluster continues, and says how it is.

use std::time::Duration;

use tabularaft::internal::simulation::{self, Mutation, NodeFault};
use tabularaft::{Node, NodeConfig};

use super::basics::fast;
use super::dropped_calls::{in_time, node};
use super::last_copies::{cluster, fill_log, is_ready, short_log, status, write};
use crate::sim::network::Host;
use crate::sim::pace::Pace;
use crate::sim::world::World;

fn fails(world: &World, host: Host, check: &str) -> bool {
    let health = world.machines()[host].with_node(Node::health).unwrap();
    health.checks.iter().any(|it| it.name == check && it.problem.is_some())
}

/// The metric, the status and `await-safe-to-stop` of this node agree that no voter may fail.
#[track_caller]
fn assert_none_may_fail(world: &mut World, host: Host) {
    let tolerated =
        |world: &World| world.machines()[host].with_node(|node| node.metrics().failures_tolerated);
    assert!(world.wait(10_000, |world| tolerated(world) == Some(Some(0))));
    assert_eq!(status(world, host).may_fail, Some(0));
    in_time(world, host, |node| async move { node.await_safe_to_stop(Duration::ZERO).await }).unwrap_err();
}

#[test]
fn a_leader_without_its_sequencer_is_replaced_and_not_live() {
    let mut world = cluster(3, fast());
    simulation::inject(NodeFault::SequencerEnds, node(&world, 0).unwrap().standing().unwrap().node);
    write(&mut world, 1, "second");
    assert!(fails(&world, 0, "process"));
    assert_none_may_fail(&mut world, 1);
}

#[test]
fn a_node_without_its_sequencer_gives_up_a_join_at_once() {
    let mut world = super::basics::form_of(1, 1, 2);
    world.start(1, None);
    assert!(world.wait(5_000, |world| is_ready(world, 1)));
    // Both nodes have the id 1, and only the second node has something to decide.
    simulation::inject(NodeFault::SequencerEnds, 1);
    world.machine(1).spawn(|node| async move { node.create_table::<crate::tables::RamWord>().await });
    assert!(world.wait(5_000, |world| fails(world, 1, "process")));

    let peer = world.machine(0).address.to_string();
    let failed = in_time(&mut world, 1, |node| async move { node.join(&peer).await }).unwrap_err();
    assert!(failed.to_string().contains("restart the node"), "{failed}");
}

#[test]
fn a_failed_read_of_the_log_is_a_disk_failure() {
    let mut world = cluster(3, fast());
    world.machine(2).kill();
    // More than the log's cache holds.
    fill_log(&mut world, 0, 100);
    world.machine(0).disk.fail_next_read(true);
    world.start(2, None);
    assert!(world.wait(5_000, |world| fails(world, 0, "disk")));
    assert!(world.wait(20_000, |world| (0..3).all(|host| is_ready(world, host))));
    write(&mut world, 0, "second");
}

#[test]
fn slow_disks_elect_and_keep_a_leader_and_are_named() {
    let mut world = cluster(3, NodeConfig::default());
    for host in 0..3 {
        world.machine(host).disk_period_ms = 1_000 + host as u64;
    }
    world.machine(0).kill();
    assert!(world.wait(15_000, |world| world.leader().is_some()));
    let term = status(&mut world, 1).term;
    for _ in 0..8 {
        write(&mut world, 1, "second");
    }
    let status = status(&mut world, 1);
    assert_eq!(status.term, term);
    assert!(
        status.nodes[1..]
            .iter()
            .all(|node| node.note.as_ref().is_some_and(|note| note.contains("disk is slow"))),
        "{status:?}"
    );
}

#[test]
fn a_hand_over_waits_for_the_slow_disk_of_the_successor() {
    for is_mutated in [false, true] {
        let mut world = cluster(3, fast());
        world.machine(2).disk_period_ms = 2_000;
        if is_mutated {
            simulation::mutate(Mutation::SlowDisksGivenUp);
        }
        let successor = node(&world, 2).unwrap().name().clone();
        world.machine(0).spawn(|node| async move { node.transfer_leader(Some(&successor)).await });
        let first_term = node(&world, 1).unwrap().standing().unwrap().term;

        let elected = |world: &World| {
            let mut standings = world.nodes().filter_map(|(host, node)| Some((host, node.standing()?)));
            standings.find(|(_, it)| it.leads && it.term > first_term).map(|(host, _)| host)
        };
        assert!(world.wait(15_000, |world| elected(world).is_some()));
        assert_eq!(elected(&world) == Some(2), !is_mutated);
    }
}

#[test]
fn a_voter_whose_disk_hangs_counts_as_failed_everywhere() {
    let mut world = cluster(3, fast());
    world.machine(2).disk_period_ms = u64::MAX;
    write(&mut world, 0, "second");
    assert_none_may_fail(&mut world, 1);
    assert!(fails(&world, 2, "disk") && !status(&mut world, 2).ready);
}

#[test]
fn followers_that_reach_only_the_leader_do_not_let_it_stop() {
    let mut world = cluster(3, fast());
    world.cut_to_star(0);
    assert_none_may_fail(&mut world, 0);
}

/// The voter would win the election, and then could neither replicate nor find a successor with an equal log.
#[test]
fn a_voter_that_sends_no_large_packets_does_not_let_another_voter_stop() {
    let mut world = cluster(3, fast());
    let ask = |world: &mut World| {
        in_time(world, 0, |node| async move { node.await_safe_to_stop(Duration::from_secs(20)).await })
    };
    for to in [0, 2] {
        world.network.wires().drop_large_packets(1, to);
    }
    write(&mut world, 0, "second");

    let why = ask(&mut world).unwrap_err().to_string();
    assert!(why.contains("n2@localhost"), "{why}");
    assert_eq!(status(&mut world, 0).may_fail, Some(0));

    world.network.wires().heal();
    ask(&mut world).unwrap();
}

fn slow_link(world: &mut World) {
    world.network.wires().paces.set(0, 2, Some(Pace { bytes_per_ms: 200, delay_ms: 0 }));
}

#[test]
fn a_member_that_is_far_behind_is_not_ready() {
    let mut world = cluster(3, NodeConfig { write_timeout_ms: 2_000, ..fast() });
    slow_link(&mut world);
    fill_log(&mut world, 0, 40);
    assert!(world.wait(4_000, |world| fails(world, 2, "caught-up")));
    assert_none_may_fail(&mut world, 1);
    world.network.wires().widen();
    assert!(world.wait(10_000, |world| is_ready(world, 2)));
}

#[test]
fn a_slow_member_does_not_hold_the_leaders_log() {
    let mut world = cluster(3, short_log());
    slow_link(&mut world);
    fill_log(&mut world, 0, 100);
    let log_bytes = |world: &World| world.machines()[0].with_node(|node| node.metrics().log_bytes).unwrap();
    assert!(world.wait(4_000, |world| log_bytes(world) < 2 << 20), "{}", log_bytes(&world));
    world.network.wires().widen();
    write(&mut world, 2, "second");
}
