//! `failover_<table>_<who>_<what>`: one node is killed, paused or cut off while callers write on the other two;
//! the longest time in which none of the callers of a node had a write acknowledged, of the node where that was
//! longest. `…_back`: the same while the node returns. `failover_deposed`: how often a returning node deposed a
//! working leader. Each node has a machine of its own if the system has network namespaces; otherwise all are on
//! loopback, and no node can be cut off.

use std::time::Duration;

use rustix::process::Signal;
use tabularaft::CopyMode;
use tabularaft_processes::network::namespaces::Machines;

use super::{Scale, pause};
use crate::Failure;
use crate::cluster::{Cluster, NODES, Role, WriteFigures, catch_up, signal};
use crate::report;

const CALLERS: usize = 4;
/// How long the callers write before the fault, and after the node has returned.
const AROUND_SECONDS: f64 = 0.7;
/// The minimum duration of a fault: longer than the election timeout of the node itself.
const AWAY_SECONDS: u64 = 4;

/// The fault of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fault {
    /// SIGKILL.
    Killed,
    /// SIGSTOP.
    Paused,
    /// No packet from it or to it arrives.
    CutOff,
}

/// The figures of one fault.
struct Seen {
    gap_ms: f64,
    gap_back_ms: f64,
    deposed: bool,
}

pub(super) async fn take(scale: &Scale) -> Result<(), Failure> {
    let mut deposed = 0;
    for mode in [CopyMode::Ram, CopyMode::Disc] {
        let machines = Machines::start(NODES as u8);
        if let Err(why) = &machines {
            report::step(format!("no network namespaces, so nobody is cut off: {why}"));
        }
        let mut faults = vec![Fault::Killed, Fault::Paused];
        if machines.is_ok() {
            faults.push(Fault::CutOff);
        }

        let records = scale.records.unwrap_or(100_000);
        let mut cluster =
            Cluster::form(&scale.dir, &std::env::current_exe()?, machines.ok(), mode, records).await?;
        for who in [Role::Leader, Role::Follower] {
            for fault in &faults {
                let name = format!("failover_{mode}_{who:?}_{fault:?}").to_lowercase();
                let (mut gaps, mut back) = (Vec::new(), Vec::new());
                for _ in 0..scale.runs {
                    let seen = run(&mut cluster, who, *fault, scale).await?;
                    gaps.push(seen.gap_ms);
                    back.push(seen.gap_back_ms);
                    deposed += u32::from(seen.deposed);
                }
                print(&name, gaps);
                print(&format!("{name}_back"), back);
            }
        }
    }
    report::figure("failover_deposed", f64::from(deposed), "leaders");
    Ok(())
}

fn print(name: &str, gaps: Vec<f64>) {
    report::step(format!("{name}: {gaps:.0?} ms"));
    report::figure(format!("{name}_longest"), gaps.iter().copied().fold(0.0, f64::max), "ms");
    report::median_figure(name, gaps, "ms");
}

async fn run(cluster: &mut Cluster, who: Role, fault: Fault, scale: &Scale) -> Result<Seen, Failure> {
    let leader = cluster.leader().await?;
    let at = if who == Role::Leader { leader } else { (leader + 1) % NODES };
    let mut gone = cluster.nodes.remove(&at).ok_or("a node does not run")?;
    cluster.begin_writes(CALLERS, 0.0).await?;
    pause(AROUND_SECONDS).await;
    let until = tokio::time::Instant::now() + Duration::from_secs(scale.seconds.unwrap_or(AWAY_SECONDS));
    match fault {
        Fault::Killed => signal(&gone, Signal::KILL)?,
        Fault::Paused => signal(&gone, Signal::STOP)?,
        Fault::CutOff => machines(cluster)?.isolate(at as u8)?,
    }
    futures::future::try_join_all(cluster.nodes.values_mut().map(|node| catch_up(node, 0))).await?;
    tokio::time::sleep_until(until).await;
    let gap_ms = end_writes(cluster).await?;
    let led = cluster.leader().await?;

    cluster.begin_writes(CALLERS, 0.0).await?;
    pause(AROUND_SECONDS).await;
    match fault {
        Fault::Killed => gone = cluster.start(at).await?,
        Fault::Paused => signal(&gone, Signal::CONT)?,
        Fault::CutOff => machines(cluster)?.restore_links()?,
    }
    catch_up(&mut gone, 0).await?;
    pause(AROUND_SECONDS).await;
    let gap_back_ms = end_writes(cluster).await?;

    let deposed = cluster.leader().await.ok() != Some(led);
    cluster.nodes.insert(at, gone);
    Ok(Seen { gap_ms, gap_back_ms, deposed })
}

fn machines(cluster: &Cluster) -> Result<&Machines, Failure> {
    cluster.machines.as_ref().ok_or_else(|| "the nodes are on one machine".into())
}

/// The longest gap on any of the nodes, in ms.
async fn end_writes(cluster: &mut Cluster) -> Result<f64, Failure> {
    let mut longest = 0;
    for WriteFigures { longest_gap_micros, failed, .. } in cluster.end_writes().await? {
        longest = longest.max(longest_gap_micros);
        if failed > 0 {
            report::step(format!("{failed} writes failed"));
        }
    }
    Ok(longest as f64 / 1e3)
}
