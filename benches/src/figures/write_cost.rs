//! Overwrites records of a ram table on one node, for `cargo xtask cost` to count what that takes.

use serde::{Deserialize, Serialize};
use tabularaft::{Node, Record, Table, WriteError};

const RECORDS: u64 = 2_000;

#[derive(Record, Serialize, Deserialize)]
#[record(table = "item", copy = "ram")]
struct Item {
    #[key]
    key: String,
    #[serde(with = "serde_bytes")]
    value: Vec<u8>,
}

pub(super) async fn take(callers: u64, writes: u64) -> Result<(), crate::Failure> {
    // Under valgrind a write to a file takes so long that the log would leave all of them to its thread.
    let node = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
    node.create_table::<Item>().await?;
    let items = node.table::<Item>()?;
    write(items.clone(), 0..RECORDS).await?;
    let each = writes / callers.max(1);
    let tasks =
        (0..callers).map(|caller| tokio::spawn(write(items.clone(), caller * each..(caller + 1) * each)));
    for task in tasks.collect::<Vec<_>>() {
        task.await??;
    }
    node.shutdown().await;
    Ok(())
}

async fn write(items: Table<Item>, numbers: std::ops::Range<u64>) -> Result<(), WriteError> {
    for number in numbers {
        let key = format!("{:016x}", (number % RECORDS).wrapping_mul(0x9E37_79B9_7F4A_7C15));
        items.insert(&Item { key, value: vec![7; 100] }).await?;
    }
    Ok(())
}
