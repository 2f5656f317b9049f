//! Callers that make a fixed number of calls. No two callers change one record, so no transaction is repeated.

use std::sync::LazyLock;

use compare_lines::content::{key, value};
use compare_lines::{Failure, Line};
use serde::{Deserialize, Serialize};
use tabularaft::remote::{Client, RemoteTable};
use tabularaft::{Node, Record, Table, TransactionError, TxError};
use tokio::sync::OnceCell;
use tokio::task::JoinSet;

const RECORDS: u64 = 8_192;

/// They are made once, so that the counts leave out the callers' own records.
static ITEMS: LazyLock<Vec<Item>> =
    LazyLock::new(|| (0..RECORDS).map(|number| Item { key: key(number), value: value(number, 0) }).collect());

/// The first command connects, so that the counts of later commands leave out the handshake.
static REMOTE_TABLE: OnceCell<RemoteTable<Item>> = OnceCell::const_new();

/// A key of 16 bytes and a value of 100 bytes.
#[derive(Record, Serialize, Deserialize)]
#[record(table = "item", kind = "set", copy = "ram")]
pub(crate) struct Item {
    #[key]
    key: String,
    #[serde(with = "serde_bytes")]
    value: Vec<u8>,
}

#[derive(Clone)]
enum Caller {
    /// Overwrites a record.
    Writer(Table<Item>),
    /// Reads two records and changes both, in a transaction.
    Transactor(Node),
    /// Overwrites a record as a client of another node.
    Client(RemoteTable<Item>),
}

/// Shares the command's `calls` among its `callers`.
pub(crate) async fn run(node: &Node, command: &Line) -> Result<(), Failure> {
    let caller = match command.verb.as_str() {
        "write" | "forward" => Caller::Writer(node.table()?),
        "transact" => Caller::Transactor(node.clone()),
        _ => Caller::Client(REMOTE_TABLE.get_or_try_init(|| connect(command)).await?.clone()),
    };
    let callers: usize = command.number("callers")?;
    let calls: usize = command.number("calls")?;

    let mut tasks = JoinSet::new();
    for first in 0..callers {
        tasks.spawn(caller.clone().call_each(first, callers, calls));
    }
    while let Some(ended) = tasks.join_next().await {
        ended??;
    }
    Ok(())
}

/// Adds records to those of the callers, until the table has this many.
pub(crate) async fn grow(node: &Node, records: u64) -> Result<(), Failure> {
    const STEP_RECORDS: u64 = 256;

    for first in (RECORDS..records).step_by(STEP_RECORDS as usize) {
        let numbers = first..records.min(first + STEP_RECORDS);
        node.table::<Item>()?
            .insert_many(numbers.map(|number| Item { key: key(number), value: value(number, 0) }))
            .await?;
    }
    Ok(())
}

async fn connect(command: &Line) -> Result<RemoteTable<Item>, Failure> {
    let client = Client::connect([command.text("peer")?], None).await?;
    Ok(client.table().await?)
}

impl Caller {
    async fn call_each(self, first: usize, step: usize, calls: usize) -> Result<(), Failure> {
        for number in (first..calls).step_by(step) {
            match &self {
                Self::Writer(table) => drop(table.insert(item(number)).await?),
                Self::Transactor(node) => change_two(node, [item(number), item(number + step)]).await?,
                Self::Client(table) => drop(table.insert(item(number)).await?),
            }
        }
        Ok(())
    }
}

#[expect(clippy::indexing_slicing, reason = "the remainder is below the length")]
fn item(number: usize) -> &'static Item {
    &ITEMS[number % ITEMS.len()]
}

async fn change_two(node: &Node, items: [&Item; 2]) -> Result<(), TransactionError> {
    let changed = node.transaction(|tx| {
        let table = tx.table::<Item>()?;
        for item in items {
            let found = table.get(item.key.as_str())?;
            let mut found = found.ok_or_else(|| TxError::abort("a record is missing"))?;
            found.value.reverse();
            table.insert(&found)?;
        }
        Ok(())
    });
    changed.await
}
