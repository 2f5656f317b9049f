//! The operator's last resorts, with real processes: a lost majority, and a node whose data is damaged.

use std::fs;
use std::path::Path;
use std::process::{Command, Output};

use tabularaft::NodeName;
use tabularaft::internal::store::DataDir;
use tabularaft::recover::DamagedNode;
use tabularaft_processes::{NodeProcess, PATIENCE, binary, join_cluster, wait_for_blocking};

fn name(i: usize) -> String {
    format!("n{}@127.0.0.1", i + 1)
}

fn three_nodes() -> Vec<NodeProcess> {
    let nodes = join_cluster(3);
    nodes[0].done("table create note --kind set --copy disc --field id:u64 --field text:string --key id");
    // The command waits only briefly for a slow node.
    for node in &nodes[1..] {
        node.until_done("table info note");
    }
    nodes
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
    let mut nodes = three_nodes();
    for id in 0..20 {
        nodes[id % 3].done(&["put", "note", &format!(r#"{{"id":{id},"text":"before"}}"#)]);
    }
    let fields = ["--local-content", "--field", "id:u64", "--key", "id"];
    nodes[0]
        .done(&[&["table", "create", "private", "--kind", "set", "--copy", "disc"], &fields[..]].concat());
    nodes[0].done(&["put", "private", r#"{"id":1}"#]);
    let running = said(&recover(&nodes[0].data_dir, &["--keep", &name(0)]));
    assert!(running.contains("error: "), "a running node is left alone: {running}");
    nodes.iter_mut().for_each(NodeProcess::kill);

    let needless = recover(&nodes[0].data_dir, &["--keep", &name(0), &name(1), "--yes"]);
    assert!(said(&needless).contains("are a majority"), "{needless:?}");
    let shown = recover(&nodes[0].data_dir, &["--keep", &name(0)]);
    assert_eq!(shown.status.code(), Some(1), "{shown:?}");
    for part in ["may be lost", &name(1), &name(2), "--yes"] {
        assert!(said(&shown).contains(part), "{part:?} in {shown:?}");
    }
    let done = recover(&nodes[0].data_dir, &["--keep", &name(0), "--yes"]);
    assert!(done.status.success(), "{done:?}");
    let names = fs::read_dir(&nodes[0].data_dir).unwrap().map(|entry| entry.unwrap().file_name());
    let records = names.filter(|name| name.to_string_lossy().starts_with("recovery-")).count();
    assert_eq!(records, 1, "the record stays in the data directory");

    nodes[0].restart(&[]);
    nodes[0].until_done(&["put", "note", r#"{"id":100,"text":"after"}"#]);
    for id in 0..20 {
        let found = nodes[0].done(&["get", "note", &id.to_string()]);
        assert!(found.contains("before"), "record {id} is there: {found}");
    }
    nodes[0].done(&["get", "private", "1"]);
    let status = nodes[0].done(&["cluster", "status"]);
    let recovered = status.lines().find(|line| line.starts_with("recovered")).unwrap_or_default();
    assert!([name(0), name(1), name(2)].iter().all(|name| recovered.contains(name)), "{status}");
    // The two others are a majority of the former cluster. They restart, and learn that they are no members.
    nodes[1].restart(&[]);
    nodes[2].restart(&[]);
    for i in [1, 2] {
        nodes[i].await_text(&["cluster", "status"], "removed");
        let refused = nodes[i].refused(&["--timeout", "5", "put", "note", r#"{"id":7,"text":"stale"}"#]);
        assert!(refused.contains("error: "), "{refused}");
    }
    let found = nodes[0].done(&["get", "note", "7"]);
    assert!(found.contains("before"), "nothing of theirs arrives: {found}");

    let join = ["cluster", "join", &nodes[0].address.clone(), "--on-local-data", "discard"];
    nodes[1].done(&join);
    nodes[1].until_done(&["put", "note", r#"{"id":101,"text":"together"}"#]);
    let verdict = nodes[0].done(&["verify"]);
    assert!(verdict.contains("note"), "{verdict}");
}

#[test]
fn a_recovery_names_the_tokens_that_are_valid_from_then_on() {
    let mut node = NodeProcess::launch(&name(0), &[]);
    node.done("token create contractor --role write");
    node.done("token create dismissed --role write");
    node.done("token revoke dismissed");
    node.kill();

    let done = recover(&node.data_dir, &["--keep", &name(0), "--yes", "--json"]);
    assert!(done.status.success(), "{done:?}");
    let report: serde_json::Value = serde_json::from_slice(&done.stdout).unwrap();
    assert_eq!(report["tokens"], serde_json::json!(["contractor"]));
    assert_eq!(report["epoch"], 1);
    assert_eq!(report["with"], name(0));

    let shown = said(&recover(&node.data_dir, &["--keep", &name(0)]));
    for part in ["the epoch is 2", "contractor", "token revoke", "the same ids", "nothing was changed"] {
        assert!(shown.contains(part), "{part:?} in {shown}");
    }
}

#[test]
fn a_leader_that_a_recovery_has_left_behind_is_notified_and_can_join_again() {
    let mut first = NodeProcess::launch(&name(0), &[]);
    let second = NodeProcess::launch(&name(1), &["--join", &first.address]);

    let leader = || {
        let status = second.admin(&["cluster", "status", "--json"]);
        let status: serde_json::Value = serde_json::from_slice(&status.stdout).unwrap_or_default();
        status["leader"].as_str().map(str::to_owned)
    };
    wait_for_blocking("the second node leads", PATIENCE, || {
        first.admin(&["cluster", "transfer-leader", &name(1)]);
        leader() == Some(name(1))
    });
    first.kill();
    let done = recover(&first.data_dir, &["--keep", &name(0), "--yes"]);
    assert!(done.status.success(), "{done:?}");
    first.restart(&[]);
    wait_for_blocking("the second node is notified", PATIENCE, || {
        String::from_utf8_lossy(&second.admin(&["cluster", "status"]).stdout).contains("was removed")
    });
    second.done(&["cluster", "join", &first.address, "--on-local-data", "discard"]);
    assert!(second.done(&["cluster", "status"]).contains(&name(0)));
}

#[test]
fn a_node_with_damaged_data_says_so_and_is_rebuilt_from_its_peers_under_its_name() {
    let mut nodes = three_nodes();
    for id in 0..20 {
        nodes[0].done(&["put", "note", &format!(r#"{{"id":{id},"text":"kept"}}"#)]);
    }
    nodes[0].done(&["copy-table", "note", "--to", &name(2), "--copy", "disc-only"]);
    nodes[2].kill();
    let log = nodes[2].data_dir.join("log/00000001.log");
    let mut bytes = fs::read(&log).unwrap();
    bytes[300] ^= 4;
    fs::write(&log, bytes).unwrap();

    let why = refused(&nodes, 2, &[]);
    assert!(
        why.contains("00000001.log is damaged at byte") && why.contains("recover --from-cluster"),
        "{why}"
    );

    let peer = nodes[0].address.clone();
    let rebuilt = recover(&nodes[2].data_dir, &["--from-cluster", &peer]);
    assert!(rebuilt.status.success(), "{rebuilt:?}");
    assert!(said(&rebuilt).contains("retired-1"), "{rebuilt:?}");
    nodes[2].restart(&[]);
    nodes[2].until_done(&["put", "note", r#"{"id":50,"text":"again"}"#]);
    assert!(nodes[2].done(&["get", "note", "7"]).contains("kept"));
    let status = nodes[0].done(&["cluster", "status"]);
    assert!(status.contains(&name(2)), "it has its name again: {status}");
    let copies = nodes[0].done(&["table", "info", "note"]);
    assert!(copies.contains("disc-only"), "it holds the table as before: {copies}");
}

/// Why a node does not start.
fn refused(nodes: &[NodeProcess], i: usize, more: &[&str]) -> String {
    let mut command = Command::new(binary::store_admin());
    command.args(["node", "run", "--name", &name(i), "--listen", &nodes[i].address, "--data-dir"]);
    let refused = command.arg(&nodes[i].data_dir).args(more).output().unwrap();
    let why = said(&refused);
    assert_eq!(refused.status.code(), Some(1), "{why}");
    why
}

#[test]
fn a_node_without_its_identity_file_says_so_and_is_rebuilt_only_when_that_is_asked_for() {
    let mut nodes = three_nodes();
    nodes[0].done(&["put", "note", r#"{"id":7,"text":"kept"}"#]);
    nodes[2].kill();
    let data_dir = nodes[2].data_dir.clone();
    let peer = nodes[0].address.clone();
    fs::remove_file(data_dir.join("identity")).unwrap();
    for more in [&[][..], &["--join", &peer]] {
        let why = refused(&nodes, 2, more);
        assert!(why.contains("`identity` is missing") && why.contains("recover --data-dir"), "{why}");
    }
    assert!(data_dir.join("log/00000001.log").try_exists().unwrap(), "its data was touched");

    // The rebuild is interrupted after the data was retired.
    let damaged = DamagedNode::open(&data_dir, Some(NodeName::new(&name(2)).unwrap())).unwrap();
    drop(damaged.retire().unwrap());
    let why = refused(&nodes, 2, &[]);
    assert!(why.contains("retired-1") && why.contains("--join"), "it would found a cluster: {why}");

    let address = nodes[2].address.clone();
    let rebuilt = recover(&data_dir, &["--name", &name(2), "--listen", &address, "--from-cluster", &peer]);
    assert!(rebuilt.status.success(), "{rebuilt:?}");
    nodes[2].restart(&[]);
    nodes[2].await_text(&["get", "note", "7"], "kept");
}

#[test]
fn a_member_that_lacks_a_part_of_its_data_is_rebuilt_from_its_peers() {
    let mut nodes = three_nodes();
    nodes[0].done(&["put", "note", r#"{"id":7,"text":"kept"}"#]);
    nodes[2].done("table create private --kind set --copy disc --local-content --field id:u64 --key id");
    nodes[2].done(&["put", "private", r#"{"id":41}"#]);
    let data_dir = nodes[2].data_dir.clone();
    let peer = nodes[0].address.clone();
    for (lost, is_joining) in [("log", false), ("tables.redb", false), ("log", true)] {
        nodes[2].kill();
        // An interrupted rejoin leaves the node's data in a folder of its own.
        let folder = match is_joining {
            true => DataDir::open(&data_dir).unwrap().retire_but_local_tables("rejoin").unwrap().path,
            false => data_dir.clone(),
        };
        fs::rename(folder.join(lost), tempfile::tempdir_in(nodes[2].dir()).unwrap().path().join(lost))
            .unwrap();

        let why = refused(&nodes, 2, &[]);
        assert!(
            why.contains(&format!("{lost} is missing")) && why.contains("recover --from-cluster"),
            "{why}"
        );
        if !is_joining {
            let survivor = said(&recover(&data_dir, &["--keep", &name(2), "--yes"]));
            assert!(survivor.contains(&format!("{lost} is missing")), "{survivor}");
        }

        let rebuilt =
            recover(&data_dir, &["--name", &name(2), "--listen", &nodes[2].address, "--from-cluster", &peer]);
        assert!(rebuilt.status.success(), "{rebuilt:?}");
        nodes[2].restart(&[]);
        nodes[2].await_text(&["get", "note", "7"], "kept");
        nodes[2].await_text("get private 41", "41");
    }
}

#[test]
fn a_node_without_peers_that_lacks_a_part_of_its_data_has_a_way_out() {
    let mut nodes = [NodeProcess::launch(&name(0), &[])];
    nodes[0].done("table create note --kind set --copy disc --field id:u64 --field text:string --key id");
    nodes[0].done(&["put", "note", r#"{"id":7,"text":"kept"}"#]);
    nodes[0].done("backup all.backup");
    let log = nodes[0].data_dir.join("log");

    nodes[0].kill();
    fs::remove_file(log.join("end")).unwrap();
    assert!(refused(&nodes, 0, &[]).contains("create an empty file"));
    fs::write(log.join("end"), "").unwrap();
    nodes[0].restart(&[]);
    nodes[0].await_text(&["get", "note", "7"], "kept");

    nodes[0].kill();
    fs::remove_dir_all(log).unwrap();
    assert!(refused(&nodes, 0, &[]).contains("an empty data directory, where `store-admin restore`"));
    nodes[0].lose_disk();
    nodes[0].restart(&[]);
    nodes[0].done("restore all.backup");
    nodes[0].await_text(&["get", "note", "7"], "kept");
}

#[test]
fn a_node_that_cannot_be_rebuilt_has_its_data_back() {
    let mut node = NodeProcess::launch(&name(0), &[]);
    node.kill();
    let failed = recover(&node.data_dir, &["--from-cluster", "127.0.0.1:1"]);
    assert_eq!(failed.status.code(), Some(1), "{failed:?}");
    assert!(said(&failed).contains("back as it was"), "{failed:?}");
    node.restart(&[]);
    node.until_done("table list");
}
