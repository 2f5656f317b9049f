//! A node, a typed client or a `store-admin` that meets the other protocol says so. Today's side names the steps.

use std::path::Path;
use std::process::Command;

use tabularaft::remote::Client;
use tabularaft_processes::{NodeProcess, OwnedChild, QUICK, assert_says, poll};
use tabularaft_tests::releases::program;

use super::mixed::{cluster_of, released, start_as, todays};

const CAUSE: &str = "protocol version";
const STEPS: &str = "stop all nodes";

fn single(number: usize, program: &Path) -> NodeProcess {
    let mut node = NodeProcess::of_program(number, program);
    node.restart(&["--http", "0"]);
    node
}

fn url(node: &NodeProcess) -> String {
    node.first_line().rsplit_once("http=").unwrap().1.to_owned()
}

#[test]
#[ignore = "`cargo xtask upgrade` runs it"]
fn a_store_admin_of_either_version_says_why_it_cannot_operate_a_node_of_the_other() {
    let mut old = single(0, &released());
    old.operator = todays();
    assert_says(&old.refused("cluster status --timeout 3"), &[CAUSE, STEPS]);
    assert_says(&old.refused(&format!("cluster status --node {}", url(&old))), &["version", STEPS]);

    let mut new = single(1, &todays());
    let token = new.done("token create ops --role read");
    new.operator = released();
    assert_says(&new.refused("cluster status --timeout 3"), &[CAUSE]);
    let mut over_http = new.command(&format!("cluster status --node {}", url(&new)));
    let refusal = over_http.env("STORE_TOKEN", token.trim()).output().unwrap();
    assert_says(&String::from_utf8_lossy(&refusal.stderr), &["version"]);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "`cargo xtask upgrade` runs it"]
async fn a_typed_client_of_either_version_says_why_it_cannot_use_a_node_of_the_other() {
    let (old, new) = (single(0, &released()), single(1, &todays()));
    let refusal = Client::connect([&old.address], None).await.unwrap_err();
    assert_says(&refusal.to_string(), &[CAUSE, STEPS]);
    let token = old.done("token create shop --role write");
    let refusal = tabularaft_http::connect(&url(&old), Some(token.trim())).await.unwrap_err();
    assert_says(&refusal.to_string(), &["version", STEPS]);

    for (node, outcome) in [(&old, "connected"), (&new, CAUSE)] {
        let mut client =
            OwnedChild::spawn(Command::new(program("RELEASE_CLIENT")).arg(&node.address)).unwrap();
        client.await_exit();
        assert_says(&client.stdout(), &[outcome]);
    }
}

#[test]
#[ignore = "`cargo xtask upgrade` runs it"]
fn a_new_node_of_either_version_says_why_it_cannot_join_the_other() {
    for (member, joining, words) in [(released(), todays(), STEPS), (todays(), released(), CAUSE)] {
        let member = single(0, &member);
        let mut joiner = NodeProcess::of_program(1, &joining);
        joiner.start_with(&["--join", &member.address], QUICK);
        joiner.await_line(CAUSE);
        joiner.await_line(words);
        assert!(!joiner.process().stdout().contains("ready name="));
    }
}

#[test]
#[ignore = "`cargo xtask upgrade` runs it"]
fn an_upgraded_member_names_the_steps_in_its_log_and_in_its_status() {
    let mut nodes = cluster_of(&released());
    nodes[0].stop();
    start_as(&mut nodes[0], &todays());

    nodes[0].await_line(STEPS);
    nodes[0].await_text("cluster status", CAUSE);
    let status = nodes[0].done("cluster status");
    assert_says(&status, &[STEPS, "finish or undo the upgrade"]);
    assert!(!status.contains("settings") && !status.contains("store-admin recover"), "{status}");
    assert!(!nodes[0].admin("cluster status --require-ready").status.success());
    poll("a node of the release logs the cause", || {
        let has_logged = nodes[1..].iter().any(|node| node.process().output().contains(CAUSE));
        has_logged.then_some(()).ok_or_else(String::new)
    });
}
