//! `NAME_longest_write`: the longest synced write to a small disc table during an operation on a large table, and during
//! the background work that follows the operation. `calm` is the same without an operation.
//!
//! `index_build_cpu` is the CPU time for both indexes, without any other writes.

use std::time::Duration;

use compare_lines::Line;

use super::measured_node::{MIB, MeasuredNode};
use super::workload::{Large, add_indexes, on_orders};
use crate::cluster::{end_writes, on_items};
use crate::{Failure, report};

/// Between the writes to the small table, so that they leave the processors to the operation.
const PAUSE_MS: u64 = 2;
const SMALL_RECORDS: u64 = 100;
/// Background work has ended when the process reads less than this within [`QUIET_FOR`].
const QUIET_BYTES: f64 = MIB / 4.0;
const QUIET_FOR: Duration = Duration::from_secs(2);

/// Returns the figures that are over their limits.
pub(super) async fn take(large: &Large) -> Result<Vec<String>, Failure> {
    let mut stalls = Stalls { write_ms_max: large.write_ms_max.into(), exceeded: Vec::new() };

    let mut node = loaded(large).await?;
    node.measure("index_build", &add_indexes()).await?;
    stalls.watch(&mut node, "calm", &[]).await?;
    stalls.watch(&mut node, "order_by", &[on_orders("order-by")]).await?;
    let unique = on_orders("add-index").with("field", "email").with("unique", true);
    stalls
        .watch(&mut node, "unique_index", &[on_orders("drop-index").with("field", "email"), unique])
        .await?;
    stalls.watch(&mut node, "transformation", &[on_orders("transform")]).await?;
    stalls.watch(&mut node, "time_to_live", &[on_orders("expire")]).await?;

    for operation in ["clear", "drop"] {
        node.process.kill().await?;
        node = loaded(large).await?;
        node.run(&add_indexes()).await?;
        stalls.watch(&mut node, operation, &[on_orders(operation)]).await?;
    }

    // The checkpoint of a disc table copies the changed records from memory.
    let on_disc_table = |verb| Line::new(verb).with("table", "ordered_item");
    node.run(&[on_disc_table("create").with("copy", "disc")]).await?;
    stalls
        .watch(&mut node, "checkpoints", &[on_disc_table("fill").with("records", large.records() / 2)])
        .await?;
    Ok(stalls.exceeded)
}

/// A new node with the small table, and with the large table without indexes.
async fn loaded(large: &Large) -> Result<MeasuredNode, Failure> {
    report::step(format!("loading {} records", large.records()));
    let mut node = MeasuredNode::start(&large.dir, 1, &[]).await?;
    node.run(&[on_items("create", 0).with("copy", "disc"), large.load(large.records())]).await?;
    settle(&mut node).await?;
    Ok(node)
}

/// Writes a checkpoint, and waits for the end of the background work that it starts.
async fn settle(node: &mut MeasuredNode) -> Result<(), Failure> {
    node.run(&[Line::new("checkpoint")]).await?;
    loop {
        let before = node.usage()?.read_bytes;
        tokio::time::sleep(QUIET_FOR).await;
        if node.usage()?.read_bytes - before < QUIET_BYTES {
            return Ok(());
        }
    }
}

struct Stalls {
    write_ms_max: f64,
    exceeded: Vec<String>,
}

impl Stalls {
    async fn watch(&mut self, node: &mut MeasuredNode, name: &str, commands: &[Line]) -> Result<(), Failure> {
        let writer = on_items("begin-writes", SMALL_RECORDS).with("callers", 1).with("warm-up", 0);
        node.run(&[writer.with("pause-ms", PAUSE_MS)]).await?;
        node.measure(name, commands).await?;
        settle(node).await?;
        let writes = end_writes(&mut node.process).await?;

        let figure = format!("{name}_longest_write");
        let longest_ms = writes.longest_micros as f64 / 1e3;
        report::figure(&figure, longest_ms, "ms");
        // A write that has failed has no latency.
        if writes.failed > 0 {
            self.exceeded.push(format!("{} failed writes during {name}", writes.failed));
        }
        if longest_ms > self.write_ms_max {
            self.exceeded.push(figure);
        }
        Ok(())
    }
}
