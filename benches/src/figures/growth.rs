//! What large tables cost on one node. `growth_<mode>_<work>`: the CPU time for ten times the records, as a multiple.
//! `view_…`: the growth of the process for a table, and its peak while a view is held.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use rustix::time::{ClockId, clock_gettime};
use serde::{Deserialize, Serialize};
use tabularaft::{CopyMode, Node, Record};
use tempfile::TempDir;

use crate::Failure;
use crate::report::{figure, step};

const CALLERS: usize = 256;
const SMALL: u64 = 100_000;
const LARGE: u64 = 1_000_000;
const HELD_FOR: Duration = Duration::from_secs(60);

#[derive(Record, Serialize, Deserialize)]
#[record(table = "item")]
struct Item {
    #[key]
    key: String,
    #[serde(with = "serde_bytes")]
    value: Vec<u8>,
}

pub(super) async fn take(part: Option<&str>) -> Result<(), Failure> {
    // First, while the allocator has no freed memory that would hide the growth.
    if part != Some("cpu") {
        held_view().await?;
    }
    if part != Some("view") {
        for mode in [CopyMode::Ram, CopyMode::Disc, CopyMode::DiscOnly] {
            let (small, large) = (cpu_seconds(mode, SMALL).await?, cpu_seconds(mode, LARGE).await?);
            for (work, small, large) in [("load", small.0, large.0), ("overwrite", small.1, large.1)] {
                step(format!("{mode}, {work}: {small:.2} s for {SMALL}, {large:.2} s for {LARGE}"));
                figure(format!("growth_{mode}_{work}"), large / small, "times");
            }
        }
    }
    Ok(())
}

async fn start(dir: &TempDir, mode: CopyMode) -> Result<Node, Failure> {
    let node = Node::builder("n1@localhost").data_dir(dir.path()).listen("127.0.0.1:0").start().await?;
    let mut def = Item::table_def();
    def.copy = mode;
    node.create(def).await?;
    Ok(node)
}

/// The CPU time to load the records and to overwrite them. On disk each includes a stop, which writes the last checkpoint.
async fn cpu_seconds(mode: CopyMode, records: u64) -> Result<(f64, f64), Failure> {
    let cpu = || Duration::try_from(clock_gettime(ClockId::ProcessCPUTime)).unwrap_or_default().as_secs_f64();
    let (dir, mut seconds) = (tempfile::tempdir()?, [0.0; 2]);
    let mut node = start(&dir, mode).await?;
    for seconds in &mut seconds {
        let began = cpu();
        write_all(&node, records).await?;
        if mode.is_on_disk() {
            node.shutdown().await;
        }
        *seconds = cpu() - began;
        if mode.is_on_disk() {
            node = start(&dir, mode).await?;
        }
    }
    node.shutdown().await;
    Ok(seconds.into())
}

async fn held_view() -> Result<(), Failure> {
    let empty = memory_mib("VmRSS:")?;
    let dir = tempfile::tempdir()?;
    let node = start(&dir, CopyMode::Ram).await?;
    write_all(&node, LARGE).await?;
    let (table, view, began) = (memory_mib("VmRSS:")? - empty, node.view()?, Instant::now());
    let mut writes = 0;
    while began.elapsed() < HELD_FOR {
        write_all(&node, LARGE).await?;
        writes += LARGE;
    }
    let peak = memory_mib("VmHWM:")? - empty;
    figure("view_table_memory", table as f64, "MiB");
    figure("view_held_memory", peak as f64, "MiB");
    figure("view_held_writes", writes as f64, "writes");
    drop(view);
    node.shutdown().await;
    Ok(())
}

/// Writes each record once, in an order that is random to every structure.
async fn write_all(node: &Node, records: u64) -> Result<(), Failure> {
    let (next, mut callers) = (Arc::new(AtomicU64::new(0)), tokio::task::JoinSet::new());
    for _ in 0..CALLERS {
        let (items, next) = (node.table::<Item>()?, Arc::clone(&next));
        callers.spawn(async move {
            for number in
                std::iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed)).take_while(|n| *n < records)
            {
                let key = format!("{:016x}", number.wrapping_mul(0x9E37_79B9_7F4A_7C15));
                items.insert(&Item { key, value: vec![7; 100] }).await?;
            }
            Ok::<_, Failure>(())
        });
    }
    callers.join_all().await.into_iter().collect()
}

fn memory_mib(field: &str) -> Result<u64, Failure> {
    let status = std::fs::read_to_string("/proc/self/status")?;
    let kib = status.lines().find_map(|line| line.strip_prefix(field)?.trim().strip_suffix(" kB"));
    Ok(kib.ok_or("this needs Linux")?.parse::<u64>()? / 1024)
}
