//! The age of records when the leader changes.

use tabularaft::Node;
use tabularaft::internal::simulation::{self, Mutation, NodeFault};

use super::basics::form_of;
use super::dropped_calls::{in_time, node};
use super::last_copies::is_ready;
use crate::sim::execute::{LEASE_MS, Lease};
use crate::sim::world::World;

async fn take_lease(node: Node, number: u64) {
    node.table::<Lease>().unwrap().insert(&Lease { number, began_us: 0 }).await.unwrap();
}

fn has_lease(world: &World, number: u64) -> bool {
    node(world, 1).unwrap().table::<Lease>().unwrap().contains(number).unwrap()
}

/// Whether a record lives for its whole time, while a leader whose clock is far ahead of its successor's resumes.
fn lives_long_enough(bug: Option<Mutation>) -> bool {
    let mut world = form_of(1, 3, 3);
    simulation::mutate(bug);
    in_time(&mut world, 0, |node| async move { node.create_table::<Lease>().await }).unwrap();

    // No time is logged for an empty table. The leader keeps counting, and restarted nodes begin at the logged time.
    world.wait(4 * LEASE_MS, |_| false);
    for follower in 1..3 {
        world.machine(follower).kill();
        world.start(follower, None);
        assert!(world.wait(10_000, |world| is_ready(world, follower)));
    }
    assert_eq!(world.leader(), Some(0));

    // The leader is paused while it logs its time. Its successor logs an earlier time, for a later record.
    in_time(&mut world, 0, |node| take_lease(node, 1));
    simulation::inject(NodeFault::Starved, node(&world, 0).unwrap().standing().unwrap().node);
    world.wait(100, |_| false);
    world.machine(0).stop();
    assert!(world.wait(5_000, |world| world.leader().is_some()));
    in_time(&mut world, 1, |node| take_lease(node, 2));
    world.wait(LEASE_MS / 4, |_| false);
    simulation::clear(NodeFault::Starved);
    world.machine(0).resume();

    let lives = !world.wait(LEASE_MS / 2, |world| !has_lease(world, 2));
    assert!(world.wait(2 * LEASE_MS, |world| !has_lease(world, 2)));
    lives
}

#[test]
fn a_former_leader_does_not_age_records_by_its_own_clock() {
    assert!(lives_long_enough(None));
    assert!(!lives_long_enough(Some(Mutation::ClocksMixed)));
}
