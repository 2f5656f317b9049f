//! A follower that is away does not keep the leader's log from being purged.

use tabularaft::Node;

use super::dropped_calls::node;
use super::last_copies::{cluster, fill_log, short_log};

#[test]
fn the_log_is_purged_while_the_leader_dials_a_follower_that_does_not_answer() {
    let (leader, follower) = (0, 2);
    let mut world = cluster(3, short_log());
    assert_eq!(world.machines()[leader].with_node(Node::is_leader), Some(true));

    // The kill closes the connections. The next dial gets no answer, and lasts until its timeout of 5 s.
    world.machine(follower).kill();
    world.machine(follower).lose_power();
    let last = node(&world, leader).unwrap().standing().unwrap().last;
    let began_ms = world.now_ms();
    fill_log(&mut world, leader, 20);

    assert!(world.wait(30_000, |world| node(world, leader).unwrap().purged() > Some(last)));
    let waited_ms = world.now_ms() - began_ms;
    assert!(waited_ms < 4_000, "the purge has waited for {waited_ms} simulated ms");
}
