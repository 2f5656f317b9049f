//! The CPU time of a lone node while 1,000 records with `#[expires]` end each second, in a small and in a large table.
//! `expiry_<records>_cpu` is that time in each second.

use std::time::{Duration, SystemTime};

use rustix::time::{ClockId, clock_gettime};
use serde::{Deserialize, Serialize};
use tabularaft::{Node, Record};

use crate::Failure;
use crate::report::median_figure;

const SMALL: u64 = 100_000;
const LARGE: u64 = 1_000_000;
/// How many end during a run, one each millisecond.
const ENDING: u64 = 10_000;
const ROUNDS: usize = 3;

#[derive(Record, Serialize, Deserialize)]
#[record(table = "session", copy = "ram")]
struct Session {
    #[key]
    id: u64,
    #[expires]
    until: SystemTime,
}

pub(super) async fn take() -> Result<(), Failure> {
    let mut small = Vec::new();
    let mut large = Vec::new();
    for _ in 0..ROUNDS {
        small.push(cpu_ms_per_second(SMALL).await?);
        large.push(cpu_ms_per_second(LARGE).await?);
    }

    median_figure(format!("expiry_{SMALL}_cpu"), small, "ms");
    median_figure(format!("expiry_{LARGE}_cpu"), large, "ms");
    Ok(())
}

async fn cpu_ms_per_second(records: u64) -> Result<f64, Failure> {
    let cpu = || Duration::try_from(clock_gettime(ClockId::ProcessCPUTime)).unwrap_or_default();
    let node = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
    node.create_table::<Session>().await?;
    let sessions = node.table::<Session>()?;
    let from = |first: SystemTime| move |id| Session { id, until: first + Duration::from_millis(id) };
    sessions.insert_many((ENDING..records).map(from(SystemTime::now() + Duration::from_secs(3_600)))).await?;
    let first = SystemTime::now() + Duration::from_secs(2);
    sessions.insert_many((0..ENDING).map(from(first))).await?;
    tokio::time::sleep(first.duration_since(SystemTime::now())?).await;
    let began = cpu();
    tokio::time::sleep(Duration::from_millis(ENDING + 1_000)).await;
    let used = cpu() - began;
    if sessions.count()? != records - ENDING {
        return Err("a record was not deleted within a second after its time".into());
    }
    node.shutdown().await;
    Ok(used.as_secs_f64() * 1e6 / ENDING as f64)
}
