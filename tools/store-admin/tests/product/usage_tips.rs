//! A natural mistake on the command line gets a tip that names the solution.

use tabularaft::Node;
use tabularaft_processes::{NodeProcess, assert_says, join_cluster};

/// What the command prints on stderr when it ends with the exit code for wrong usage.
fn wrong_usage(node: &NodeProcess, line: &str) -> String {
    let output = node.admin(line);
    let said = String::from_utf8(output.stderr).unwrap();
    assert_eq!(output.status.code(), Some(2), "{line}: {said}");
    said
}

#[test]
fn an_unknown_command_or_flag_leads_to_the_one_that_was_meant() {
    let node = join_cluster(1).remove(0);
    for (line, tip) in [
        ("status", "`store-admin cluster status`: "),
        ("node status", "`store-admin cluster status`: "),
        ("drain", "`store-admin node drain`: "),
        ("create t", "`store-admin table create`: "),
        ("create-table t", "`store-admin table create`: "),
        ("list tables", "`store-admin table list`: "),
        ("table copy t", "`store-admin copy-table`: "),
        ("table scan t", "`store-admin scan`: "),
        ("copy-table t --to n2@h --mode ram", "`--copy <MODE>`: "),
        ("table create t --mode=ram", "`--copy <MODE>`: "),
        ("table set t --mode ram", "`--copy <MODE>`: "),
        ("move-copy t --mode ram", "--from <NAME@HOST> --to <NAME@HOST>"),
    ] {
        let said = wrong_usage(&node, line);
        assert!(said.contains(tip) && !said.contains("--node"), "{line}: {said}");
    }

    assert_says(&wrong_usage(&node, "table list --nod h:1"), &["'--node'"]);
}

#[test]
fn a_text_that_is_no_name_of_a_member_is_answered_with_the_members() {
    let mut node = join_cluster(1).remove(0);
    let (name, address) = (node.name.clone(), node.address.clone());
    let meant = format!("write {name} for the member at {address}");
    let all = format!("the members are {name} at {address}");

    for command in [
        "copy-table t --to",
        "copy-table t --to n2@h --from",
        "move-copy t --from n2 --to",
        "del-copy t --on",
        "cluster remove",
        "cluster promote",
        "cluster demote",
        "cluster transfer-leader",
        "singletons move s --to",
    ] {
        assert_says(&wrong_usage(&node, &format!("{command} n9")), &[&all]);
    }
    for typed in [name.split('@').next().unwrap(), &address] {
        assert_says(&wrong_usage(&node, &format!("copy-table t --to {typed}")), &[&meant, &all]);
    }

    // A new node's own name is not chosen among the members.
    assert!(!wrong_usage(&node, "node run --name n9 --listen 127.0.0.1:0 --diskless").contains("members"));

    node.kill();
    assert_says(
        &wrong_usage(&node, "del-copy t --on n9"),
        &["`store-admin cluster status` lists the members"],
    );
}

#[test]
fn a_copy_that_exists_already_is_reported_as_no_change() {
    let node = join_cluster(1).remove(0);
    node.done("table create t --copy disc --field id:u64 --key id");
    let copy = |mode: &str| {
        let output = node.admin(format!("copy-table t --to {} --copy {mode}", node.name).as_str());
        assert!(output.status.success(), "{output:?}");
        assert_says(&String::from_utf8(output.stdout).unwrap(), &[&format!("holds t as {mode}"), "verified"]);
        String::from_utf8(output.stderr).unwrap()
    };

    assert_says(&copy("disc"), &["note: nothing has changed", "already held t as disc"]);
    assert!(!copy("disc-only").contains("nothing has changed"));
}

#[tokio::test]
async fn a_join_without_a_port_says_that_the_port_is_missing() {
    for peer in ["a@localhost", "localhost"] {
        // A learner, because the copy hook of `embedded.rs` skips a table at times.
        let learner = Node::builder("n1@localhost").disposable().listen("127.0.0.1:0");
        let error = learner.join(peer).start().await.unwrap_err().to_string();
        assert_says(&error, &["localhost has no port; write HOST:PORT, such as localhost:7100"]);
    }
}
