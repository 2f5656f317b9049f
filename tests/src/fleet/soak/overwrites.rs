//! A client that overwrites the same records of one table of each copy mode, at a fixed rate.

use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use tabularaft::admin::protocol::TableRef;
use tabularaft::admin::{AdminClient, AdminError};
use tabularaft_processes::NodeProcess;
use tokio::time::MissedTickBehavior;

use crate::fleet::writer::block_on;
use crate::wait::PATIENCE;

/// The names of the tables, with their copy modes.
pub(super) const TABLES: [(&str, &str); 3] = [("hot", "ram"), ("warm", "disc"), ("cold", "disc-only")];
/// The records of each table.
const RECORDS: u64 = 4_000;
const VALUE_BYTES: usize = 1_000;
/// Each table gets this many records per tick: 100 kB a second.
const BATCH: u64 = 50;
const TICK: Duration = Duration::from_millis(500);

/// Writes until it is stopped or dropped.
pub(super) struct Overwrites {
    /// The thread ends when it holds the last reference.
    wanted: Arc<()>,
    thread: JoinHandle<Result<u64, AdminError>>,
}

impl Overwrites {
    /// Creates the tables, begins to write through this node, and waits until the tables are filled.
    pub(super) fn start(node: &NodeProcess) -> Self {
        for (table, copy) in TABLES {
            let fields = "--field id:u64 --field text:string --key id";
            node.done(&format!("table create {table} --kind ordered-set --copy {copy} {fields}"));
        }
        let wanted = Arc::default();
        let (address, held) = (node.address.clone(), Arc::clone(&wanted));
        let thread = std::thread::spawn(move || block_on(write(&address, &held)));
        for (table, _) in TABLES {
            node.await_text(&format!("get {table} {}", RECORDS - 1), "text");
        }
        Self { wanted, thread }
    }

    /// Returns how many records it has written. Panics if a write has failed.
    pub(super) fn stop(self) -> u64 {
        drop(self.wanted);
        self.thread.join().expect("the writer does not panic").expect("no write fails")
    }
}

async fn write(address: &str, wanted: &Arc<()>) -> Result<u64, AdminError> {
    let client = AdminClient::connect(address, None, PATIENCE).await?;
    let mut tables = Vec::new();
    for (name, _) in TABLES {
        tables.push(client.table(&name.parse().expect("the name is valid")).await?);
    }
    let mut ticks = tokio::time::interval(TICK);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
    let mut written = 0;
    while Arc::strong_count(wanted) > 1 {
        // The tables are filled at once, so that they do not grow after the warm-up.
        if written >= RECORDS {
            ticks.tick().await;
        }
        for info in &tables {
            let record = |number: u64| {
                let json =
                    serde_json::json!({ "id": number % RECORDS, "text": format!("{number:0VALUE_BYTES$}") });
                info.def.shape.from_json(&json).expect("the record has the table's shape").into()
            };
            let table = TableRef { name: info.def.name.clone(), id: info.id };
            client.put_many(&table, (written..written + BATCH).map(record).collect()).await?;
        }
        written += BATCH;
    }
    Ok(written * tables.len() as u64)
}
