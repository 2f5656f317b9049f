//! Starts several nodes, and waits until they agree.

use std::collections::BTreeSet;

use tabularaft::admin::ClusterStatus;
use tabularaft::membership::Membership;

use super::node::{NodeProcess, poll};

/// Stopped nodes, numbered from 0.
pub fn on_loopback(count: usize) -> Vec<NodeProcess> {
    (0..count).map(NodeProcess::new).collect()
}

/// The flag that lists these nodes as seeds.
pub fn static_seeds(nodes: &[NodeProcess]) -> String {
    let addresses: Vec<&str> = nodes.iter().map(|node| node.address.as_str()).collect();
    format!("--discovery=static:{}", addresses.join(","))
}

/// A cluster that has formed from static seeds.
pub fn start_cluster(count: usize, config: &str) -> Vec<NodeProcess> {
    let mut nodes = on_loopback(count);
    let seeds = static_seeds(&nodes);
    for node in &mut nodes {
        node.start_with(&[&seeds, "--form=first-seed"], config);
    }
    await_one_cluster(&nodes);
    nodes
}

/// A cluster that the first node has founded and the others have joined. The names begin with `n1@127.0.0.1`.
pub fn join_cluster(count: usize) -> Vec<NodeProcess> {
    let mut nodes: Vec<NodeProcess> = Vec::new();
    for number in 1..=count {
        let join: Vec<&str> = nodes.iter().take(1).flat_map(|first| ["--join", &first.address]).collect();
        nodes.push(NodeProcess::launch(&format!("n{number}@127.0.0.1"), &join));
    }
    await_one_cluster(&nodes);
    nodes
}

/// Creates the disc table `item`, whose only field is the number `id`.
pub fn create_table(node: &NodeProcess) {
    node.done("table create item --kind set --copy disc --field id:u64 --key id");
}

/// Waits until each node lists exactly these nodes as up, at their present addresses and in the same order, and the
/// cluster has all its voters. Panics at once if two nodes are in different clusters.
pub fn await_one_cluster(nodes: &[NodeProcess]) -> Membership {
    await_ready(nodes);
    let expected: BTreeSet<_> = nodes.iter().map(|node| (node.name.as_str(), &node.address)).collect();
    let membership = poll("all nodes list each other as up", || {
        let mut views = nodes.iter().map(|node| node.json::<Membership>("cluster members"));
        let first = views.next().expect("there is a node");
        for view in views {
            assert_eq!(view.position.cluster_id(), first.position.cluster_id(), "there are two clusters");
            if view.members != first.members {
                return Err(format!("{view:?} differs from {first:?}"));
            }
        }
        let up: BTreeSet<_> = first.available(None).map(|up| (up.name.as_str(), &up.address)).collect();
        if up == expected && first.members.len() == nodes.len() {
            Ok(first)
        } else {
            Err(format!("{first:?}"))
        }
    });
    let may_fail = Some((nodes.len().min(5) as u32 - 1) / 2);
    for node in nodes {
        node.await_json("cluster status", |status: &ClusterStatus| {
            status.ready && status.may_fail == may_fail
        });
    }
    membership
}

/// Waits for the ready line of each node.
pub fn await_ready(nodes: &[NodeProcess]) {
    for node in nodes {
        node.await_line("ready name=");
    }
}

/// The leader, as the first node sees it.
pub fn leader_of(nodes: &[NodeProcess]) -> &NodeProcess {
    poll("one of the nodes leads", || {
        let ClusterStatus { leader, .. } = nodes.first().expect("there is a node").json("cluster status");
        let leader = leader.ok_or("none is known")?.to_string();
        nodes.iter().find(|node| node.name == leader).ok_or(leader)
    })
}

/// Short pauses of the discovery, for tests that count its attempts or need several.
pub const QUICK: &str = "[discovery]\nretry_ms = 100\nretry_max_ms = 400\nrefresh_ms = 1000\n";

/// Any run of white space in `text` counts as one space. With `--nocapture` the text is shown as an operator sees it.
#[track_caller]
pub fn assert_says(text: &str, parts: &[&str]) {
    println!("{text}");
    let words = text.split_whitespace().collect::<Vec<_>>().join(" ");
    for part in parts {
        assert!(words.contains(part), "{part:?} is not in {text}");
    }
}
