//! The election after all voters have lost power.

use super::basics::fast;
use super::dropped_calls::node;
use super::last_copies::{cluster, next_step, outline, records, stop, table};
use crate::sim::world::World;
use crate::tables::DiscWord;

/// All machines lose power while only the leader, on the first machine, has the second record in its log.
fn lose_power_with_unequal_logs() -> World {
    let mut world = cluster(3, fast());
    for follower in [1, 2] {
        world.machine(follower).lose_power();
    }

    let _write = world.machine(0).spawn(|node| async move {
        node.table::<DiscWord>().unwrap().insert(&DiscWord::new("second", "word")).await
    });
    world.wait(200, |_| false);
    world.machine(0).lose_power();

    world
}

fn all_run_raft(world: &World) -> bool {
    (0..3).all(|host| node(world, host).is_some_and(|node| node.standing().is_some()))
}

/// The former leader dies between the joint start and the first election.
fn cluster_without_newest_log() -> World {
    let mut world = lose_power_with_unequal_logs();
    for host in 0..3 {
        world.machine(host).power_up();
        world.start(host, None);
    }
    assert!(world.wait(10_000, all_run_raft));
    assert!(world.leader().is_none(), "the first election is over");

    world.machine(0).kill();
    assert!(!world.wait(10_000, |world| world.leader().is_some()), "a shorter log has won");

    world
}

#[test]
fn shorter_logs_wait_for_a_former_leader_that_dies_before_the_first_election() {
    let mut world = cluster_without_newest_log();

    world.start(0, None);
    assert!(world.wait(10_000, |world| (0..3).all(|host| records(world, host) == Some(2))));
}

#[test]
fn a_restart_ends_the_wait_for_the_newest_log() {
    let mut world = cluster_without_newest_log();

    let step = next_step(&mut world, 1);
    assert_eq!(step.code, "no-quorum");
    assert_eq!(outline(&step.actions), ["start n1"]);
    assert_eq!(outline(&step.last_resort), ["stop n2", "start n2", "stop n3", "start n3"]);
    assert!(step.tables_at_risk.contains(&table()), "{step:#?}");

    for host in [1, 2] {
        stop(&mut world, host);
        world.start(host, None);
    }
    assert!(world.wait(10_000, |world| world.leader().is_some() && records(world, 1) == Some(1)));
}
