//! Nodes of two clusters that know each other's names and addresses: clones of volumes, and former members.

use rustix::process::Signal;
use serde_json::Value;
use tabularaft_processes::{
    NodeProcess, QUICK, assert_says, await_one_cluster, join_cluster, start_cluster, static_seeds,
};

use crate::recovery_guards::copy_folder;

/// A stopped node with an address of its own, on a copy of the files of a running node.
fn clone_of(original: &NodeProcess) -> NodeProcess {
    let mut clone = NodeProcess::new(0);
    clone.name.clone_from(&original.name);

    original.process().pause();
    copy_folder(&original.data_dir, &clone.data_dir);
    original.process().signal(Signal::CONT);
    clone
}

/// A recovered clone that runs.
fn staging_of(original: &NodeProcess) -> NodeProcess {
    let mut clone = clone_of(original);
    clone.done(&format!("recover --data-dir data --keep {} --yes --ignore-live-majority", clone.name));
    clone.restart(&[]);
    clone
}

fn rebuild(clone: &NodeProcess, staging: &NodeProcess) -> String {
    format!("recover --data-dir data --from-cluster {} --listen {}", staging.address, clone.address)
}

/// The one line with the error. The node of a rebuild may log too.
fn refusal(node: &NodeProcess, line: &str) -> String {
    let output = node.admin(line);
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    String::from_utf8(output.stderr).unwrap()
}

fn other_cluster_warnings(status: &Value) -> Vec<&str> {
    let warnings = status["coded_warnings"].as_array().into_iter().flatten();
    warnings.filter(|it| it["code"] == "other-cluster").filter_map(|it| it["text"].as_str()).collect()
}

#[test]
fn a_clone_is_rebuilt_at_its_listen_address_unless_its_address_is_explicit() {
    let mut production = join_cluster(3);
    let explicit = production[2].address.clone();
    production[2].restart(&["--advertise", &explicit]);
    await_one_cluster(&production);
    let staging = staging_of(&production[0]);
    let (second, third) = (clone_of(&production[1]), clone_of(&production[2]));

    let parts = ["another process with the name", "--advertise", "back as it was"];
    let line = format!("{} --advertise {}", rebuild(&second, &staging), production[1].address);
    assert_says(&refusal(&second, &line), &parts);
    assert_says(&refusal(&third, &rebuild(&third, &staging)), &parts);

    second.done(&rebuild(&second, &staging));
    third.done(&format!("{} --advertise {}", rebuild(&third, &staging), third.address));
    let members = staging.done("cluster members");
    assert_says(&members, &[&second.address, &third.address]);
    assert!(production.iter().all(|node| !members.contains(&node.address)), "{members}");
}

#[test]
fn a_joiner_is_refused_if_a_namesake_without_a_cluster_is_at_its_address() {
    let member = NodeProcess::launch("n1@127.0.0.1", &[]);
    let mut namesake = NodeProcess::new(2);
    namesake.start_with(&[&format!("--discovery=static:{}", namesake.address), "--form=never"], "");
    namesake.first_line();

    let mut joiner = NodeProcess::new(2);
    joiner.start_with(&["--join", &member.address, "--advertise", &namesake.address], "");
    assert_says(&joiner.await_exit(1), &["another process with the name"]);
    assert!(!member.done("cluster members").contains(&namesake.address));
}

#[test]
fn nobody_warns_of_a_member_that_has_left() {
    let mut nodes = join_cluster(4);
    let mut left = Vec::new();

    while nodes.len() > 1 {
        let leaving = nodes.pop().unwrap();
        leaving.done("cluster leave");
        leaving.until_done("table create own --field id:u64 --key id");
        left.push(leaving);

        for node in &nodes {
            assert_eq!(other_cluster_warnings(&node.json("cluster status")), [""; 0]);
        }
    }
}

#[test]
fn a_drill_with_productions_discovery_gets_no_advice_against_production() {
    let production = start_cluster(3, QUICK);
    let mut drill = staging_of(&production[0]);
    drill.config = QUICK.to_owned();
    drill.restart(&[&static_seeds(&production)]);

    let status: Value =
        drill.await_json("cluster status", |status| !other_cluster_warnings(status).is_empty());
    assert_says(other_cluster_warnings(&status)[0], &["has a leader", "drill"]);
    for node in production.iter().chain([&drill]) {
        let status = node.done("cluster status");
        assert!(
            !["--from-cluster", "rebuild", "stop it"].iter().any(|word| status.contains(word)),
            "{status}"
        );
    }
}
