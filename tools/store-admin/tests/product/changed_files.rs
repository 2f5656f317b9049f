//! Files that another program changes under a running node.

use std::fs;
use std::io::Write as _;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use rustix::process::Signal;
use serde_json::Value;
use tabularaft_processes::{NodeProcess, assert_says, await_one_cluster, create_table, join_cluster};

use crate::recovery_guards::copy_folder;

const SEGMENT: &str = "log/00000001.log";

fn sole_node() -> NodeProcess {
    let node = NodeProcess::launch("n1@127.0.0.1", &[]);
    create_table(&node);
    node.done("table create private --copy disc --local-content --field id:u64 --key id");
    write(&node, 1);
    node
}

fn write(node: &NodeProcess, id: u64) {
    for table in ["item", "private"] {
        node.done(&format!(r#"put {table} {{"id":{id}}}"#));
    }
}

fn local_file(data_dir: &Path) -> PathBuf {
    fs::read_dir(data_dir.join("local")).unwrap().next().unwrap().unwrap().path()
}

/// What `mv` does between two file systems, and a link under the former name.
fn move_to_other_volume(node: &NodeProcess) {
    node.process().pause();
    copy_folder(&node.data_dir, &node.dir().join("moved"));
    fs::remove_dir_all(&node.data_dir).unwrap();
    symlink("moved", &node.data_dir).unwrap();
    node.process().signal(Signal::CONT);
}

fn assert_noticed(node: &NodeProcess, parts: &[&str]) {
    assert_says(&node.await_text("cluster status", "[missing-files]"), parts);
    assert_says(&node.refused("--timeout 1 node await-safe-to-stop"), parts);
}

#[test]
fn each_file_that_a_start_needs_is_noticed_when_a_copy_takes_its_name() {
    for name in [Some(SEGMENT), Some("tables.redb"), Some("identity"), None] {
        let node = sole_node();
        let path = name.map_or_else(|| local_file(&node.data_dir), |name| node.data_dir.join(name));

        fs::copy(&path, node.dir().join("copy")).unwrap();
        fs::rename(node.dir().join("copy"), &path).unwrap();
        assert_noticed(&node, &[&path.file_name().unwrap().to_string_lossy(), "was replaced"]);
    }
}

#[test]
fn a_log_that_is_emptied_or_overwritten_in_place_is_noticed_after_further_writes() {
    for keeps_length in [false, true] {
        let node = sole_node();
        let path = node.data_dir.join(SEGMENT);
        let older = fs::read(&path).unwrap();
        write(&node, 2);

        node.process().pause();
        // The log may have grown since it was read, so the overwriting must not cut the file.
        let mut log = fs::OpenOptions::new().write(true).truncate(!keeps_length).open(&path).unwrap();
        log.write_all(if keeps_length { &older[..] } else { &[] }).unwrap();
        node.process().signal(Signal::CONT);
        node.done("cluster status");
        write(&node, 3);
        assert_noticed(&node, &[SEGMENT, if keeps_length { "was overwritten" } else { "was shortened" }]);
    }
}

#[test]
fn a_sole_node_whose_directory_was_moved_is_replaced_without_a_loss() {
    let node = sole_node();
    move_to_other_volume(&node);
    write(&node, 2);
    assert_noticed(&node, &["was replaced"]);
    assert_says(&node.refused("node compact"), &["was replaced"]);
    assert_says(&node.done("cluster status"), &["let a node with a new data directory join"]);

    let nodes = [NodeProcess::launch("n2@127.0.0.1", &["--join", &node.address]), node];
    await_one_cluster(&nodes);
    nodes[1].done("cluster leave --yes");
    nodes[0].until_done(r#"put item {"id":3}"#);
    nodes[0].done("get item 2");
}

#[test]
fn a_member_whose_directory_was_moved_is_rebuilt_by_the_advised_steps() {
    let mut nodes = join_cluster(3);
    create_table(&nodes[0]);
    move_to_other_volume(&nodes[2]);
    nodes[0].until_done(r#"put item {"id":2}"#);

    let status: Value = nodes[0]
        .await_json("cluster status", |it: &Value| it["next_step"]["actions"][2]["code"] == "rebuild");
    for action in status["next_step"]["actions"].as_array().unwrap() {
        let command: Vec<&str> =
            action["command"].as_array().unwrap().iter().filter_map(Value::as_str).collect();
        match action["code"].as_str().unwrap() {
            "stop" => nodes[2].stop(),
            "start" => nodes[2].restart(&[]),
            _ => drop(nodes[2].done(&command[..])),
        }
    }

    nodes[2].until_done("get item 2");
    nodes[2].await_json("cluster status", |it: &Value| it["next_step"].is_null());
}

#[test]
fn purges_compactions_and_a_rename_with_a_link_back_raise_no_alarm() {
    let mut node = sole_node();
    node.config = "checkpoint_bytes = 65536\nlog_keep_bytes = 0\n".to_owned();
    node.restart(&[]);
    node.done("table create page --copy disc --field id:u64 --field text:string --key id");
    let pages: String =
        (0..40).map(|id| format!("{{\"id\":{id},\"text\":\"{}\"}}\n", "x".repeat(50_000))).collect();
    fs::write(node.dir().join("pages.jsonl"), pages).unwrap();

    fs::rename(&node.data_dir, node.dir().join("renamed")).unwrap();
    symlink("renamed", &node.data_dir).unwrap();
    for id in 2..5 {
        node.done("load page pages.jsonl");
        write(&node, id);
        node.done("--timeout 5 node await-safe-to-stop");
        node.done("node compact");
        assert!(!node.done("cluster status").contains("missing-files"));
    }
}
