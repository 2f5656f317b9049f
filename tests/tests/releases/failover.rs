//! How long writes stop after `kill -9` of the leader, with the release and after an upgrade.

use std::time::Duration;

use tabularaft_processes::{NodeProcess, await_one_cluster, create_table};
use tabularaft_tests::fleet::{Writer, longest_gap};

use crate::mixed::{cluster_of, make_leader, released, start_as, todays};

const ROUNDS: usize = 9;

fn gap_at_a_kill(nodes: &mut [NodeProcess], victim: usize) -> Duration {
    make_leader(nodes, victim);
    let others = nodes.iter().enumerate().filter(|(at, _)| *at != victim);
    let writers: Vec<Writer> = others.map(|(_, node)| Writer::start(node)).collect();
    Writer::await_progress(&writers);
    nodes[victim].kill();
    Writer::await_progress(&writers);
    let gap = longest_gap(&writers.into_iter().flat_map(Writer::stop).collect());
    nodes[victim].start();
    await_one_cluster(nodes);
    gap
}

/// A measurement in pairs, which only the full `cargo xtask upgrade` makes.
#[test]
#[ignore = "`cargo xtask upgrade` runs it"]
fn an_upgraded_cluster_replaces_its_leader_within_the_spread_of_the_release() {
    let mut clusters = [(); 2].map(|()| cluster_of(&released(), ""));
    for node in &mut clusters[1] {
        node.stop();
        start_as(node, &todays());
    }
    clusters.iter().for_each(|nodes| create_table(&nodes[0]));
    let mut gaps = [Vec::new(), Vec::new()];
    for round in 0..ROUNDS {
        for (nodes, gaps) in clusters.iter_mut().zip(&mut gaps) {
            gaps.push(gap_at_a_kill(nodes, round % 3));
        }
    }
    for (name, gaps) in ["the release", "upgraded"].iter().zip(&mut gaps) {
        gaps.sort();
        println!(
            "failover, {name}: median {:.0?}, from {:.0?} to {:.0?}",
            gaps[ROUNDS / 2],
            gaps[0],
            gaps[ROUNDS - 1]
        );
    }
    assert!(gaps[1][ROUNDS / 2] <= gaps[0][ROUNDS - 1], "the median is above the release's slowest");
}
