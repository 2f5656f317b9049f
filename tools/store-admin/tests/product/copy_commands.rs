//! What `copy-table` tells the operator before, during and after a copy.

use rustix::process::Signal;
use serde_json::{Value, json};
use tabularaft_processes::{NodeProcess, OwnedChild, assert_says, join_cluster};

/// A voter with an indexed table, and a learner without the table.
fn voter_and_learner() -> (NodeProcess, NodeProcess) {
    let voter = join_cluster(1).remove(0);
    let mut learner = NodeProcess::new(1);
    learner.name = "n2@127.0.0.1".to_owned();
    learner.start_with(&["--join", &voter.address], "voter = false");
    learner.await_line("ready name=");

    voter.done("table create t --copy disc-only --field id:u64 --field size:u64 --key id --index size --stored-indexes");
    voter.done("del-copy t --on n2@127.0.0.1");
    let records: Vec<_> = (0..5_000).map(|id| json!({"id": id, "size": id}).to_string()).collect();
    std::fs::write(voter.dir().join("t.ndjson"), records.join("\n")).unwrap();
    voter.done("load t t.ndjson");
    (voter, learner)
}

#[test]
fn a_dry_run_changes_nothing_and_a_copy_ends_with_its_index() {
    let (voter, learner) = voter_and_learner();

    let plan: Value = voter.json("copy-table t --to n2@127.0.0.1 --dry-run");
    assert_eq!(plan["records"], 5_000);
    assert!((1..2 << 20).contains(&plan["memory_needed_bytes"].as_u64().unwrap()), "only buffers: {plan}");
    assert!(plan["disk_needed_bytes"].as_u64() > plan["bytes"].as_u64(), "{plan}");
    let plan = voter.done("copy-table t --to n1@127.0.0.1 --copy ram --dry-run");
    assert_says(
        &plan,
        &["from disc-only to ram", "5,000 records", "would be on the disk of no running member"],
    );
    assert_eq!(voter.json::<Value>("table info t")["copies"].as_array().unwrap().len(), 1);

    let result: Value = voter.json("copy-table t --to n2@127.0.0.1");
    assert_eq!((&result["source"], &result["compared_with"]), (&json!(voter.name), &json!([voter.name])));
    assert!(!learner.done("index list t").contains("building"));
}

#[test]
fn after_ctrl_c_and_after_an_error_the_command_says_how_to_cancel() {
    let (voter, mut learner) = voter_and_learner();
    learner.kill();

    let mut copying = OwnedChild::spawn(&mut voter.command("copy-table t --to n2@127.0.0.1")).unwrap();
    voter.await_text("table info t", "n2@127.0.0.1");
    copying.signal(Signal::INT);
    copying.await_exit();
    assert_says(&copying.stderr(), &["continues", "`store-admin del-copy t --on n2@127.0.0.1`"]);

    let error = voter.admin("copy-table t --to n2@127.0.0.1 --copy disc");
    let error = String::from_utf8(error.stderr).unwrap();
    assert_says(&error, &["stays ordered", "`store-admin copy-table t --to n2@127.0.0.1 --copy disc-only`"]);
    assert!(!error.contains("del-copy"), "{error}");
}

#[test]
fn an_order_that_is_refused_as_planned_says_nothing_about_a_running_copy() {
    let voter = join_cluster(1).remove(0);
    voter.done("table create t --copy disc --field id:u64 --key id");

    let refusal = voter.refused("copy-table t --to n9@127.0.0.1");
    assert!(refusal.contains("n9@127.0.0.1") && !refusal.contains("continue"), "{refusal}");
}

#[test]
fn the_deletion_of_a_copy_that_is_not_there_says_so() {
    let (voter, _learner) = voter_and_learner();
    let delete = || {
        let output = voter.admin("del-copy t --on n2@127.0.0.1");
        assert_eq!(String::from_utf8(output.stdout).unwrap(), "n2@127.0.0.1 no longer holds t\n");
        String::from_utf8(output.stderr).unwrap()
    };

    assert_says(&delete(), &["note: nothing was deleted: n2@127.0.0.1 had no copy of t"]);
    voter.done("copy-table t --to n2@127.0.0.1");
    assert!(!delete().contains("nothing was deleted"));
}
