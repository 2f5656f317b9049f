//! What keeps the last copy of a table: the start of a last member, discarded files, and backups of a directory.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use proptest::prelude::*;
use serde_json::Value;
use tabularaft_processes::{NodeProcess, create_table, join_cluster};

fn node_with_record(name: &str) -> NodeProcess {
    let node = NodeProcess::launch(name, &[]);
    create_table(&node);
    node.done(r#"put item {"id":7}"#);
    node
}

/// The stderr of a command that succeeds.
fn warnings_of(node: &NodeProcess, line: &str) -> String {
    let output = node.admin(line);
    assert!(output.status.success(), "{line}: {output:?}");
    String::from_utf8(output.stderr).unwrap()
}

fn files_in(folder: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let paths = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    paths
        .flat_map(|path| {
            if path.is_dir() { files_in(&path) } else { [(path.clone(), fs::read(path).unwrap())].into() }
        })
        .collect()
}

fn discarded(node: &NodeProcess) -> Vec<String> {
    let status: Value = node.json("cluster status");
    let own = status["nodes"].as_array().unwrap().iter().find(|it| it["name"] == node.name.as_str()).unwrap();
    serde_json::from_value(own["discarded"].clone()).unwrap()
}

#[test]
fn a_last_member_obeys_only_a_new_join_and_that_join_keeps_its_files() {
    let old = node_with_record("old@127.0.0.1");
    let leftover = ["--join", &old.address, "--on-local-data", "discard"];
    let mut last = NodeProcess::launch("last@127.0.0.1", &leftover);
    old.until_done("cluster leave");

    for is_upgraded in [false, true] {
        if is_upgraded {
            fs::remove_file(last.data_dir.join("join-peer")).unwrap();
        } else {
            last.restart(&[]);
        }
        last.restart(&leftover);
        last.done("get item 7");
        assert!(last.done("cluster status").contains("[join-ignored]"));
    }

    let other = NodeProcess::launch("other@127.0.0.1", &[]);
    last.restart(&["--join", &other.address, "--on-local-data", "discard"]);
    last.refused("get item 7");
    let folder = discarded(&last).remove(0);
    last.done(&["backup", "saved", "--data-dir", &folder]);
    last.done("restore saved");
    last.done("get item 7");

    let now_ms: u64 = folder.rsplit('-').next().unwrap().parse().unwrap();
    for days in [6, 8] {
        fs::create_dir(last.data_dir.join(format!("discarded-{}", now_ms - days * 86_400_000))).unwrap();
    }
    last.restart(&[]);
    assert_eq!(discarded(&last).len(), 2);
    last.restart(&["--keep-discarded-days", "0"]);
    assert!(!Path::new(&folder).try_exists().unwrap());
}

#[test]
fn deleted_log_files_are_reported_and_the_checkpoint_can_be_saved() {
    let mut node = node_with_record("n1@127.0.0.1");
    node.done("table create session --copy ram --field id:u64 --key id");
    node.done("table create private --local-content --field id:u64 --key id");
    node.done(r#"put private {"id":1}"#);
    assert!(node.refused("backup early --data-dir data").contains("--node instead of --data-dir"));

    fs::remove_file(node.data_dir.join("log/00000001.log")).unwrap();
    assert!(node.done("cluster status --require-ready").contains("[missing-files]"));
    assert!(node.refused("--timeout 1 node await-safe-to-stop").contains("is missing"));

    node.stop();
    let warnings = warnings_of(&node, "backup saved --data-dir data");
    for part in ["only the last checkpoint", "not on this disk: session", "local content: private"] {
        assert!(warnings.contains(part), "{part:?} in {warnings}");
    }
    assert!(node.refused("backup ram --data-dir data --table session").contains("not on this disk"));

    node.lose_disk();
    node.restart(&[]);
    node.done("restore saved");
    node.done("get item 7");
}

#[test]
fn a_table_leaves_its_last_disk_only_by_a_named_mode() {
    let node = NodeProcess::launch("n1@127.0.0.1", &[]);
    node.done("table create session --copy ram --field id:u64 --key id");
    node.done("copy-table session --to n1@127.0.0.1 --copy disc");

    let refusal = node.refused("copy-table session --to n1@127.0.0.1");
    let on_purpose = refusal.split('`').nth(1).unwrap().trim_start_matches("store-admin ");
    assert!(node.refused(on_purpose).contains("would be on the disk of no running member"));
    node.done(&format!("{on_purpose} --yes"));
}

#[test]
fn a_rebuild_takes_no_vote_and_keeps_the_list_of_a_learner() {
    let mut nodes = join_cluster(3);
    create_table(&nodes[0]);
    let peer = nodes[0].address.clone();
    nodes.push(NodeProcess::launch("n4@127.0.0.1", &["--join", &peer, "--hold-only"]));

    for node in &mut nodes[2..] {
        node.kill();
        node.done(&["recover", "--data-dir", "data", "--from-cluster", &peer]);
    }
    assert_eq!(nodes[0].json::<Value>("cluster status")["nodes"][2]["role"], "learner");
    assert!(!nodes[0].done("table info item").contains("n4@"));
}

#[derive(Debug, Clone)]
enum Event {
    Put(u64),
    Delete(u64),
    SetMode(&'static str),
    Restart,
}

fn event() -> impl Strategy<Value = Event> {
    prop_oneof![
        6 => (0..6_u64).prop_map(Event::Put),
        2 => (0..6_u64).prop_map(Event::Delete),
        1 => prop::sample::select(vec!["disc", "disc-only"]).prop_map(Event::SetMode),
        1 => Just(Event::Restart),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 4, max_shrink_iters: 10, ..ProptestConfig::default() })]

    #[test]
    fn the_backup_of_a_killed_node_has_each_acknowledged_write_and_changes_no_file(
        events in prop::collection::vec(event(), 1..16),
    ) {
        let mut node = node_with_record("n1@127.0.0.1");
        let mut expected = BTreeSet::from([7]);
        for event in events {
            match event {
                Event::Put(id) if expected.insert(id) => drop(node.done(&format!(r#"put item {{"id":{id}}}"#))),
                Event::Delete(id) if expected.remove(&id) => drop(node.done(&format!("delete item {id}"))),
                Event::SetMode(mode) => drop(node.done(&["copy-table", "item", "--to", &node.name, "--copy", mode])),
                Event::Restart => node.restart(&[]),
                Event::Put(_) | Event::Delete(_) => {}
            }
        }

        node.kill();
        let before = files_in(&node.data_dir);
        node.done("backup saved --data-dir data");
        prop_assert!(files_in(&node.data_dir) == before);

        node.lose_disk();
        node.restart(&[]);
        node.done("restore saved");
        let dump = node.done("dump item");
        let restored = dump.lines().map(|line| serde_json::from_str::<Value>(line).unwrap()["id"].as_u64().unwrap());
        prop_assert_eq!(restored.collect::<BTreeSet<_>>(), expected);
    }
}
