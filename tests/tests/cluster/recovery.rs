//! The operator's last resorts, with real processes: a lost majority, and a node whose data is damaged.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use tabularaft::NodeName;
use tabularaft::recover::DamagedNode;
use tabularaft_tests::process::NodeProcess;
use tabularaft_tests::{PATIENCE, binary, wait_for_blocking};

fn name(i: usize) -> String {
    format!("n{}@127.0.0.1", i + 1)
}

struct Cluster {
    dir: tempfile::TempDir,
    nodes: Vec<NodeProcess>,
}

impl Cluster {
    fn start() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let start = |i: usize, more: &[&str]| {
            NodeProcess::start(&name(i), &dir.path().join(format!("n{}", i + 1)), "127.0.0.1:0", more)
        };
        let first = start(0, &[]);
        let join = ["--join", &first.address];
        let (second, third) = (start(1, &join), start(2, &join));
        let fields = ["--field", "id:u64", "--field", "text:string", "--key", "id"];
        first.done(&[&["table", "create", "note", "--kind", "set", "--copy", "disc"], &fields[..]].concat());
        Self { nodes: vec![first, second, third], dir }
    }

    fn data_dir(&self, i: usize) -> PathBuf {
        self.dir.path().join(format!("n{}", i + 1))
    }

    fn start_again(&mut self, i: usize) {
        let address = self.nodes[i].address.clone();
        self.nodes[i] = NodeProcess::start(&name(i), &self.data_dir(i), &address, &[]);
    }

    fn until_done(&self, i: usize, args: &[&str]) {
        let reason = format!("{args:?} on node {}", i + 1);
        wait_for_blocking(&reason, PATIENCE, || self.nodes[i].admin(args).status.success());
    }

    fn until_says(&self, i: usize, args: &[&str], what: &str) {
        let reason = format!("{args:?} on node {} says {what}", i + 1);
        wait_for_blocking(&reason, PATIENCE, || {
            String::from_utf8_lossy(&self.nodes[i].admin(args).stdout).contains(what)
        });
    }
}

fn recover(data_dir: &Path, args: &[&str]) -> Output {
    let mut command = Command::new(binary::store_admin());
    command.args(["recover", "--data-dir"]).arg(data_dir).args(args).output().unwrap()
}

fn said(output: &Output) -> String {
    format!("{}{}", String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr))
}

#[test]
fn a_cluster_continues_with_one_of_three_and_the_lost_nodes_are_refused_when_they_come_back() {
    let mut cluster = Cluster::start();
    for id in 0..20 {
        cluster.nodes[id % 3].done(&["put", "note", &format!(r#"{{"id":{id},"text":"before"}}"#)]);
    }
    let fields = ["--local-content", "--field", "id:u64", "--key", "id"];
    cluster.nodes[0]
        .done(&[&["table", "create", "private", "--kind", "set", "--copy", "disc"], &fields[..]].concat());
    cluster.nodes[0].done(&["put", "private", r#"{"id":1}"#]);
    let running = said(&recover(&cluster.data_dir(0), &["--keep", &name(0)]));
    assert!(running.contains("error: "), "a running node is left alone: {running}");
    cluster.nodes.iter_mut().for_each(NodeProcess::kill);

    let needless = recover(&cluster.data_dir(0), &["--keep", &name(0), &name(1), "--yes"]);
    assert!(said(&needless).contains("are a majority"), "{needless:?}");
    let shown = recover(&cluster.data_dir(0), &["--keep", &name(0)]);
    assert_eq!(shown.status.code(), Some(1), "{shown:?}");
    for part in ["may be lost", &name(1), &name(2), "--yes"] {
        assert!(said(&shown).contains(part), "{part:?} in {shown:?}");
    }
    let done = recover(&cluster.data_dir(0), &["--keep", &name(0), "--yes"]);
    assert!(done.status.success(), "{done:?}");
    let names = fs::read_dir(cluster.data_dir(0)).unwrap().map(|entry| entry.unwrap().file_name());
    let records = names.filter(|name| name.to_string_lossy().starts_with("recovery-")).count();
    assert_eq!(records, 1, "the record stays in the data directory");

    cluster.start_again(0);
    cluster.until_done(0, &["put", "note", r#"{"id":100,"text":"after"}"#]);
    for id in 0..20 {
        let found = cluster.nodes[0].done(&["get", "note", &id.to_string()]);
        assert!(found.contains("before"), "record {id} is there: {found}");
    }
    cluster.nodes[0].done(&["get", "private", "1"]);
    let status = cluster.nodes[0].done(&["cluster", "status"]);
    let recovered = status.lines().find(|line| line.starts_with("recovered")).unwrap_or_default();
    assert!([name(0), name(1), name(2)].iter().all(|name| recovered.contains(name)), "{status}");
    // The two others are a majority of the former cluster. They restart, and learn that they are no members.
    cluster.start_again(1);
    cluster.start_again(2);
    for i in [1, 2] {
        cluster.until_says(i, &["cluster", "status"], "removed");
        let refused =
            cluster.nodes[i].refused(&["--timeout", "5", "put", "note", r#"{"id":7,"text":"stale"}"#]);
        assert!(refused.contains("error: "), "{refused}");
    }
    let found = cluster.nodes[0].done(&["get", "note", "7"]);
    assert!(found.contains("before"), "nothing of theirs arrives: {found}");

    let join = ["cluster", "join", &cluster.nodes[0].address.clone(), "--on-local-data", "discard"];
    cluster.nodes[1].done(&join);
    cluster.until_done(1, &["put", "note", r#"{"id":101,"text":"together"}"#]);
    let verdict = cluster.nodes[0].done(&["verify"]);
    assert!(verdict.contains("note"), "{verdict}");
}

#[test]
fn a_leader_that_a_recovery_has_left_behind_is_notified_and_can_join_again() {
    let dir = tempfile::tempdir().unwrap();
    let data_dir = |i: usize| dir.path().join(format!("n{}", i + 1));
    let mut first = NodeProcess::start(&name(0), &data_dir(0), "127.0.0.1:0", &[]);
    let second = NodeProcess::start(&name(1), &data_dir(1), "127.0.0.1:0", &["--join", &first.address]);
    let address = first.address.clone();
    let leader = || {
        let status = second.admin(&["cluster", "status", "--json"]);
        let status: serde_json::Value = serde_json::from_slice(&status.stdout).unwrap_or_default();
        status["leader"].as_str().map(str::to_owned)
    };
    wait_for_blocking("the second node leads", PATIENCE, || {
        first.kill();
        first = NodeProcess::start(&name(0), &data_dir(0), &address, &[]);
        wait_for_blocking("there is a leader", PATIENCE, || leader().is_some());
        leader() == Some(name(1))
    });
    first.kill();
    let done = recover(&data_dir(0), &["--keep", &name(0), "--yes"]);
    assert!(done.status.success(), "{done:?}");
    let first = NodeProcess::start(&name(0), &data_dir(0), &address, &[]);
    wait_for_blocking("the second node is notified", PATIENCE, || {
        String::from_utf8_lossy(&second.admin(&["cluster", "status"]).stdout).contains("was removed")
    });
    second.done(&["cluster", "join", &first.address, "--on-local-data", "discard"]);
    assert!(second.done(&["cluster", "status"]).contains(&name(0)));
}

#[test]
fn a_node_with_damaged_data_says_so_and_is_rebuilt_from_its_peers_under_its_name() {
    let mut cluster = Cluster::start();
    for id in 0..20 {
        cluster.nodes[0].done(&["put", "note", &format!(r#"{{"id":{id},"text":"kept"}}"#)]);
    }
    cluster.nodes[0].done(&["copy-table", "note", "--to", &name(2), "--copy", "disc-only"]);
    cluster.nodes[2].kill();
    let log = cluster.data_dir(2).join("log/00000001.log");
    let mut bytes = fs::read(&log).unwrap();
    bytes[300] ^= 4;
    fs::write(&log, bytes).unwrap();

    let why = refused(&cluster, 2, &[]);
    assert!(
        why.contains("00000001.log is damaged at byte") && why.contains("recover --from-cluster"),
        "{why}"
    );

    let peer = cluster.nodes[0].address.clone();
    let rebuilt = recover(&cluster.data_dir(2), &["--from-cluster", &peer]);
    assert!(rebuilt.status.success(), "{rebuilt:?}");
    assert!(said(&rebuilt).contains("retired-1"), "{rebuilt:?}");
    cluster.start_again(2);
    cluster.until_done(2, &["put", "note", r#"{"id":50,"text":"again"}"#]);
    assert!(cluster.nodes[2].done(&["get", "note", "7"]).contains("kept"));
    let status = cluster.nodes[0].done(&["cluster", "status"]);
    assert!(status.contains(&name(2)), "it has its name again: {status}");
    let copies = cluster.nodes[0].done(&["table", "info", "note"]);
    assert!(copies.contains("disc-only"), "it holds the table as before: {copies}");
}

/// Why a node does not start.
fn refused(cluster: &Cluster, i: usize, more: &[&str]) -> String {
    let mut command = Command::new(binary::store_admin());
    command.args(["node", "run", "--name", &name(i), "--listen", &cluster.nodes[i].address, "--data-dir"]);
    let refused = command.arg(cluster.data_dir(i)).args(more).output().unwrap();
    let why = said(&refused);
    assert_eq!(refused.status.code(), Some(1), "{why}");
    why
}

#[test]
fn a_node_without_its_identity_file_says_so_and_is_rebuilt_only_when_that_is_asked_for() {
    let mut cluster = Cluster::start();
    cluster.nodes[0].done(&["put", "note", r#"{"id":7,"text":"kept"}"#]);
    cluster.nodes[2].kill();
    let (data_dir, peer) = (cluster.data_dir(2), cluster.nodes[0].address.clone());
    fs::remove_file(data_dir.join("identity")).unwrap();
    for more in [&[][..], &["--join", &peer]] {
        let why = refused(&cluster, 2, more);
        assert!(why.contains("`identity` is missing") && why.contains("recover --data-dir"), "{why}");
    }
    assert!(data_dir.join("log/00000001.log").try_exists().unwrap(), "its data was touched");

    // The rebuild is interrupted after the data was retired.
    let damaged = DamagedNode::open(&data_dir, Some(NodeName::new(&name(2)).unwrap())).unwrap();
    drop(damaged.retire().unwrap());
    let why = refused(&cluster, 2, &[]);
    assert!(why.contains("retired-1") && why.contains("--join"), "it would found a cluster: {why}");

    let address = cluster.nodes[2].address.clone();
    let rebuilt = recover(&data_dir, &["--name", &name(2), "--listen", &address, "--from-cluster", &peer]);
    assert!(rebuilt.status.success(), "{rebuilt:?}");
    cluster.start_again(2);
    cluster.until_says(2, &["get", "note", "7"], "kept");
}

#[test]
fn a_node_that_cannot_be_rebuilt_has_its_data_back() {
    let dir = tempfile::tempdir().unwrap();
    let data_dir = dir.path().join("n1");
    let mut node = NodeProcess::start(&name(0), &data_dir, "127.0.0.1:0", &[]);
    node.kill();
    let failed = recover(&data_dir, &["--from-cluster", "127.0.0.1:1"]);
    assert_eq!(failed.status.code(), Some(1), "{failed:?}");
    assert!(said(&failed).contains("back as it was"), "{failed:?}");
    let again = NodeProcess::start(&name(0), &data_dir, &node.address, &[]);
    wait_for_blocking("the node serves", PATIENCE, || again.admin(&["table", "list"]).status.success());
}
