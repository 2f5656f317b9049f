//! The rolling upgrade of the release's manual, which cannot work across a change of the protocol. It must lose no
//! write to a disc table, form no second cluster, and lead on or back from each stage.

use std::path::Path;
use std::time::Duration;

use serde_json::Value;
use tabularaft::membership::Membership;
use tabularaft_processes::{NodeProcess, await_one_cluster, create_table};

use super::mixed::{form, nodes_of, released, start_as, todays};
use super::writers::{Writers, assert_none_lost};

/// How many nodes run today's program, step by step. The path turns back once at each stage.
const STAGES: [usize; 12] = [1, 0, 1, 2, 1, 0, 1, 2, 3, 2, 1, 0];
/// Several rounds of the discovery, in which a node could decide to form a cluster.
const LINGER: Duration = Duration::from_secs(2);

/// The manual's steps. A supervisor continues although they fail.
fn restart_as(node: &mut NodeProcess, program: &Path) {
    node.admin("node drain --timeout 2");
    node.admin("node await-safe-to-stop --timeout 2");
    node.stop();
    start_as(node, program);
    node.first_line();
}

fn assert_no_other_cluster(nodes: &[NodeProcess], original: &Membership) {
    for node in nodes.iter().filter(|node| node.json::<Value>("cluster status")["ready"] == true) {
        let view: Membership = node.json("cluster members");
        assert_eq!(view.position.cluster_id(), original.position.cluster_id(), "at {}", node.name);
    }
}

/// The nodes run the release, and are upgraded in their order.
fn roll_there_and_back(mut nodes: Vec<NodeProcess>) {
    let original = await_one_cluster(&nodes);
    let has_all_disks = nodes.iter().all(|node| !node.flags.iter().any(|flag| flag == "--diskless"));
    create_table(&nodes[0]);
    let writers = Writers::start(&nodes, &["item"]);
    writers.await_progress();

    let mut upgraded = 0;
    for stage in STAGES {
        println!("from {upgraded} to {stage} upgraded nodes");
        let program = if stage > upgraded { todays() } else { released() };
        restart_as(&mut nodes[stage.min(upgraded)], &program);
        upgraded = stage;

        if stage == 0 || stage == nodes.len() {
            await_one_cluster(&nodes);
            writers.await_progress();
            assert_none_lost(&nodes, &writers.acknowledged());
        } else if has_all_disks {
            // One of the versions has a majority.
            writers.await_progress();
        }
        std::thread::sleep(LINGER);
        assert_no_other_cluster(&nodes, &original);
    }
    assert_none_lost(&nodes, &writers.stop());
}

fn roll_with_seeds(diskless: Option<usize>) {
    let mut nodes = nodes_of(&released());
    if let Some(at) = diskless {
        nodes[at].flags.push("--diskless".to_owned());
    }
    form(&mut nodes);
    roll_there_and_back(nodes);
}

#[test]
#[ignore = "`cargo xtask upgrade` runs it"]
fn nodes_that_have_joined_the_first_one() {
    let mut nodes = nodes_of(&released());
    let join = ["--join", &nodes[0].address.clone()];
    for (at, node) in nodes.iter_mut().enumerate() {
        node.start_with(if at > 0 { &join } else { &[] }, "");
        node.await_line("ready name=");
    }
    roll_there_and_back(nodes);
}

#[test]
#[ignore = "`cargo xtask upgrade` runs it"]
fn nodes_with_seeds() {
    roll_with_seeds(None);
}

#[test]
#[ignore = "`cargo xtask upgrade` runs it"]
fn a_first_seed_without_disk() {
    roll_with_seeds(Some(0));
}

#[test]
#[ignore = "`cargo xtask upgrade` runs it"]
fn a_last_seed_without_disk() {
    roll_with_seeds(Some(2));
}
