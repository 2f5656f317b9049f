//! `copy_<mode>_busy`: a full table is copied to a fourth node that joins, while the three others write to it.
//! `stall_<mode>_…`: the longest of those writes during the join, and in the same time without one.

use std::time::Instant;

use compare_lines::Line;
use tabularaft::CopyMode;

use super::{Scale, pause};
use crate::cluster::{Cluster, NODES, WriteFigures};
use crate::{Failure, report};

/// Callers on each of the three nodes.
const WRITERS: usize = 2;
/// Writes that begin in this time are not counted.
const WARM_UP_SECONDS: f64 = 0.3;

pub(super) async fn take(scale: &Scale) -> Result<(), Failure> {
    let records = scale.records.unwrap_or(1_000_000);
    for mode in [CopyMode::Ram, CopyMode::Disc] {
        let mut cluster = Cluster::form(&scale.dir, &std::env::current_exe()?, None, mode, records).await?;
        let mut fourth = cluster.start(NODES).await?;
        let join = Line::new("copy").with("peer", &cluster.node(0)?.address);
        let mut copies = Vec::new();
        let mut stalls = Vec::new();
        let mut calm = Vec::new();
        for _ in 0..scale.runs {
            let began = Instant::now();
            cluster.begin_writes(WRITERS, WARM_UP_SECONDS).await?;
            pause(WARM_UP_SECONDS).await;
            copies.push(fourth.order(&join).await?);
            let took = began.elapsed();
            stalls.push(longest_millis(&cluster.end_writes().await?));
            fourth.order(&Line::new("drop-copy")).await?;

            cluster.begin_writes(WRITERS, WARM_UP_SECONDS).await?;
            tokio::time::sleep(took).await;
            calm.push(longest_millis(&cluster.end_writes().await?));
        }
        report::step(format!("stall_{mode}: during copies {stalls:.1?} ms, without {calm:.1?} ms"));
        report::median_figure(format!("copy_{mode}_busy"), copies, "s");
        report::median_figure(format!("stall_{mode}_during_copy"), stalls, "ms");
        report::median_figure(format!("stall_{mode}_without_copy"), calm, "ms");
    }
    Ok(())
}

fn longest_millis(nodes: &[WriteFigures]) -> f64 {
    nodes.iter().map(|node| node.longest_micros).max().unwrap_or(0) as f64 / 1e3
}
