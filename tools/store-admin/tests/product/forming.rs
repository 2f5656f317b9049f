//! Who forms a cluster, who waits, and what an operator can do about it.

use tabularaft::admin::ClusterStatus;
use tabularaft::discovery::{DiscoveryPhase, DiscoveryStatus};
use tabularaft_processes::{
    NodeProcess, PATIENCE, QUICK, assert_says, await_one_cluster, create_table, on_loopback, static_seeds,
    wait_for_blocking,
};

fn assert_keeps_waiting(node: &NodeProcess) {
    node.await_json("discovery status", |status: &DiscoveryStatus| status.attempts > 3);
    assert_says(&node.refused("cluster members"), &["in no cluster yet"]);
}

/// AK-11, EK-42, DI-2
#[test]
fn node_0_with_a_lost_disk_joins_the_living_cluster() {
    for form in ["--form=first-seed", "--form=ordinal"] {
        let mut nodes = on_loopback(3);
        let seeds = static_seeds(&nodes);
        nodes.iter_mut().for_each(|node| node.start_with(&[&seeds, form], QUICK));
        let (cluster, id) = (await_one_cluster(&nodes).position.cluster_id(), nodes[0].member().id);
        create_table(&nodes[0]);
        nodes[0].done(r#"put item {"id":7}"#);
        nodes[0].lose_disk();
        nodes[0].start();
        assert_eq!(await_one_cluster(&nodes).position.cluster_id(), cluster);
        assert_ne!(nodes[0].member().id, id);
        nodes[0].done("get item 7");
    }
}

/// DI-2, DI-3
#[test]
fn nobody_forms_while_the_discovery_is_down_and_members_restart_without_it() {
    let (mut nodes, dir) = (on_loopback(3), tempfile::tempdir().unwrap());
    let (list, draft) = (dir.path().join("nodes"), dir.path().join("draft"));
    let config = format!("{QUICK}strategy = 'file'\nform = 'ordinal'\nfile.path = {list:?}");
    nodes.iter_mut().for_each(|node| node.start_with(&[], &config));
    nodes.iter().for_each(assert_keeps_waiting);
    assert_says(
        &nodes[0].done("discovery status"),
        &["strategy file", "form ordinal", list.to_str().unwrap()],
    );

    std::fs::write(&draft, nodes.iter().map(|node| node.address.clone() + "\n").collect::<String>()).unwrap();
    std::fs::rename(&draft, &list).unwrap();
    let cluster = await_one_cluster(&nodes).position.cluster_id();

    std::fs::remove_file(&list).unwrap();
    nodes.iter_mut().for_each(NodeProcess::stop);
    nodes.iter_mut().for_each(NodeProcess::start);
    assert_eq!(await_one_cluster(&nodes).position.cluster_id(), cluster);
}

/// AK-12
#[test]
fn a_node_that_finds_no_cluster_in_time_exits_with_1() {
    let mut node = NodeProcess::new(0);
    node.start_with(&["--discovery=command:exit 3", "--form=alone"], "discovery.give_up_ms = 500");
    assert_says(&node.await_exit(1), &["error: the node gave up", "in no cluster"]);
}

/// AK-11, EM-9
#[test]
fn a_node_without_a_cluster_says_what_it_waits_for_until_an_operator_forms_one() {
    let mut nodes = on_loopback(2);
    let (seeds, absent) = (static_seeds(&nodes), format!("{} has not yet confirmed", nodes[1].address));
    let node = &mut nodes[0];
    node.start_with(&[&seeds, "--form=first-seed"], QUICK);
    assert_keeps_waiting(node);
    node.await_line("waiting for a cluster");
    node.await_line(&absent);
    assert_says(&node.await_text("cluster status", &absent), &["ready no", "cluster form"]);
    assert_says(&node.done("discovery status"), &["strategy static", &absent, "this node"]);
    let status: ClusterStatus = node.json("cluster status");
    assert!(!status.ready && status.nodes.is_empty(), "{status:?}");
    for line in [
        "table list",
        "cluster reachability",
        "node set-zone a",
        "cluster transfer-leader",
        "cluster prepare-shutdown",
    ] {
        assert_says(&node.refused(line), &["in no cluster yet"]);
    }
    node.done("node await-safe-to-stop");
    node.stop();
    node.start();
    node.await_line("waiting for a cluster");

    assert_says(&node.done("cluster form"), &["has formed a cluster"]);
    assert_says(&node.refused("cluster form"), &["forms no other one"]);
    nodes[1].start_with(&[&seeds], QUICK);
    await_one_cluster(&nodes);
}

/// EK-36, EM-9
#[test]
fn a_node_that_is_paused_or_has_left_joins_only_after_resume() {
    let is_paused = |status: &DiscoveryStatus| status.phase == DiscoveryPhase::Paused;
    let mut nodes = on_loopback(2);
    let seeds = static_seeds(&nodes);
    nodes[1].start_with(&[&seeds], QUICK);
    nodes[1].await_text("discovery status", "form = never");
    assert_says(&nodes[1].done("discovery pause"), &["has paused"]);
    nodes[0].start();
    await_one_cluster(&nodes[..1]);
    assert_says(&nodes[0].refused("discovery pause"), &["--discovery"]);
    assert_says(&nodes[0].done("discovery status"), &["strategy manual", "phase off"]);
    nodes[1].await_text("cluster status", "its discovery is paused");
    assert_says(&nodes[1].done("discovery resume"), &["has resumed"]);
    await_one_cluster(&nodes);

    assert_says(&nodes[1].done("cluster leave"), &["discovery resume"]);
    nodes[1].stop();
    nodes[1].start();
    nodes[1].await_json("discovery status", is_paused);
    await_one_cluster(&nodes[..1]);
    nodes[1].done("discovery resume");
    nodes[1].await_text("cluster members", &nodes[0].name);
    await_one_cluster(&nodes);
}

/// DI-4
#[test]
fn two_clusters_that_formed_apart_never_merge_and_both_say_so() {
    let mut nodes = on_loopback(2);
    let seeds = static_seeds(&nodes);
    // One after the other: the status takes a cluster that was formed in the same millisecond for a recovered copy.
    for node in &mut nodes {
        node.start();
        node.await_line("ready name=");
    }
    let ids = |nodes: &[NodeProcess]| -> Vec<String> {
        nodes
            .chunks(1)
            .map(|alone| format!("{:032x}", await_one_cluster(alone).position.cluster_id()))
            .collect()
    };
    let before = ids(&nodes);
    for node in &mut nodes {
        node.stop();
        node.start_with(&[&seeds], QUICK);
    }
    for node in &nodes {
        let status = node.await_text("cluster status", "formed twice");
        assert_says(&status, &[&before[0], &before[1], "empty data directories"]);
        node.await_json("cluster status", |status: &ClusterStatus| status.warnings.len() == 1);
    }
    assert_eq!(ids(&nodes), before);
}

/// EK-41
#[test]
fn a_singleton_joins_nobody_and_nobody_joins_it() {
    let mut nodes = on_loopback(2);
    nodes[0].start_with(&["--discovery=singleton"], "");
    nodes[1].start();
    nodes.iter().for_each(|node| node.await_line("ready name="));
    for (from, to) in [(0, 1), (1, 0)] {
        assert_says(&nodes[from].refused(&format!("cluster join {}", nodes[to].address)), &["singleton"]);
    }
}

#[test]
fn the_peers_of_a_founder_that_was_killed_in_its_restore_wait_for_the_command() {
    const RECORDS: usize = 20_000;
    let mut lost = NodeProcess::new(9);
    lost.restart(&[]);
    create_table(&lost);
    let records: String = (0..RECORDS).map(|id| format!("{{\"id\":{id}}}\n")).collect();
    std::fs::write(lost.dir().join("items.ndjson"), records).unwrap();
    lost.done("load item items.ndjson");
    lost.done("backup last.backup");
    lost.stop();
    let form = format!("cluster form --from {}", lost.dir().join("last.backup").display());

    let mut nodes = on_loopback(3);
    let seeds = static_seeds(&nodes);
    nodes.iter_mut().for_each(|node| node.start_with(&[&seeds, "--form=never"], QUICK));
    nodes.iter().for_each(assert_keeps_waiting);
    let mut command = nodes[0].command(&form).stderr(std::process::Stdio::null()).spawn().unwrap();
    let marker = nodes[0].dir().join(&nodes[0].data_dir).join("forming");
    let identity = marker.with_file_name("identity");
    wait_for_blocking("the restore has begun", PATIENCE, || {
        marker.try_exists().unwrap() || identity.try_exists().unwrap()
    });
    nodes.iter_mut().for_each(NodeProcess::kill);
    command.kill().unwrap();
    command.wait().unwrap();

    // On a busy machine the restore may have ended before the kill.
    let was_interrupted = !identity.try_exists().unwrap();
    nodes.iter_mut().for_each(|node| node.start_with(&[&seeds, "--form=expect(3)"], QUICK));
    if was_interrupted {
        nodes.iter().for_each(assert_keeps_waiting);
        assert_says(&nodes[0].done("cluster status"), &["has not ended", "cluster form --from"]);
        assert_says(&nodes[1].refused(&form), &[&nodes[0].name, "has begun to form a cluster"]);
        assert_says(&nodes[0].done(&form), &["has formed a cluster"]);
    }
    await_one_cluster(&nodes);
    nodes[2].done(&format!("get item {}", RECORDS - 1));
}
