//! Reads of one record by its key, and of ten records each under a key of a bag and through an index.

use std::hint::black_box;
use std::sync::LazyLock;
use std::time::{Duration, SystemTime};

use compare_lines::content::{key, value};
use compare_lines::{Failure, Line};
use serde::{Deserialize, Serialize};
use tabularaft::{Node, Record};

const GROUPS: u64 = 500;
const GROUP_RECORDS: u64 = 10;

/// They are made once, so that the counts leave out the making of keys.
static KEYS: LazyLock<Vec<String>> = LazyLock::new(|| (0..GROUPS).map(key).collect());

#[derive(Record, Serialize, Deserialize)]
#[record(table = "bag_item", kind = "bag", copy = "ram")]
struct BagItem {
    #[key]
    key: String,
    #[serde(with = "serde_bytes")]
    value: Vec<u8>,
}

#[derive(Record, Serialize, Deserialize)]
#[record(table = "indexed_item", kind = "set", copy = "ram")]
struct IndexedItem {
    #[key]
    key: String,
    #[index]
    group: u64,
    #[serde(with = "serde_bytes")]
    value: Vec<u8>,
}

/// As the routes of a broker, which belong to their node and are read through a view.
#[derive(Record, Serialize, Deserialize)]
#[record(table = "route", kind = "bag", copy = "ram", owned)]
struct Route {
    #[key]
    hash: u64,
    topic: String,
}

macro_rules! token {
    ($name:ident, $table:literal, $(#[$expires:meta])?) => {
        #[derive(Record, Serialize, Deserialize)]
        #[record(table = $table, copy = "ram")]
        struct $name {
            #[key]
            key: String,
            #[serde(with = "serde_bytes")]
            value: Vec<u8>,
            $(#[$expires])?
            ends: SystemTime,
        }
    };
}

token!(LastingToken, "lasting_token",);
token!(ExpiringToken, "expiring_token", #[expires]);

pub(crate) async fn fill_tokens(node: &Node) -> Result<(), Failure> {
    node.create_table::<LastingToken>().await?;
    node.create_table::<ExpiringToken>().await?;
    let ends = SystemTime::now() + Duration::from_secs(86_400);
    let lasting = KEYS.iter().map(|key| LastingToken { key: key.clone(), value: value(0, 0), ends });
    node.table()?.insert_many(lasting).await?;
    let expiring = KEYS.iter().map(|key| ExpiringToken { key: key.clone(), value: value(0, 0), ends });
    node.table()?.insert_many(expiring).await?;
    Ok(())
}

fn get_tokens<R: Record<Key = String>>(node: &Node, calls: usize) -> Result<(), Failure> {
    let tokens = node.table::<R>()?;
    for key in KEYS.iter().cycle().take(calls) {
        black_box(tokens.get(key.as_str())?.ok_or("a token is missing")?);
    }
    Ok(())
}

pub(crate) async fn fill(node: &Node) -> Result<(), Failure> {
    node.create_table::<BagItem>().await?;
    node.create_table::<IndexedItem>().await?;
    node.create_table::<Route>().await?;
    let bag = node.table::<BagItem>()?;
    let indexed = node.table::<IndexedItem>()?;

    for (group, group_key) in (0..).zip(KEYS.iter()) {
        let numbers = group * GROUP_RECORDS..(group + 1) * GROUP_RECORDS;
        node.table::<Route>()?
            .insert_many(numbers.clone().map(|number| Route { hash: group, topic: key(number) }))
            .await?;
        bag.insert_many(
            numbers.clone().map(|number| BagItem { key: group_key.clone(), value: value(number, 0) }),
        )
        .await?;
        indexed
            .insert_many(numbers.map(|number| IndexedItem {
                key: key(number),
                group,
                value: value(number, 0),
            }))
            .await?;
    }
    Ok(())
}

pub(crate) fn run(node: &Node, command: &Line) -> Result<(), Failure> {
    let bag = node.table::<BagItem>()?;
    let indexed = node.table::<IndexedItem>()?;
    let field = BagItem::fields().value;
    let form = command.text("form")?;
    match form {
        "lasting" => return get_tokens::<LastingToken>(node, command.number("calls")?),
        "expiring" => return get_tokens::<ExpiringToken>(node, command.number("calls")?),
        _ => {}
    }

    for (group, key) in (0..GROUPS).zip(KEYS.iter()).cycle().take(command.number("calls")?) {
        let found = match form {
            "owned" => black_box(bag.get_all(key.as_str())?).len(),
            "view" => black_box(node.view()?.table::<Route>()?.get_all(group)?).len(),
            "borrowed" => {
                black_box(bag.get_all_with(key.as_str(), |item| Ok(item.borrow(field)?.len()))?).len()
            }
            _ => black_box(indexed.index("group")?.get(group)?).len(),
        };
        if found as u64 != GROUP_RECORDS {
            return Err(format!("a read has found {found} records").into());
        }
    }
    Ok(())
}
