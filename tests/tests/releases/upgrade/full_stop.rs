//! The steps of the changelog, as they are printed: to today's tree, back to the release, and forward again.

use std::path::Path;
use std::process::Command;
use std::{env, fs};

use rustix::process::Signal;
use serde_json::Value;
use tabularaft_processes::{NodeProcess, await_one_cluster, create_table};

use super::mixed::{form, nodes_of, released, start_as, todays};
use super::writers::{Acknowledged, Writers, assert_none_lost};

const WRITTEN: [&str; 3] = ["item", "archive", "session"];
const TABLES: [(&str, &str); 8] = [
    ("item", "--copy disc"),
    ("archive", "--copy disc-only"),
    ("session", "--copy ram"),
    ("frozen", "--copy ram"),
    ("saved", "--copy ram"),
    ("unsaved", "--copy disc"),
    ("presence", "--copy ram --owned"),
    ("own", "--copy disc --local-content"),
];

/// The shell blocks of the changelog's newest section: one before the stop, and one after the start.
fn printed_steps() -> [String; 2] {
    let changelog =
        fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("../CHANGELOG.md")).unwrap();
    let blocks = changelog.split("\n## ").nth(1).unwrap().split("```sh\n").skip(1);
    let steps: Vec<String> = blocks.map(|rest| rest.split_once("```").unwrap().0.to_owned()).collect();
    steps.try_into().unwrap()
}

/// Runs a block with the `store-admin` of the node's version.
fn run(block: &str, node: &NodeProcess, folder: &Path) {
    let bin = tempfile::tempdir().unwrap();
    std::os::unix::fs::symlink(&node.operator, bin.path().join("store-admin")).unwrap();
    let mut bash = Command::new("bash");
    bash.args(["-e", "-o", "pipefail", "-c", block]).current_dir(folder).env("STORE_NODE", &node.address);
    bash.env("PATH", format!("{}:{}", bin.path().display(), env::var("PATH").unwrap()));
    let output = bash.output().unwrap();
    assert!(output.status.success(), "{block}\n{output:?}");
}

/// The first node has a disk.
fn stop_and_start_as(nodes: &mut [NodeProcess], program: &Path) {
    let ([before, after], folder) = (printed_steps(), tempfile::tempdir().unwrap());
    let (diskless, mut with_disk): (Vec<_>, Vec<_>) =
        nodes.iter_mut().partition(|node| node.flags.iter().any(|flag| flag == "--diskless"));
    diskless.into_iter().for_each(NodeProcess::stop);
    run(&before, with_disk[0], folder.path());
    with_disk.iter().for_each(|node| node.process().signal(Signal::TERM));
    with_disk.iter_mut().for_each(|node| drop(node.await_exit(0)));

    nodes.iter_mut().for_each(|node| start_as(node, program));
    run(&after, &nodes[0], folder.path());
    await_one_cluster(nodes);
}

fn fill(node: &NodeProcess) {
    for (table, flags) in TABLES {
        node.done(&format!("table create {table} --kind set --field id:u64 --key id {flags}"));
        node.done(&format!(r#"put {table} {{"id":1000000}}"#));
    }
    node.done("table set frozen --read-only on");
    node.done(&format!("copy-table saved --to {} --copy disc", node.name));
    node.done("token create reader --role read");
}

fn assert_kept(node: &NodeProcess) {
    for table in ["frozen", "saved", "unsaved", "own"] {
        assert_eq!(node.done(&format!("dump {table}")), "{\"id\":1000000}\n", "{table}");
    }
    assert!(node.refused(r#"put frozen {"id":1}"#).contains("read-only"));
    let saved: Value = node.json("table info saved");
    let copy = saved["copies"].as_array().unwrap().iter().find(|copy| copy["node"] == node.name);
    assert_eq!(copy.unwrap()["mode"], "disc");
    assert_eq!(node.done("dump presence"), "");
    assert!(node.done("token list").contains("reader"));
}

fn go_there_and_back(mut nodes: Vec<NodeProcess>) {
    form(&mut nodes);
    fill(&nodes[0]);
    for node in &nodes {
        nodes[0].done(&format!("copy-table unsaved --to {} --copy ram", node.name));
    }
    let mut acknowledged = Acknowledged::new();
    for program in [todays(), released(), todays()] {
        let writers = Writers::start(&nodes, &WRITTEN);
        writers.await_progress();
        acknowledged.extend(writers.stop());

        // A client that was overlooked loses no write to a table on disk.
        let overlooked = Writers::start(&nodes, &["item"]);
        stop_and_start_as(&mut nodes, &program);
        overlooked.await_progress();
        acknowledged.extend(overlooked.stop());
        assert_none_lost(&nodes, &acknowledged);
        assert_kept(&nodes[0]);
    }
}

#[test]
#[ignore = "`cargo xtask upgrade` runs it"]
fn the_printed_steps_keep_every_write_in_both_directions() {
    go_there_and_back(nodes_of(&released()));
}

#[test]
#[ignore = "`cargo xtask upgrade` runs it"]
fn the_printed_steps_work_with_a_voter_without_disk() {
    let mut nodes = nodes_of(&released());
    nodes[2].flags.push("--diskless".to_owned());
    go_there_and_back(nodes);
}

#[test]
#[ignore = "`cargo xtask upgrade` runs it"]
fn the_printed_steps_work_for_a_single_node_without_ram_tables() {
    let mut nodes = [NodeProcess::of_program(0, &released())];
    form(&mut nodes);
    create_table(&nodes[0]);
    nodes[0].done(r#"put item {"id":1}"#);
    let id = |node: &NodeProcess| node.json::<Value>("table info item")["id"].as_u64().unwrap();
    let before = id(&nodes[0]);

    stop_and_start_as(&mut nodes, &todays());
    assert_none_lost(&nodes, &Acknowledged::from([("item", 1)]));
    assert_eq!(id(&nodes[0]), before, "the table on disk was replaced");
}

#[test]
#[ignore = "`cargo xtask upgrade` runs it"]
fn the_printed_steps_restore_a_sharded_ram_table_at_the_home() {
    let mut nodes = [NodeProcess::of_program(0, &released())];
    form(&mut nodes);
    nodes[0].done("table create model --kind set --copy ram --field id:u64 --key id");
    nodes[0].done(&format!("shards create a={}", nodes[0].address));
    nodes[0].done("shards create-table cart --like model --partition-key id");
    nodes[0].done(r#"put cart {"id":1}"#);

    stop_and_start_as(&mut nodes, &todays());
    assert_none_lost(&nodes, &Acknowledged::from([("cart", 1)]));
    nodes[0].done("shards verify");
}
