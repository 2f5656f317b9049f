//! Node processes behind links of 10 Mbit/s with a round trip of 200 ms.

use std::fs;
use std::time::Duration;

use tabularaft_processes::NodeProcess;
use tabularaft_tests::network::relay::{Pace, Relay};
use tabularaft_tests::{PATIENCE, wait_for_blocking};

/// Heartbeats much shorter than a round trip; elections that a busy machine does not start by itself.
const CONFIG: &str = "heartbeat_ms = 50\nelection_ms = 3000\nrecord_bytes_max = 8388608\n";
const LARGE_BYTES: usize = 4 << 20;

struct LeaderTerm {
    leader: String,
    term: u64,
}

fn leader_term(node: &NodeProcess) -> LeaderTerm {
    let status: serde_json::Value =
        serde_json::from_str(&node.done(&["cluster", "status", "--json"])).unwrap();
    LeaderTerm {
        leader: status["leader"].as_str().unwrap().to_owned(),
        term: status["term"].as_u64().unwrap(),
    }
}

#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn records_of_4_mib_travel_over_slow_links_while_the_leader_stays() {
    let dir = tempfile::tempdir().unwrap();

    let links: Vec<Relay> = (0..3).map(|_| Relay::start(Pace::FAST).unwrap()).collect();
    let founder = links[0].address().to_string();
    let nodes: Vec<NodeProcess> = (0..3)
        .map(|i| {
            let advertise = links[i].address().to_string();
            let mut more = vec!["--advertise", &advertise];
            if i > 0 {
                more.extend(["--join", &founder]);
            }
            let mut node = NodeProcess::new(i);
            node.address = links[i].listen().to_string();
            node.config = CONFIG.to_owned();
            node.restart(&more);
            node
        })
        .collect();
    let fields = ["--field", "k:string", "--field", "v:string", "--key", "k"];
    nodes[0].done(&[&["table", "create", "t", "--kind", "set", "--copy", "disc"], &fields[..]].concat());
    let before = leader_term(&nodes[0]);

    let slow = Pace::of(10, Duration::from_millis(200));
    links.iter().for_each(|link| link.set(slow));
    for (i, by) in [0, 1].into_iter().enumerate() {
        let record = dir.path().join("record.ndjson");
        fs::write(&record, format!("{{\"k\":\"{i}\",\"v\":\"{}\"}}\n", "x".repeat(LARGE_BYTES))).unwrap();
        nodes[by].done(&["--timeout", "60", "load", "t", record.to_str().unwrap()]);
    }
    let has_both = || nodes[2].done(&["scan", "t"]).len() > 2 * LARGE_BYTES;
    wait_for_blocking("the third node has both records", PATIENCE, has_both);
    let after = leader_term(&nodes[2]);
    assert_eq!((after.leader, after.term), (before.leader, before.term), "there was an election");
}
