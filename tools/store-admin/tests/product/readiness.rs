//! The status of a node without contact to a leader that has a majority.

use serde_json::Value;
use tabularaft_processes::{NodeProcess, join_cluster};

/// No process listens here.
const NOWHERE: &str = "127.0.0.1:1";

/// The first status of this node of which `is_so` holds.
fn status_when(node: &NodeProcess, is_so: impl Fn(&Value) -> bool) -> Value {
    node.await_json("cluster status", is_so)
}

fn name(number: usize) -> String {
    format!("n{}@127.0.0.1", number + 1)
}

fn row(status: &Value, number: usize) -> &Value {
    status["nodes"].as_array().unwrap().iter().find(|node| node["name"] == name(number)).unwrap()
}

fn why(status: &Value) -> &str {
    status["not_ready"]["why"].as_str().unwrap_or_default()
}

#[test]
fn a_follower_that_its_leader_cannot_reach_is_not_ready_and_does_not_know_its_lag() {
    let mut nodes = join_cluster(3);
    let leader = nodes[0].json::<Value>("cluster status")["leader"].clone();
    let follower = (0..3).find(|number| leader != name(*number)).unwrap();
    nodes[follower].kill();
    nodes[follower].restart(&["--advertise", NOWHERE]);
    // A node that takes a second to answer is `unreachable` in that status.
    let status = status_when(&nodes[follower], |status| {
        why(status).contains("does not reach this node")
            && (0..3).all(|number| row(status, number)["state"] == "running")
    });
    assert_eq!(status["ready"], false);
    assert!(why(&status).contains(NOWHERE), "it names the address at which it cannot be reached: {status:#}");
    for number in 0..3 {
        assert_eq!(row(&status, number)["lag"], Value::Null, "{status:#}");
    }
    let refused = nodes[follower].refused(&["cluster", "status", "--require-ready"]);
    assert!(refused.contains("is not ready: no heartbeat from the leader"), "{refused}");
    let text = nodes[follower].done(&["cluster", "status"]);
    assert!(text.contains("unknown"), "{text}");
}

/// EK-4, EK-18, EM-4
#[test]
fn a_follower_without_a_majority_is_not_ready_and_its_status_is_an_answer_all_the_same() {
    let mut nodes = join_cluster(3);
    nodes[0].done(&["cluster", "status", "--require-ready"]);
    nodes[1].kill();
    nodes[2].kill();
    // A killed node is `unreachable` until a connection to it is refused.
    let status =
        status_when(&nodes[0], |status| status["ready"] == false && row(status, 1)["state"] == "stopped");
    assert!(why(&status).starts_with("no leader"), "{status:#}");
    assert_eq!(status["leader"], Value::Null);
    assert_eq!(row(&status, 0)["lag"], Value::Null);
    let refused = nodes[0].refused(&["cluster", "status", "--require-ready"]);
    assert!(refused.contains("waiting for n2@127.0.0.1, n3@127.0.0.1"), "{refused}");
    // A line is printed for the supervisor of the process, even before there is a leader.
    nodes[0].kill();
    nodes[1].restart(&[]);
    let waiting = nodes[1].first_line();
    assert!(waiting.starts_with("waiting for n1@127.0.0.1, n3@127.0.0.1: no leader"), "{waiting}");
}
