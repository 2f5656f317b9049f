//! The ring of the reachable members loses a crashed member within seconds, and `Membership::ring` only when the member is down.
#![allow(dead_code, reason = "the documentation tests run the program's `main`")]

include!("programs/reachable_ring.rs");

use std::time::Duration;

use tabularaft_testing::Cluster;

const KEY: &str = "room/7";

/// How many members `Membership::ring` has at this node, and how many the ring of the reachable members has.
fn ring_sizes(cluster: &Cluster, at: usize) -> (usize, usize) {
    let size = |ring: Ring| ring.nodes(KEY, usize::MAX).len();
    cluster.with_node(at, |node| {
        (size(node.membership().unwrap().ring(None)), size(reachable_ring(node, None).unwrap()))
    })
}

fn three_members_up() -> Cluster {
    let mut cluster = Cluster::new(3, 0);
    cluster.wait_until("all are up", |cluster| (0..3).all(|at| ring_sizes(cluster, at) == (3, 3)));
    cluster
}

#[test]
fn a_crashed_member_leaves_the_reachable_ring_long_before_it_is_down() {
    let mut cluster = three_members_up();
    cluster.lose_power(2);

    cluster.advance(Duration::from_secs(4));
    assert_eq!(ring_sizes(&cluster, 0), (3, 2));

    cluster.advance(Duration::from_secs(110));
    assert_eq!(ring_sizes(&cluster, 0), (3, 2));
    cluster.wait_until("the member is down", |cluster| ring_sizes(cluster, 0) == (2, 2));
}

#[test]
fn each_side_of_a_partition_assigns_all_keys_to_itself() {
    let mut cluster = three_members_up();

    cluster.partition(&[2]);
    cluster.advance(Duration::from_secs(4));
    assert_eq!([0, 1, 2].map(|at| ring_sizes(&cluster, at)), [(3, 2), (3, 2), (3, 1)]);

    cluster.heal();
    cluster.wait_until("all are back", |cluster| (0..3).all(|at| ring_sizes(cluster, at) == (3, 3)));
}
