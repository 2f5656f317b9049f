//! `start_<clean|killed>_<records>_<took|memory|read>`: a start, up to the first answers through both indexes.

use super::measured_node::{MIB, MeasuredNode, Usage};
use super::workload::{Large, add_indexes, look_up, on_orders};
use crate::{Failure, report};

/// A start also reads the log, whose size does not depend on the table. A short log keeps that share small.
const SHORT_LOG: [&str; 4] = ["--checkpoint-bytes", "8388608", "--log-keep-bytes", "1048576"];
/// Records that change just before the kill, so that only the log has them.
const CHANGED: u64 = 100;

/// What ten times the records may cost.
const MEMORY_FACTOR_MAX: f64 = 1.25;
const READ_FACTOR_MAX: f64 = 2.0;
const READ_SLACK_BYTES: f64 = 16e6;

const ENDS: [&str; 2] = ["clean", "killed"];

/// Returns the figures that are over their limits.
pub(super) async fn take(large: &Large) -> Result<Vec<String>, Failure> {
    let of_tenth = starts(large, large.records() / 10).await?;
    let of_all = starts(large, large.records()).await?;

    let mut exceeded = Vec::new();
    for (end, (tenth, all)) in ENDS.iter().zip(of_tenth.iter().zip(of_all)) {
        let memory_factor = all.peak_memory_bytes / tenth.peak_memory_bytes;
        report::figure(format!("start_{end}_memory_factor"), memory_factor, "times");
        if memory_factor > MEMORY_FACTOR_MAX {
            exceeded.push(format!("start_{end}_memory_factor"));
        }

        report::figure(format!("start_{end}_read_factor"), all.read_bytes / tenth.read_bytes, "times");
        if all.read_bytes > READ_FACTOR_MAX * tenth.read_bytes + READ_SLACK_BYTES {
            exceeded.push(format!("start_{end}_read_factor"));
        }
    }
    Ok(exceeded)
}

/// What a start uses after each of the [`ENDS`].
async fn starts(large: &Large, records: u64) -> Result<[Usage; 2], Failure> {
    report::step(format!("loading and indexing {records} records"));
    let mut node = MeasuredNode::start(&large.dir, 1, &SHORT_LOG).await?;
    node.run(&[large.load(records)]).await?;
    node.run(&add_indexes()).await?;

    node.process.stop().await?;
    let clean = start_again(&mut node, "clean", records).await?;

    node.run(&[on_orders("overwrite").with("records", CHANGED)]).await?;
    node.process.kill().await?;
    Ok([clean, start_again(&mut node, "killed", records).await?])
}

async fn start_again(node: &mut MeasuredNode, end: &str, records: u64) -> Result<Usage, Failure> {
    let seconds = node.restart(&look_up(records)).await?;
    let usage = node.usage()?;

    report::figure(format!("start_{end}_{records}_took"), seconds, "s");
    report::figure(format!("start_{end}_{records}_memory"), usage.peak_memory_bytes / MIB, "MiB");
    report::figure(format!("start_{end}_{records}_read"), usage.read_bytes / MIB, "MiB");
    Ok(usage)
}
