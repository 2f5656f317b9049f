//! One voter's machine crashes, and loses an acknowledged write that only one other voter has.

use tabularaft::internal::simulation::{self, Mutation};

use super::basics::fast;
use super::dropped_calls::node;
use super::last_copies::{cluster, fill_log, is_ready};
use crate::sim::network::Host;
use crate::sim::world::World;
use crate::tables::RamWord;

fn last_index(world: &World, host: Host) -> Option<u64> {
    node(world, host)?.standing().map(|standing| standing.last)
}

fn is_anyone_elected(world: &World) -> bool {
    world.nodes().any(|(_, node)| node.standing().is_some_and(|standing| standing.leads))
}

fn restart_machine(world: &mut World, host: Host) {
    world.machine(host).power_up();
    world.start(host, None);
}

/// Whether the record of [`fill_log`] is on all nodes once the network works again.
fn keeps_write(world: &mut World) -> bool {
    world.network.wires().heal();
    assert!(world.wait(60_000, |world| (0..3).all(|host| is_ready(world, host))));

    world.wait(10_000, |world| {
        world.nodes().all(|(_, node)| node.table::<RamWord>().is_ok_and(|words| words.count() == Ok(1)))
    })
}

/// Host 0 leads, and its large entries reach nobody any more. Host 1 has lost such an entry, and follows under its old id.
fn follow_stalled_leader(bug: Option<Mutation>) -> World {
    let mut world = cluster(3, fast());
    bug.into_iter().for_each(simulation::mutate);
    world.network.wires().drop_large_packets(0, 2);
    fill_log(&mut world, 0, 1);

    world.machine(1).lose_power();
    world.network.wires().drop_large_packets(0, 1);
    restart_machine(&mut world, 1);
    assert!(world.wait(9_000, |world| last_index(world, 1).is_some()), "the crashed voter does not follow");
    assert!(last_index(&world, 1) <= last_index(&world, 2), "the crash has lost nothing");

    world
}

#[test]
fn a_crashed_voter_that_follows_a_stalled_leader_elects_no_shorter_log() {
    let mut world = follow_stalled_leader(None);
    world.machine(0).kill();
    assert!(!world.wait(10_000, is_anyone_elected));

    world.start(0, None);
    assert!(keeps_write(&mut world));
    drop(world);

    let mut world = follow_stalled_leader(Some(Mutation::CrashedVoterTrusted));
    world.machine(0).kill();
    assert!(world.wait(10_000, is_anyone_elected), "the bug has elected no shorter log");
}

#[test]
fn a_restart_does_not_give_a_crashed_follower_its_vote_back() {
    let mut world = follow_stalled_leader(None);
    world.machine(0).kill();
    world.machine(1).kill();
    world.start(1, None);
    assert!(!world.wait(10_000, is_anyone_elected));

    world.start(0, None);
    assert!(keeps_write(&mut world));
}

#[test]
fn a_crashed_follower_does_not_wait_for_entries_that_the_leader_loses_too() {
    let mut world = follow_stalled_leader(None);
    world.machine(0).lose_power();
    restart_machine(&mut world, 0);
    assert!(world.wait(30_000, |world| last_index(world, 0).is_some()));
    assert!(last_index(&world, 0) <= last_index(&world, 2), "the second crash has lost nothing");

    // From here on, each election needs the vote of host 1.
    world.network.wires().heal();
    world.cut_to_star(1);
    assert!(!is_anyone_elected(&world));
    assert!(world.wait(30_000, |world| world.leader().is_some()));
    fill_log(&mut world, 1, 1);
}

#[test]
fn a_single_crash_after_a_joint_start_does_not_count_as_the_crash_of_a_majority() {
    for bug in [None, Some(Mutation::CrashedVoterTrusted)] {
        let mut world = cluster(3, fast());
        bug.into_iter().for_each(simulation::mutate);
        (0..3).for_each(|host| world.machine(host).lose_power());
        (0..3).for_each(|host| restart_machine(&mut world, host));
        assert!(world.wait(30_000, |world| (0..3).all(|host| is_ready(world, host))));
        world.wait(3_000, |_| false);

        let leader = world.leader().unwrap();
        let holder = (leader + 1) % 3;
        let lagging = (leader + 2) % 3;
        world.network.wires().drop_large_packets(leader, lagging);
        fill_log(&mut world, leader, 1);

        // The other two voters elect nobody. The holder is cut off as soon as the crashed voter has a vote.
        world.machine(leader).lose_power();
        world.cut_to_star(leader);
        restart_machine(&mut world, leader);
        world.wait(10_000, |world| last_index(world, leader).is_some());
        world.partition(&[holder]);
        world.wait(10_000, |_| false);

        assert_eq!(keeps_write(&mut world), bug.is_none());
    }
}
