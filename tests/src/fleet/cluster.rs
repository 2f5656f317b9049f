//! Starts several nodes, and waits until they agree.

use std::collections::BTreeSet;

use tabularaft::Membership;
use tabularaft::admin::ClusterStatus;

use super::node::{FleetNode, poll};

/// Stopped nodes, numbered from 0.
pub fn on_loopback(count: usize) -> Vec<FleetNode> {
    (0..count).map(FleetNode::new).collect()
}

/// The flag that lists these nodes as seeds.
pub fn static_seeds(nodes: &[FleetNode]) -> String {
    let addresses: Vec<&str> = nodes.iter().map(|node| node.address.as_str()).collect();
    format!("--discovery=static:{}", addresses.join(","))
}

/// A cluster that has formed from static seeds.
pub fn start_cluster(count: usize, config: &str) -> Vec<FleetNode> {
    let mut nodes = on_loopback(count);
    let seeds = static_seeds(&nodes);
    for node in &mut nodes {
        node.start_with(&[&seeds, "--form=first-seed"], config);
    }
    await_one_cluster(&nodes);
    nodes
}

/// Waits until each node lists exactly these nodes as up, at their present addresses and in the same order, and the
/// cluster has all its voters. Panics at once if two nodes are in different clusters.
pub fn await_one_cluster(nodes: &[FleetNode]) -> Membership {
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

pub(super) fn await_ready(nodes: &[FleetNode]) {
    for node in nodes {
        node.await_line("ready name=");
    }
}

/// The leader, as the first node sees it.
pub fn leader_of(nodes: &[FleetNode]) -> &FleetNode {
    poll("one of the nodes leads", || {
        let ClusterStatus { leader, .. } = nodes.first().expect("there is a node").json("cluster status");
        let leader = leader.ok_or("none is known")?.to_string();
        nodes.iter().find(|node| node.name == leader).ok_or(leader)
    })
}
