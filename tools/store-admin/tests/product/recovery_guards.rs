//! What `recover --keep` checks before it writes, and that it writes nothing until then.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use rustix::process::Signal;
use serde_json::Value;
use tabularaft::recover::Survivor;
use tabularaft_processes::{
    NodeProcess, assert_says, await_one_cluster, create_table, join_cluster, leader_of, on_loopback,
};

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

fn names(members: &Value) -> Vec<&str> {
    members.as_array().unwrap().iter().map(|member| member["name"].as_str().unwrap()).collect()
}

#[test]
fn a_member_that_refuses_the_secret_has_answered_and_a_closed_port_or_another_cluster_has_not() {
    let mut nodes = on_loopback(3);
    let (secret, founder) = (nodes[2].dir().join("secret"), nodes[0].address.clone());
    nodes[2].done("secret new secret");
    nodes[2].done("secret new wrong");
    for (at, node) in nodes.iter_mut().enumerate() {
        node.secret_file = Some(secret.clone());
        node.restart(&["--join", &founder][..if at == 0 { 0 } else { 2 }]);
    }
    await_one_cluster(&nodes);
    let [first, second, survivor] = &mut nodes[..] else { unreachable!() };
    survivor.kill();
    survivor.secret_file = None;

    for flag in ["", "--secret-file wrong", "--secret-file absent"] {
        let refusal = survivor.refused(&keep(survivor, &format!("--yes {flag}")));
        assert_says(&refusal, &["may still work", "--secret-file", "--ignore-live-majority"]);
        assert!(json_report(survivor, &keep(survivor, flag))["refusal"].is_string());
    }
    assert_says(&survivor.refused(&keep(survivor, "--yes --secret-file secret")), &["leads a majority"]);

    first.kill();
    let members = json_report(survivor, &keep(survivor, ""))["members"].take();
    assert_eq!(
        (names(&members["silent"]), names(&members["refusing"])),
        (vec![&*first.name], vec![&*second.name])
    );

    second.lose_disk();
    second.restart(&[]);
    let line = keep(survivor, "--secret-file secret");
    assert_says(&report(survivor, &line), &["does not answer", "is not in this cluster"]);

    // The status prints the command without a secret.
    second.kill();
    let done = survivor.done(&keep(survivor, "--yes"));
    for lost in [first, second] {
        assert_says(&done, &[&format!("{} at {} does not answer", lost.name, lost.address)]);
    }
}

#[test]
fn a_copy_of_the_files_of_a_running_leader_is_refused() {
    for count in [1, 3] {
        let nodes = join_cluster(count);
        let leader = leader_of(&nodes);
        let drill = NodeProcess::new(9);

        leader.process().pause();
        copy_folder(&leader.data_dir, &drill.data_dir);
        leader.process().signal(Signal::CONT);
        leader.until_done("cluster status --require-ready");

        assert_says(&drill.refused(&keep(leader, "--yes")), &["leads a majority"]);
        drill.done(&keep(leader, "--yes --ignore-live-majority"));
    }
}

pub(crate) fn copy_folder(from: &Path, to: &Path) {
    fs::create_dir(to).unwrap();
    for entry in fs::read_dir(from).unwrap().map(Result::unwrap) {
        match entry.file_type().unwrap().is_dir() {
            true => copy_folder(&entry.path(), &to.join(entry.file_name())),
            false => drop(fs::copy(entry.path(), to.join(entry.file_name())).unwrap()),
        }
    }
}
