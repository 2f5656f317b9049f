//! An empty node never poses as the cluster.

use std::io::{Read as _, Write as _};

use rustix::process::Signal;
use tabularaft_processes::{NodeProcess, assert_says, await_one_cluster, create_table, join_cluster, poll};

fn cluster_with_a_record(count: usize) -> Vec<NodeProcess> {
    let nodes = join_cluster(count);
    create_table(&nodes[0]);
    nodes[0].done(r#"put item {"id":7}"#);
    nodes
}

#[test]
fn a_founder_without_its_disk_rejoins_by_itself() {
    let mut nodes = cluster_with_a_record(3);
    nodes[0].lose_disk();
    nodes[0].restart(&[]);

    nodes[0].until_done("get item 7");
    await_one_cluster(&nodes);
}

#[test]
fn a_founder_without_its_disk_keeps_its_writes_for_the_operator_also_over_a_restart() {
    let mut nodes = cluster_with_a_record(3);
    nodes[1..].iter().for_each(|peer| peer.process().pause());
    nodes[0].lose_disk();
    nodes[0].restart(&[]);
    create_table(&nodes[0]);
    nodes[0].done(r#"put item {"id":8}"#);
    nodes[1..].iter().for_each(|peer| peer.process().signal(Signal::CONT));

    for _ in 0..2 {
        nodes[0].await_text("cluster status", "--on-local-data export");
        assert!(!nodes[0].admin(r#"put item {"id":9}"#).status.success());
        assert!(!nodes[0].admin("get item 8").status.success());
        nodes[0].done("get item 8 --read local");
        nodes[0].restart(&[]);
    }

    assert!(nodes[0].data_dir.join("exports/item.ndjson").is_file());
    nodes[0].until_done(&format!("cluster join {} --on-local-data export", nodes[1].address));
    assert_eq!(nodes[0].done("scan item"), "{\"id\":7}\n");
}

#[test]
fn a_founder_without_its_disk_stops_also_if_its_former_cluster_has_no_leader() {
    let mut nodes = cluster_with_a_record(2);
    nodes[0].lose_disk();
    nodes[0].restart(&[]);

    nodes[0].await_line("started without its data");
    assert!(!nodes[0].admin("--timeout 2 table create item --field id:u64 --key id").status.success());
}

#[test]
fn a_cluster_that_an_operator_has_formed_at_a_members_address_keeps_serving() {
    let mut nodes = cluster_with_a_record(3);
    nodes[0].lose_disk();
    nodes[0].restart(&["--form=never"]);
    nodes[0].done("cluster form");

    nodes[0].await_text("cluster status", "expects a member of cluster");
    nodes[0].until_done("table create own --field id:u64 --key id");
    assert!(!nodes[0].admin("get item 7").status.success());
}

const SCHEDULE: [&str; 2] = ["--backup-to=backups", "--backup-every=1s"];

#[test]
fn a_node_forms_a_cluster_at_a_new_location_and_none_beside_its_clusters_backups() {
    let mut node = NodeProcess::launch("n1@127.0.0.1", &SCHEDULE);
    node.await_line("ready name=");
    create_table(&node);
    node.done(r#"put item {"id":7}"#);
    node.await_text("backup-info backups --json", r#""records": 1"#);

    node.lose_disk();
    node.restart(&SCHEDULE);
    assert_says(&node.await_text("cluster status", "has backups"), &["ready no", "cluster form --from"]);
    node.done("cluster form --from backups");
    node.until_done("get item 7");
}

#[test]
fn a_founder_that_waits_beside_its_backups_rejoins_its_living_cluster() {
    let mut nodes = cluster_with_a_record(3);
    nodes[0].restart(&SCHEDULE);
    nodes[0].await_text("backup-info backups --json", r#""records": 1"#);

    nodes[0].lose_disk();
    nodes[0].restart(&SCHEDULE);
    nodes[0].until_done("get item 7");
}

#[test]
fn a_learner_does_not_keep_a_founder_without_its_disk_serving() {
    let mut nodes = cluster_with_a_record(3);
    nodes[1..].iter().for_each(|peer| peer.process().pause());
    nodes[0].lose_disk();
    nodes[0].restart(&[]);
    let learner = NodeProcess::launch("worker@127.0.0.1", &["--disposable", "--join", &nodes[0].address]);
    learner.await_line("ready name=");

    nodes[1..].iter().for_each(|peer| peer.process().signal(Signal::CONT));
    nodes[0].until_done("get item 7");
}

#[test]
fn a_node_waits_while_the_location_cannot_be_listed() {
    let mut node = NodeProcess::new(1);
    let location = node.dir().join("backups");
    std::fs::write(&location, "a file is no folder").unwrap();
    node.start_with(&SCHEDULE, "");
    node.await_text("cluster status", "may have backups");

    std::fs::remove_file(&location).unwrap();
    node.await_line("ready name=");
}

#[test]
fn a_node_that_has_left_works_but_gets_clients_only_when_an_operator_forms_a_cluster_there() {
    let mut nodes = join_cluster(2);
    let left = &mut nodes[1];
    left.done("cluster leave");

    for _ in 0..2 {
        left.restart(&["--http", "0"]);
        left.until_done("table create own --field id:u64 --key id");
        assert_says(&readiness(left), &["503", "has left its cluster"]);
    }
    left.done("cluster form");
    poll("the node is ready", || {
        Some(readiness(left)).filter(|it| it.contains(" 200 ")).ok_or(String::new())
    });
    left.done("table info own");
}

fn readiness(node: &NodeProcess) -> String {
    node.await_line("http=");
    let stdout = node.process().stdout();
    let address = stdout.split("http=http://").nth(1).unwrap().split_whitespace().next().unwrap();
    let (mut stream, mut answer) = (std::net::TcpStream::connect(address).unwrap(), String::new());
    stream.write_all(b"GET /readyz HTTP/1.0\r\n\r\n").unwrap();
    stream.read_to_string(&mut answer).unwrap();
    answer
}
