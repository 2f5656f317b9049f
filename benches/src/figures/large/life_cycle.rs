//! The time, the peak memory and the disk space of each step in the life of a large table, with the default settings.
//! `peak_memory` is the most that any node has had resident.

use std::time::Duration;

use compare_lines::Line;
use tempfile::TempDir;

use super::measured_node::{MIB, MeasuredNode};
use super::workload::{Large, add_indexes, look_up, on_orders};
use crate::cluster::end_writes;
use crate::{Failure, report};

const MEMORY_BYTES_MAX: f64 = 768.0 * MIB;
/// Shortly after its start a learner gives up each copy that is not in its list, also one that was just asked for.
const LEARNER_SETTLES_IN: Duration = Duration::from_secs(3);
/// Callers that overwrite records during the copy.
const WRITERS: usize = 16;
/// They choose among the first records. Writes all over the table would make each checkpoint copy the whole file.
const WRITTEN_RECORDS_MAX: u64 = 100_000;

/// Returns the figures that are over their limits.
pub(super) async fn take(large: &Large) -> Result<Vec<String>, Failure> {
    let records = large.records();
    let mut peaks = Vec::new();
    let mut node = MeasuredNode::start(&large.dir, 1, &[]).await?;
    peaks.push(node.measure("load", &[large.load(records)]).await?);
    peaks.push(node.measure("index_build", &add_indexes()).await?);
    peaks.push(restart(&mut node, records).await?);
    peaks.push(copy_under_writes(large, &mut node).await?);

    let look_up = look_up(records).with("transformed", true);
    peaks.push(node.measure("transformation", &[on_orders("transform"), look_up.clone()]).await?);

    // The nodes' folders lie beside this one.
    let backups = TempDir::with_prefix_in("tabularaft-bench-", &large.dir)?;
    let folder = backups.path().file_name().ok_or("the folder of the backup has no name")?;
    let file = format!("../{}/order.backup", folder.display());
    peaks.push(node.measure("backup", &[on_orders("backup").with("file", &file)]).await?);
    report::figure("backup_file", backups.path().join("order.backup").metadata()?.len() as f64 / MIB, "MiB");

    // The first node's data makes room for the restored table.
    node.process.kill().await?;
    drop(node);
    let mut node = MeasuredNode::start(&large.dir, 3, &[]).await?;
    peaks.push(node.measure("restore", &[on_orders("restore").with("file", &file), look_up]).await?);

    let peak_bytes = peaks.into_iter().fold(0.0, f64::max);
    report::figure("peak_memory", peak_bytes / MIB, "MiB");
    Ok(Vec::from_iter((peak_bytes > MEMORY_BYTES_MAX).then(|| "peak_memory".to_owned())))
}

/// Returns the peak memory of the new process.
async fn restart(node: &mut MeasuredNode, records: u64) -> Result<f64, Failure> {
    node.process.stop().await?;
    let seconds = node.restart(&look_up(records)).await?;
    let usage = node.usage()?;

    report::figure("restart_took", seconds, "s");
    report::figure("restart_read", usage.read_bytes / MIB, "MiB");
    report::figure("restart_memory", usage.peak_memory_bytes / MIB, "MiB");
    Ok(usage.peak_memory_bytes)
}

/// Copies the table to a learner, which then builds its indexes and is removed. Returns the peak memory of both nodes.
async fn copy_under_writes(large: &Large, source: &mut MeasuredNode) -> Result<f64, Failure> {
    let records = large.records();
    let mut target = MeasuredNode::start(&large.dir, 2, &["--learner-of", &source.process.address]).await?;
    tokio::time::sleep(LEARNER_SETTLES_IN).await;

    let writers =
        Line::new("begin-writes").with("table", "order").with("callers", WRITERS).with("warm-up", 0);
    source.run(&[writers.with("records", WRITTEN_RECORDS_MAX.min(records / 2))]).await?;
    source.measure("copy", &[on_orders("copy").with("to", &target.name)]).await?;

    let copying_bytes = target.usage()?.peak_memory_bytes;
    report::figure("copy_target_memory", copying_bytes / MIB, "MiB");
    let indexing_bytes = target.measure("copy_target_indexes", &[look_up(records)]).await?;

    let writes = end_writes(&mut source.process).await?;
    report::figure("copy_writes", writes.per_second, "ops/s");
    report::figure("copy_longest_write", writes.longest_micros as f64 / 1e3, "ms");
    report::figure("copy_failed_writes", writes.failed as f64, "writes");

    let peak_bytes = source.usage()?.peak_memory_bytes.max(copying_bytes).max(indexing_bytes);
    target.process.kill().await?;
    source.run(&[Line::new("remove").with("member", &target.name)]).await?;
    Ok(peak_bytes)
}
