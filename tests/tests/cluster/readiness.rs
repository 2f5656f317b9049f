//! The status of a node without contact to a leader that has a majority.

use std::time::{Duration, Instant};

use serde_json::Value;
use tabularaft_tests::process::NodeProcess;
use tempfile::TempDir;

const ANY_PORT: &str = "127.0.0.1:0";
/// No process listens here.
const NOWHERE: &str = "127.0.0.1:1";
const PATIENCE: Duration = Duration::from_secs(60);

struct Cluster {
    dir: TempDir,
    nodes: Vec<NodeProcess>,
}

impl Cluster {
    fn start() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let mut cluster = Self { dir, nodes: Vec::new() };
        for number in 0..3 {
            let peer = cluster.nodes.first().map(|node| node.address.clone());
            let join: Vec<&str> = peer.iter().flat_map(|peer| ["--join", peer.as_str()]).collect();
            let node = cluster.launch(number, ANY_PORT, &join);
            cluster.nodes.push(node);
        }
        (0..3).for_each(|number| drop(cluster.until(number, |status| status["ready"] == true)));
        cluster
    }

    fn launch(&self, number: usize, listen: &str, more: &[&str]) -> NodeProcess {
        NodeProcess::start(&name(number), &self.dir.path().join(name(number)), listen, more)
    }

    fn status(&self, number: usize) -> Value {
        serde_json::from_str(&self.nodes[number].done(&["cluster", "status", "--json"])).unwrap()
    }

    /// The first status of this node of which `is_so` holds.
    fn until(&self, number: usize, is_so: impl Fn(&Value) -> bool) -> Value {
        let deadline = Instant::now() + PATIENCE;
        loop {
            let status = self.status(number);
            if is_so(&status) {
                return status;
            }
            assert!(Instant::now() < deadline, "{} still says {status:#}", name(number));
            std::thread::sleep(Duration::from_millis(50));
        }
    }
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
    let mut cluster = Cluster::start();
    let leader = cluster.status(0)["leader"].clone();
    let follower = (0..3).find(|number| leader != name(*number)).unwrap();
    let address = cluster.nodes[follower].address.clone();
    cluster.nodes[follower].kill();
    cluster.nodes[follower] = cluster.launch(follower, &address, &["--advertise", NOWHERE]);
    let status = cluster.until(follower, |status| why(status).contains("does not reach this node"));
    assert_eq!(status["ready"], false);
    assert!(why(&status).contains(NOWHERE), "it names the address at which it cannot be reached: {status:#}");
    for number in 0..3 {
        assert_eq!(row(&status, number)["state"], "running", "{status:#}");
        assert_eq!(row(&status, number)["lag"], Value::Null, "{status:#}");
    }
    let refused = cluster.nodes[follower].refused(&["cluster", "status", "--require-ready"]);
    assert!(refused.contains("is not ready: no heartbeat from the leader"), "{refused}");
    let text = cluster.nodes[follower].done(&["cluster", "status"]);
    assert!(text.contains("unknown"), "{text}");
}

/// EK-4, EK-18, EM-4
#[test]
fn a_follower_without_a_majority_is_not_ready_and_its_status_is_an_answer_all_the_same() {
    let mut cluster = Cluster::start();
    cluster.nodes[0].done(&["cluster", "status", "--require-ready"]);
    cluster.nodes[1].kill();
    cluster.nodes[2].kill();
    let status = cluster.until(0, |status| status["ready"] == false);
    assert!(why(&status).starts_with("no leader"), "{status:#}");
    assert_eq!(status["leader"], Value::Null);
    assert_eq!(row(&status, 0)["lag"], Value::Null);
    assert_eq!(row(&status, 1)["state"], "stopped");
    let refused = cluster.nodes[0].refused(&["cluster", "status", "--require-ready"]);
    assert!(refused.contains("waiting for n2@127.0.0.1, n3@127.0.0.1"), "{refused}");
    // A line is printed for the supervisor of the process, even before there is a leader.
    let address = cluster.nodes[1].address.clone();
    cluster.nodes[0].kill();
    cluster.nodes[1] = cluster.launch(1, &address, &[]);
    let waiting = &cluster.nodes[1].first_line;
    assert!(waiting.starts_with("waiting for n1@127.0.0.1, n3@127.0.0.1: no leader"), "{waiting}");
}
