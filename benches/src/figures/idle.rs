//! Counts how often the threads of idle nodes are woken, and fails if a node exceeds its budget.
//!
//! One line per node: context switches per second, voluntary and not, of all threads of its process. An optimised
//! build has somewhat fewer.

use std::collections::BTreeMap;

use compare_lines::process::Process;
use tabularaft::CopyMode;

use super::{Scale, pause};
use crate::Failure;
use crate::cluster::{Cluster, NODES, on_items};

/// Context switches per second that a node may need: alone, following, and leading three nodes. The probes of the
/// failure detector are included: one a second to and from each peer.
const BUDGETS: [(&str, f64); 3] = [("single node", 10.0), ("follower", 25.0), ("leader", 60.0)];

/// Threads for blocking work end after 10 seconds.
const SETTLE_SECONDS: f64 = 12.0;

pub(super) async fn take(scale: &Scale) -> Result<(), Failure> {
    let seconds = scale.seconds.unwrap_or(20) as f64;
    let mut cluster = Cluster::form(&scale.dir, &std::env::current_exe()?, None, CopyMode::Disc, 0).await?;
    let mut single = cluster.start(NODES).await?;
    single.order(&on_items("create", 0).with("copy", CopyMode::Disc)).await?;
    let leader = cluster.leader().await?;
    pause(SETTLE_SECONDS).await;
    let member = |number: usize| cluster.nodes.get(&(number % NODES)).ok_or("a node does not run");
    let nodes = [&single, member(leader + 1)?, member(leader)?];
    let mut before = Vec::new();
    for node in nodes {
        before.push(context_switches(node)?);
    }
    pause(seconds).await;
    let mut is_within = true;
    for ((node, before), (name, budget)) in nodes.into_iter().zip(before).zip(BUDGETS) {
        let after = context_switches(node)?;
        let since = |(thread, count): (&u64, &u64)| count - before.get(thread).copied().unwrap_or(0);
        let per_second = after.iter().map(since).sum::<u64>() as f64 / seconds;
        is_within &= per_second <= budget;
        println!("{name:<12} {per_second:>7.1} switches/s, budget {budget}");
    }
    if cluster.leader().await? != leader {
        return Err("another node leads now; run it again".into());
    }
    if is_within { Ok(()) } else { Err("a node exceeds its budget".into()) }
}

/// The context switches of each thread of the process, by its id, voluntary and not.
fn context_switches(node: &Process) -> Result<BTreeMap<u64, u64>, Failure> {
    let mut switches = BTreeMap::new();
    for thread in std::fs::read_dir(format!("/proc/{}/task", node.id()?))? {
        let thread = thread?;
        // A thread may end between the two reads.
        let Ok(status) = std::fs::read_to_string(thread.path().join("status")) else { continue };
        let counts = status.lines().filter_map(|line| line.split_once("ctxt_switches:"));
        let count = counts.filter_map(|(_, count)| count.trim().parse::<u64>().ok()).sum();
        switches.insert(thread.file_name().to_string_lossy().parse()?, count);
    }
    Ok(switches)
}
