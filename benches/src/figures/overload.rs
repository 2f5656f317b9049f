//! `overload_<where>_<what>`: many callers write one small record at a time to the disc table, all of them on the
//! leader or on one follower, while the other follower is paused. `…_rss_<node>` is the most memory that a node
//! held in MB (10⁶ bytes), `…_rate` and `…_rate_paused` the writes of all callers before and during the pause,
//! `…_p99_before` and `…_p99_after` the latency for 64 callers before the load and after it. `overload_stalled_…`:
//! both followers are paused, so that nothing is acknowledged, and more callers write than may wait.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use rustix::process::Signal;
use tabularaft::CopyMode;

use super::{Scale, pause};
use crate::Failure;
use crate::cluster::{self, Cluster, NODES, Role, WriteFigures, begin_writes, end_writes, signal};
use crate::report;

/// Callers of an ordinary load.
const FEW: usize = 64;
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// Every node can write again within this time after a load, also on a busy machine.
const WRITES_AGAIN: Duration = Duration::from_secs(60);

/// The size of the load.
#[derive(Debug, Clone)]
pub struct Load {
    /// The program that the nodes run.
    pub program: PathBuf,
    /// Where they keep their data.
    pub dir: PathBuf,
    /// Records of the table.
    pub records: u64,
    /// Callers that write while one follower is paused.
    pub callers: usize,
    /// Callers that write while both are paused: more than may wait.
    pub callers_stalled: usize,
    /// How long the one follower is paused.
    pub paused: Duration,
    /// How long both are paused: longer than the callers' deadline.
    pub stalled: Duration,
    /// How long the other loads last.
    pub seconds: f64,
    /// For how long the load of few callers is repeated afterwards, while their latency has not recovered.
    pub recovery_wait: Duration,
}

/// The figures with all callers on one node.
#[derive(Debug, Clone)]
pub struct Seen {
    /// The most memory that each node held, in bytes: the leader, the working follower, the paused one.
    pub resident_bytes: [u64; NODES],
    /// Writes per second before the pause.
    pub rate: f64,
    /// The same during the pause.
    pub rate_paused: f64,
    /// The longest time without an acknowledgement during the pause, in µs.
    pub longest_gap_micros: u64,
    /// Writes that failed before and during the pause.
    pub failed: u64,
    /// The figures of few callers before the load, and after it.
    pub before: WriteFigures,
    /// See `before`.
    pub after: WriteFigures,
}

/// The figures while nothing could be acknowledged.
#[derive(Debug, Clone)]
pub struct Stalled {
    /// As [`Seen::resident_bytes`].
    pub resident_bytes: [u64; NODES],
    /// Writes that failed, and those of them that were refused because too many were waiting.
    pub failed: u64,
    /// See `failed`.
    pub overloaded: u64,

    /// The figures of few callers before it, and after it.
    pub before: WriteFigures,
    /// See `before`.
    pub after: WriteFigures,
}

pub(super) async fn take(scale: &Scale) -> Result<(), Failure> {
    let small = small(&std::env::current_exe()?, &scale.dir);
    let paused = Duration::from_secs(scale.seconds.unwrap_or(60));
    let records = scale.records.unwrap_or(100_000);
    let load = Load { records, paused, seconds: 3.0, recovery_wait: Duration::ZERO, ..small };
    for role in [Role::Leader, Role::Follower] {
        let seen = one_paused(&load, role).await?;
        let name = format!("overload_{role:?}").to_lowercase();
        print_memory(&name, seen.resident_bytes);
        report::figure(format!("{name}_rate"), seen.rate, "ops/s");
        report::figure(format!("{name}_rate_paused"), seen.rate_paused, "ops/s");
        report::figure(format!("{name}_gap_paused"), seen.longest_gap_micros as f64 / 1e3, "ms");
        report::figure(format!("{name}_failed"), seen.failed as f64, "writes");
        report::figure(format!("{name}_p99_before"), seen.before.p99_micros as f64, "µs");
        report::figure(format!("{name}_p99_after"), seen.after.p99_micros as f64, "µs");
    }
    let seen = both_paused(&load).await?;
    print_memory("overload_stalled", seen.resident_bytes);
    report::figure("overload_stalled_failed", seen.failed as f64, "writes");
    report::figure("overload_stalled_overloaded", seen.overloaded as f64, "writes");
    report::figure("overload_stalled_p99_before", seen.before.p99_micros as f64, "µs");
    report::figure("overload_stalled_p99_after", seen.after.p99_micros as f64, "µs");
    Ok(())
}

fn print_memory(name: &str, bytes: [u64; NODES]) {
    for (node, bytes) in ["leader", "follower", "paused"].iter().zip(bytes) {
        report::figure(format!("{name}_rss_{node}"), bytes as f64 / 1e6, "MB");
    }
}

/// A cluster whose first node leads, with a filled table.
async fn filled(load: &Load) -> Result<Cluster, Failure> {
    let mut cluster = Cluster::form(&load.dir, &load.program, None, CopyMode::Disc, load.records).await?;
    let leader = cluster.leader().await?;
    let nodes = std::mem::take(&mut cluster.nodes).into_iter();
    cluster.nodes = nodes.map(|(number, node)| ((number + NODES - leader) % NODES, node)).collect();
    Ok(cluster)
}

/// Many callers on the node of this role, while the last node is paused.
///
/// # Errors
///
/// When a node failed or did not answer.
pub async fn one_paused(load: &Load, role: Role) -> Result<Seen, Failure> {
    let mut cluster = filled(load).await?;
    let at = usize::from(role == Role::Follower);
    let before = write(&mut cluster, load, at, FEW, load.seconds).await?;
    let unpaused = write(&mut cluster, load, at, load.callers, load.seconds).await?;

    begin_writes(cluster.node(at)?, load.records, load.callers, 0.0).await?;
    signal(cluster.node(NODES - 1)?, Signal::STOP)?;
    let resident_bytes = watch(&cluster, load.paused).await?;
    let paused = end_writes(cluster.node(at)?).await?;
    signal(cluster.node(NODES - 1)?, Signal::CONT)?;
    catch_up(&mut cluster, load).await?;
    let after = write_until_recovered(&mut cluster, load, at, &before).await?;
    Ok(Seen {
        resident_bytes,
        rate: unpaused.per_second,
        rate_paused: paused.per_second,
        longest_gap_micros: paused.longest_gap_micros,
        failed: unpaused.failed + paused.failed,
        before,
        after,
    })
}

/// More callers on the leader than may wait, while both other nodes are paused.
///
/// # Errors
///
/// When a node failed or did not answer.
pub async fn both_paused(load: &Load) -> Result<Stalled, Failure> {
    let mut cluster = filled(load).await?;
    let before = write(&mut cluster, load, 0, FEW, load.seconds).await?;
    for follower in 1..NODES {
        signal(cluster.node(follower)?, Signal::STOP)?;
    }
    begin_writes(cluster.node(0)?, load.records, load.callers_stalled, 0.0).await?;
    let resident_bytes = watch(&cluster, load.stalled).await?;
    for follower in 1..NODES {
        signal(cluster.node(follower)?, Signal::CONT)?;
    }
    let stalled = end_writes(cluster.node(0)?).await?;
    catch_up(&mut cluster, load).await?;
    let after = write_until_recovered(&mut cluster, load, 0, &before).await?;
    let WriteFigures { failed, overloaded, .. } = stalled;
    Ok(Stalled { resident_bytes, failed, overloaded, before, after })
}

async fn write(
    cluster: &mut Cluster,
    load: &Load,
    at: usize,
    callers: usize,
    seconds: f64,
) -> Result<WriteFigures, Failure> {
    begin_writes(cluster.node(at)?, load.records, callers, 0.0).await?;
    pause(seconds).await;
    end_writes(cluster.node(at)?).await
}

/// The figures of few callers, as soon as their latency has recovered or [`Load::recovery_wait`] is over.
async fn write_until_recovered(
    cluster: &mut Cluster,
    load: &Load,
    at: usize,
    before: &WriteFigures,
) -> Result<WriteFigures, Failure> {
    let give_up = Instant::now() + load.recovery_wait;
    loop {
        let after = write(cluster, load, at, FEW, load.seconds).await?;
        if has_recovered(before, &after) || Instant::now() >= give_up {
            return Ok(after);
        }
    }
}

/// Whether few callers are served about as they were before the load.
pub fn has_recovered(before: &WriteFigures, after: &WriteFigures) -> bool {
    after.p99_micros < before.p99_micros.max(20_000) * 10
}

/// The most memory that each node holds in this time.
async fn watch(cluster: &Cluster, length: Duration) -> Result<[u64; NODES], Failure> {
    let mut most = [0; NODES];
    let began = Instant::now();
    while began.elapsed() < length {
        for (node, most) in cluster.nodes.values().zip(&mut most) {
            *most = node.resident_bytes()?.max(*most);
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
    Ok(most)
}

/// Returns when every node has what was written before, and has had a write of its own acknowledged.
async fn catch_up(cluster: &mut Cluster, load: &Load) -> Result<(), Failure> {
    let give_up = Instant::now() + WRITES_AGAIN;
    for node in cluster.nodes.values_mut() {
        // Writes whose callers have gone may still fill the queue, until there is a leader that decides them.
        while let Err(error) = cluster::catch_up(node, load.records).await {
            if Instant::now() > give_up {
                return Err(error);
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }
    Ok(())
}

/// A load for tests: seconds instead of minutes, and as many callers as in the figure.
pub fn small(program: &Path, dir: &Path) -> Load {
    Load {
        program: program.to_owned(),
        dir: dir.to_owned(),
        records: 1_000,
        callers: 10_000,
        callers_stalled: 40_000,
        paused: Duration::from_secs(5),
        stalled: Duration::from_secs(12),
        seconds: 1.0,
        recovery_wait: WRITES_AGAIN,
    }
}
