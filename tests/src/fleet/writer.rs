//! A client that writes through one node, and repeats no write.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use tabularaft::admin::protocol::TableRef;
use tabularaft::admin::{AdminClient, AdminError};
use tabularaft_processes::NodeProcess;

use crate::wait::{PATIENCE, wait_for_blocking};

const PAUSE: Duration = Duration::from_millis(20);

static NEXT_KEY: AtomicU64 = AtomicU64::new(0);

/// When each acknowledged write began and ended.
pub type Writes = Vec<Range<Instant>>;

/// The longest time in which none of the writes was acknowledged.
pub fn longest_gap(writes: &Writes) -> Duration {
    let mut ends: Vec<Instant> = writes.iter().map(|write| write.end).collect();
    ends.sort();
    ends.iter().zip(ends.iter().skip(1)).map(|(end, next)| *next - *end).max().unwrap_or_default()
}

/// Puts new records into `item` until it is stopped or dropped, or a write fails.
pub struct Writer {
    /// The thread ends when it holds the last reference.
    acknowledged: Arc<AtomicU64>,
    thread: JoinHandle<Result<Writes, AdminError>>,
}

impl Writer {
    /// Waits until the node has the table, and begins to write.
    pub fn start(node: &NodeProcess) -> Self {
        node.await_text("table list", "item");
        let acknowledged = Arc::default();
        let (address, count) = (node.address.clone(), Arc::clone(&acknowledged));
        Self { acknowledged, thread: std::thread::spawn(move || block_on(write(&address, &count))) }
    }

    /// Waits until each writer has made some more writes, or has failed.
    pub fn await_progress<'a>(writers: impl IntoIterator<Item = &'a Self>) {
        let count = |writer: &Self| writer.acknowledged.load(Ordering::Relaxed);
        let goals: Vec<_> = writers.into_iter().map(|writer| (writer, count(writer) + 3)).collect();
        wait_for_blocking("writes continue", PATIENCE, || {
            goals.iter().all(|(writer, goal)| writer.thread.is_finished() || count(writer) >= *goal)
        });
    }

    /// Completes the write in flight. Panics if any write has failed.
    pub fn stop(self) -> Writes {
        drop(self.acknowledged);
        self.thread.join().expect("the writer does not panic").expect("no write fails")
    }
}

async fn write(address: &str, acknowledged: &Arc<AtomicU64>) -> Result<Writes, AdminError> {
    let client = AdminClient::connect(address, None, PATIENCE).await?;
    let info = client.table(&"item".parse().expect("the name is valid")).await?;
    let table = TableRef { name: info.def.name.clone(), id: info.id };
    let mut writes = Vec::new();
    while Arc::strong_count(acknowledged) > 1 {
        let record = serde_json::json!({ "id": NEXT_KEY.fetch_add(1, Ordering::Relaxed) });
        let record = info.def.shape.from_json(&record).expect("the record has the table's shape");
        let began = Instant::now();
        client.put_many(&table, vec![record.into()]).await?;
        writes.push(began..Instant::now());
        acknowledged.fetch_add(1, Ordering::Relaxed);
        tokio::time::sleep(PAUSE).await;
    }
    Ok(writes)
}

pub(super) fn block_on<T>(future: impl Future<Output = T>) -> T {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.expect("a runtime can be made").block_on(future)
}
