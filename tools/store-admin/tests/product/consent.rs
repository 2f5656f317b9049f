//! A command that loses data changes nothing without consent, and a command that loses nothing needs none.

use std::io::Write as _;
use std::process::Stdio;

use tabularaft_processes::{NodeProcess, assert_says, join_cluster};

fn create_with_two_records(node: &NodeProcess) {
    node.done("table create t --kind ordered-set --copy disc --field id:string --field n:u64 --key id");
    node.done(r#"put t {"id":"a","n":1}"#);
    node.done(r#"put t {"id":"b","n":1}"#);
}

/// The definition, the modes of the copies, and the records.
fn state(node: &NodeProcess) -> [Vec<u8>; 3] {
    let info: serde_json::Value =
        serde_json::from_slice(&node.admin("table info t --json").stdout).unwrap_or_default();
    let modes: String =
        info["copies"].as_array().into_iter().flatten().map(|copy| copy["mode"].to_string()).collect();
    [node.admin("table info t --definition").stdout, modes.into(), node.admin("scan t").stdout]
}

fn assert_needs_yes(node: &NodeProcess, line: &str) {
    let before = state(node);
    let mut command = node.command(line);
    let mut piped = command.stdin(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    // The command may have ended already.
    drop(piped.stdin.take().unwrap().write_all(b"y\nyes\n"));
    let output = piped.wait_with_output().unwrap();
    assert_eq!(output.status.code(), Some(1), "{line}");
    assert_says(&String::from_utf8_lossy(&output.stderr), &["nothing was changed", "--yes"]);
    assert_eq!(state(node), before, "{line}");

    node.done(&format!("{line} --yes"));
    assert_ne!(state(node), before, "{line}");
}

#[test]
fn each_loss_needs_yes_and_a_pipe_is_no_answer() {
    let node = join_cluster(1).remove(0);
    for line in [
        "table drop t",
        "table clear t",
        "delete t --prefix=",
        "delete t --from a",
        "delete t --to z",
        "delete t --where n=1",
        "table transform t --drop n",
        "table set t --ttl 1h",
        "table set t --copy ram",
        "copy-table t --to n1@127.0.0.1 --copy ram",
    ] {
        create_with_two_records(&node);
        assert_needs_yes(&node, line);
        node.admin("table drop t --yes");
    }
}

#[test]
fn a_command_that_loses_nothing_needs_no_consent() {
    let nodes = join_cluster(3);
    create_with_two_records(&nodes[0]);
    for line in [
        "delete t a",
        "delete t --prefix b --dry-run",
        "table transform t --add note:string?",
        "table set t --records-max 100",
        "table set t --copy disc-only",
        "copy-table t --to n2@127.0.0.1 --copy ram",
        "delete t b",
        "table set t --ttl 1h",
    ] {
        nodes[0].done(line);
    }
    nodes[2].done("cluster leave");
}

#[test]
fn the_last_copy_on_disk_goes_only_with_consent() {
    let voter = join_cluster(1).remove(0);
    let mut learner = NodeProcess::new(2);
    learner.start_with(&["--join", &voter.address], "voter = false");
    learner.await_line("ready name=");
    create_with_two_records(&voter);
    learner.until_done("get t b");
    voter.done("copy-table t --to n1@127.0.0.1 --copy ram");

    assert_says(&learner.refused("cluster leave"), &["--yes"]);
    assert_says(&voter.refused(&format!("cluster remove {} --live", learner.name)), &["--yes"]);
    assert_needs_yes(&voter, &format!("del-copy t --on {}", learner.name));
}

#[test]
fn a_read_only_table_is_not_dropped() {
    let node = join_cluster(1).remove(0);
    create_with_two_records(&node);
    node.done("table set t --read-only on");

    assert_says(&node.refused("table drop t --yes"), &["read-only"]);
    assert_eq!(node.done("scan t --count"), "2\n");
}
