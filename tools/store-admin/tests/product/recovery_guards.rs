//! What `recover --keep` checks before it writes, and that it writes nothing until then.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use serde_json::Value;
use tabularaft::recover::Survivor;
use tabularaft_processes::{NodeProcess, assert_says, create_table, join_cluster};

/// The time of the last change and the bytes of the folder, and of everything in it.
fn content(path: &Path) -> BTreeMap<PathBuf, (SystemTime, Vec<u8>)> {
    let metadata = fs::metadata(path).unwrap();
    let bytes = if metadata.is_dir() { Vec::new() } else { fs::read(path).unwrap() };
    let mut found = BTreeMap::from([(path.to_owned(), (metadata.modified().unwrap(), bytes))]);

    for entry in fs::read_dir(path).into_iter().flatten() {
        found.extend(content(&entry.unwrap().path()));
    }
    found
}

fn keep(node: &NodeProcess, more: &str) -> String {
    format!("recover --data-dir data --keep {} {more}", node.name).trim_end().to_owned()
}

/// What a command without `--yes` prints to stdout.
fn report(node: &NodeProcess, line: &str) -> String {
    let output = node.admin(line);
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    assert_says(&String::from_utf8_lossy(&output.stderr), &["nothing was changed"]);
    String::from_utf8(output.stdout).unwrap()
}

fn json_report(node: &NodeProcess, line: &str) -> Value {
    serde_json::from_str(&report(node, &format!("{line} --json"))).unwrap()
}

#[test]
fn beside_a_working_majority_the_report_is_printed_and_only_the_flag_lets_anything_be_written() {
    let mut nodes = join_cluster(3);
    create_table(&nodes[0]);
    nodes[0].done("table create private --copy disc --local-content --field id:u64 --key id");
    let with_majority = format!("{} {}", nodes[0].name, nodes[1].name);

    for end in [NodeProcess::stop, NodeProcess::kill] {
        nodes[2].restart(&[]);
        nodes[2].until_done(r#"put private {"id":1}"#);
        nodes[2].until_done(r#"put item {"id":1}"#);
        end(&mut nodes[2]);
        nodes[0].until_done(r#"put item {"id":2}"#);
        let (node, before) = (&nodes[2], content(&nodes[2].data_dir));

        assert_says(&report(node, &keep(node, "")), &["what may be lost", "leads a majority"]);
        assert_says(json_report(node, &keep(node, ""))["refusal"].as_str().unwrap(), &["leads a majority"]);
        assert_says(&report(node, &keep(node, &with_majority)), &["what may be lost", "are a majority"]);
        assert!(json_report(node, &keep(node, "--ignore-live-majority"))["refusal"].is_null());

        assert_says(&node.refused(&keep(node, "--yes")), &["leads a majority"]);
        assert_says(&node.refused(&keep(node, "n9@nowhere --yes")), &["is not a member"]);
        assert!(content(&node.data_dir) == before, "the data directory has changed");
    }

    nodes[2].done(&keep(&nodes[2], "--yes --ignore-live-majority"));
}

#[test]
fn no_node_starts_in_the_directory_of_an_open_survivor() {
    let mut node = NodeProcess::launch("n1@127.0.0.1", &[]);
    node.kill();

    let survivor = Survivor::open(&node.data_dir).unwrap();
    node.start();
    assert_says(&node.await_exit(1), &["in use"]);

    survivor.leave();
    node.restart(&[]);
}
