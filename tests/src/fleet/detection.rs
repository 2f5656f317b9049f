//! What the failure detector makes of a node that hangs, and of one that is starved.

use std::time::{Duration, Instant};

use rustix::process::Signal;
use tabularaft::admin::AdminClient;
use tabularaft::membership::Reachability;
use tabularaft_processes::{NodeProcess, await_one_cluster, create_table, leader_of};

use super::throttle::{self, CpuQuota};
use super::writer::{Writer, block_on};
use crate::wait::PATIENCE;

const SAMPLE_EVERY: Duration = Duration::from_millis(20);

/// How fast the other nodes noticed a hang, and its end.
#[derive(Debug)]
pub struct HangReport {
    /// From SIGSTOP until the node was unreachable to all.
    pub unreachable_after: Duration,
    /// From SIGCONT until it was reachable to all.
    pub reachable_after: Duration,
}

/// Stops one of the nodes for `length`, and at least until it is unreachable to all. Checks that it returns as the
/// same incarnation, and accuses nobody then.
pub fn hang(nodes: &[NodeProcess], hung: &NodeProcess, length: Duration) -> HangReport {
    let before = await_one_cluster(nodes).members;
    await_all_links(nodes);
    let events = event_count(hung);
    let until_all_see = |signal, is_unreachable| {
        let began = Instant::now();
        hung.process().signal(signal);
        for node in nodes.iter().filter(|node| node.name != hung.name) {
            sample_until(node, PATIENCE, |seen| {
                seen.unreachable.iter().any(|name| name.as_str() == hung.name) == is_unreachable
            });
        }
        began.elapsed()
    };
    let unreachable_after = until_all_see(Signal::STOP, true);
    std::thread::sleep(length.saturating_sub(unreachable_after));
    let reachable_after = until_all_see(Signal::CONT, false);
    await_all_links(nodes);
    assert_eq!(await_one_cluster(nodes).members, before);
    assert_eq!(event_count(hung), events, "the hung node has reported a member as unreachable");
    HangReport { unreachable_after, reachable_after }
}

/// What a healthy node saw while another one was starved.
#[derive(Debug, Default)]
pub struct StarveReport {
    /// Whether a cgroup was used, and not signals.
    pub by_cgroup: bool,
    /// How often the matrix was read.
    pub samples: usize,
    /// How often the starved node suspected a member there.
    pub suspecting: usize,
    /// How often it was unreachable itself.
    pub unreachable: usize,
    /// How many writes the cluster took.
    pub writes: usize,
}

/// Starves a follower under write load, by a cgroup if that is wanted and possible. Checks that it reports no member
/// as unreachable, that no write fails, and that no member changes.
pub fn starve(nodes: &[NodeProcess], length: Duration, wants_cgroup: bool) -> StarveReport {
    let before = await_one_cluster(nodes).members;
    let leader = leader_of(nodes);
    let starved = nodes.iter().find(|node| node.name != leader.name).expect("there is a follower");
    let name = starved.member().name;
    create_table(leader);
    await_all_links(nodes);
    let (events, writer) = (event_count(starved), Writer::start(leader));
    let quota = wants_cgroup.then(|| CpuQuota::impose(starved.process())).flatten();
    let mut report = StarveReport { by_cgroup: quota.is_some(), ..StarveReport::default() };
    let began = Instant::now();
    let mut observe = || {
        sample_until(leader, length + PATIENCE, |seen| {
            let links = seen.observers.get(&name);
            report.samples += 1;
            report.suspecting +=
                usize::from(links.is_some_and(|links| links.values().any(|answers| !answers)));
            report.unreachable += usize::from(seen.unreachable.contains(&name));
            began.elapsed() >= length
        });
    };
    match quota {
        Some(_quota) => observe(),
        None => throttle::with_signals(starved.process(), observe),
    }
    report.writes = writer.stop().len();
    assert_eq!(event_count(starved), events, "the starved node has reported a member as unreachable");
    assert_eq!(await_one_cluster(nodes).members, before);
    report
}

/// Waits until each node knows that all probes are answered. Up to ten nodes all watch each other.
fn await_all_links(nodes: &[NodeProcess]) {
    for node in nodes {
        sample_until(node, PATIENCE, |seen| {
            let answered = seen.observers.values().flatten().filter(|(_, answers)| **answers);
            answered.count() == nodes.len() * (nodes.len() - 1)
        });
    }
}

fn event_count(node: &NodeProcess) -> u64 {
    node.json::<Reachability>("cluster reachability").sequence
}

/// Uses one connection: a process for each sample would distort the times.
fn sample_until(node: &NodeProcess, within: Duration, mut is_done: impl FnMut(&Reachability) -> bool) {
    let began = Instant::now();
    block_on(async {
        let client = AdminClient::connect(&node.address, None, PATIENCE).await.expect("the node runs");
        loop {
            let seen = client.reachability().await.expect("the node answers");
            if is_done(&seen) {
                return;
            }
            assert!(began.elapsed() < within, "{} still sees {seen:?}", node.name);
            tokio::time::sleep(SAMPLE_EVERY).await;
        }
    });
}
