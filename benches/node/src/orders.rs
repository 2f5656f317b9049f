//! The large disc-only table `order`, and the operations on a whole table that `measure large` times.

use std::time::Duration;

use compare_lines::served::unknown;
use compare_lines::{Failure, Line};
use serde::{Deserialize, Serialize};
use tabularaft::schema::{IndexDef, TableOption, register_migration};
use tabularaft::{BackupOptions, CopyMode, Node, Record, RestoreOptions, Table, TableName};

/// An index of 20 M records takes minutes to build.
const PATIENCE: Duration = Duration::from_secs(3_600);
const LOOK_EVERY: Duration = Duration::from_millis(10);
const NOTE_BYTES: usize = 72;
const TOP: usize = 10;

/// About 110 bytes. The values of `email` and `at` are in random order, and the measurement indexes both fields.
#[derive(Record, Serialize, Deserialize)]
#[record(table = "order", kind = "ordered-set", copy = "disc-only")]
pub(super) struct Order {
    #[key]
    id: u64,
    email: String,
    at: u64,
    note: String,
}

/// The record after the transformation.
#[derive(Record, Serialize, Deserialize)]
#[record(table = "order", kind = "ordered-set", copy = "disc-only", version = 2)]
struct RatedOrder {
    #[key]
    id: u64,
    email: String,
    at: u64,
    note: String,
    rating: u8,
}

impl Order {
    /// Another stamp gives another `at`, so an overwrite changes an index too.
    pub(super) fn new(id: u64, stamp: u64) -> Self {
        let mixed = (id + 1 + (stamp << 40)).wrapping_mul(0x9E37_79B9_7F4A_7C15);
        let at = (mixed ^ (mixed >> 31)).wrapping_mul(0xBF58_476D_1CE4_E5B9) >> 8;
        Self { id, email: email(id), at, note: format!("{at:n<NOTE_BYTES$}") }
    }
}

impl TryFrom<Order> for RatedOrder {
    type Error = String;

    fn try_from(Order { id, email, at, note }: Order) -> Result<Self, String> {
        Ok(Self { id, email, at, note, rating: (at % 5) as u8 })
    }
}

register_migration!(Order => RatedOrder);

/// The factor shares no divisor with the modulus, so no two records have the same address.
fn email(id: u64) -> String {
    format!("u{:010}@example.org", u128::from(id) * 6_180_339_887 % 10_000_000_000)
}

pub(super) async fn serve(node: &Node, command: &Line) -> Result<(), Failure> {
    let table = TableName::new("order")?;
    match command.text("do")? {
        "load" => load(node, &table, command).await?,
        "add-index" => {
            let index = IndexDef::on_field(command.text("field")?);
            node.add_index(&table, IndexDef { unique: command.number_or("unique", false)?, ..index }).await?;
        }
        "drop-index" => _ = node.drop_index(&table, command.text("field")?).await?,
        "look-up" if command.number_or("transformed", false)? => {
            look_up::<RatedOrder>(node, &table, command.number("records")?).await?;
        }
        "look-up" => look_up::<Order>(node, &table, command.number("records")?).await?,
        "overwrite" => {
            let changed = (0..command.number("records")?).map(|id| Order::new(id, 1));
            node.table::<Order>()?.with_timeout(PATIENCE).insert_many(changed).await?;
        }
        "order-by" => {
            let first = node.table::<Order>()?.query().order_by("note").limit(TOP).records()?;
            if first.len() != TOP {
                return Err(format!("the query has found {} records, not {TOP}", first.len()).into());
            }
        }
        "copy" => node.copy_table(&table, &command.text("to")?.parse()?, CopyMode::DiscOnly).await?,
        "transform" => {
            node.transform::<RatedOrder>().await?;
            node.transformed(&table).await?;
        }
        "expire" => expire(node, &table).await?,
        "backup" => {
            let options = BackupOptions { tables: vec![table], ..BackupOptions::default() };
            node.backup(command.text("file")?, &options).await?;
        }
        "restore" => _ = node.restore(command.text("file")?, &RestoreOptions::default()).await?,
        "clear" => _ = node.table::<Order>()?.with_timeout(PATIENCE).clear().await?,
        "drop" => _ = node.drop_table(&table).await?,
        _ => return Err(unknown(command)),
    }
    Ok(())
}

async fn load(node: &Node, table: &TableName, command: &Line) -> Result<(), Failure> {
    node.create_table::<Order>().await?;
    if command.number("stored")? {
        node.set_table_option(table, TableOption::StoredIndexes(true)).await?;
    }

    let orders = (0..command.number("records")?).map(|id| Order::new(id, 0));
    node.table::<Order>()?.with_timeout(PATIENCE).insert_many(orders).await?;
    Ok(())
}

/// Returns when the table has all its records, and each index has found the last record, which nobody overwrites.
async fn look_up<R: Record>(node: &Node, table: &TableName, records: u64) -> Result<(), Failure> {
    node.wait_for_tables(&[table.as_str()], PATIENCE).await?;
    for index in ["email", "at"] {
        node.wait_for_index(table, index, PATIENCE).await?;
    }

    let orders: Table<R> = node.table()?;
    let last = Order::new(records - 1, 0);
    let by_email = orders.index("email")?.get(last.email)?.len();
    let by_time = orders.index("at")?.get(last.at)?.len();
    match (orders.count()?, by_email, by_time) {
        (count, 1, 1) if count == records => Ok(()),
        other => Err(format!("the count and the two lookups give {other:?} for {records} records").into()),
    }
}

/// Gives the transformed table a time to live, and returns when all records have expired.
async fn expire(node: &Node, table: &TableName) -> Result<(), Failure> {
    node.set_table_option(table, TableOption::TtlMs(Some(1_000))).await?;
    let orders = node.table::<RatedOrder>()?;
    while orders.count()? > 0 {
        tokio::time::sleep(LOOK_EVERY).await;
    }
    Ok(())
}
