//! Callers that read what their own node has, in threads of their own.

use std::collections::HashMap;
use std::hint::black_box;
use std::sync::OnceLock;

use rand::RngExt;
use tabularaft::{Node, Record};

use super::records::{BagItem, IndexedItem, Item, OrderedItem};
use compare_lines::Failure;
use compare_lines::Figures;
use compare_lines::Line;
use compare_lines::callers;
use compare_lines::content::{BAG_RECORDS, GROUP_RECORDS, KEYS, MANY_KEYS, RANGE_RECORDS};
use compare_lines::content::{key, ordered_key, value};

pub(super) fn run(node: &Node, command: &Line) -> Result<Line, Failure> {
    let figures = match command.verb.as_str() {
        "read" if has_form(command, "std") => floor(command)?,
        "read" => read(node, command)?,
        "read-many" => read_many(node, command)?,
        "range" => range(node, command)?,
        "index-read" => index_read(node, command)?,
        _ => bag_read(node, command)?,
    };
    Ok(figures.to_line())
}

/// The time within which 999 of 1,000 reads end while one caller writes to the table.
pub(super) async fn beside_writer(node: &Node, command: &Line) -> Result<Line, Failure> {
    let (read, asked) = (reader(node, command)?, command.clone());
    let reading = tokio::task::spawn_blocking(move || callers::tail(&asked, read));
    crate::callers::run(node, command).await?;
    Ok(reading.await??.to_line())
}

fn has_form(command: &Line, form: &str) -> bool {
    command.text("form").is_ok_and(|asked| asked == form)
}

fn read(node: &Node, command: &Line) -> Result<Figures, Failure> {
    callers::run_threads(command, |_| reader(node, command))
}

fn reader(node: &Node, command: &Line) -> Result<impl FnMut(usize) -> Result<(), Failure> + use<>, Failure> {
    let (table, borrows, fields) = (node.table::<Item>()?, has_form(command, "borrowed"), Item::fields());
    let keys: Vec<String> = random(command.number("records")?).map(key).collect();
    Ok(move |turn: usize| {
        let key = keys.get(turn % KEYS).ok_or("no such key")?.as_str();
        let is_found = match borrows {
            true => black_box(table.get_with(key, |item| Ok(item.borrow(fields.value)?.last().copied()))?)
                .is_some(),
            false => black_box(table.get(key)?).is_some(),
        };
        if is_found { Ok(()) } else { Err("a record is missing".into()) }
    })
}

/// The same records in a map without versions, which no writer could change meanwhile.
fn floor(command: &Line) -> Result<Figures, Failure> {
    static MAP: OnceLock<HashMap<String, Vec<u8>>> = OnceLock::new();
    let records = command.number("records")?;
    let map = MAP.get_or_init(|| (0..records).map(|number| (key(number), value(number, 0))).collect());
    callers::run_threads(command, |_| {
        let keys: Vec<String> = random(records).map(key).collect();
        Ok(move |turn: usize| {
            let found = map.get_key_value(keys.get(turn % KEYS).ok_or("no such key")?);
            let (key, value) = found.ok_or("a record is missing")?;
            black_box(Item { key: key.clone(), value: value.clone() });
            Ok(())
        })
    })
}

fn read_many(node: &Node, command: &Line) -> Result<Figures, Failure> {
    let records = command.number("records")?;
    callers::run_threads(command, |_| {
        let table = node.table::<Item>()?;
        let keys: Vec<String> = random(records).map(key).collect();
        Ok(move |turn: usize| {
            let keys = keys.chunks_exact(MANY_KEYS).nth(turn % (KEYS / MANY_KEYS)).ok_or("no such keys")?;
            let found = black_box(table.get_many(keys.iter().map(String::as_str))?).iter().flatten().count();
            if found == MANY_KEYS { Ok(()) } else { Err("a record is missing".into()) }
        })
    })
}

fn range(node: &Node, command: &Line) -> Result<Figures, Failure> {
    let records: u64 = command.number("records")?;
    callers::run_threads(command, |_| {
        let (table, borrows, fields) =
            (node.table::<OrderedItem>()?, has_form(command, "borrowed"), OrderedItem::fields());
        let starts: Vec<u64> = random(records - RANGE_RECORDS).collect();
        Ok(move |turn: usize| {
            let start = *starts.get(turn % KEYS).ok_or("no such start")?;
            let range = ordered_key(start)..ordered_key(start + RANGE_RECORDS);
            let mut records = table.range(range)?;
            let found = match borrows {
                true => black_box(
                    records
                        .collect_with(usize::MAX, |item| Ok(item.borrow(fields.value)?.last().copied()))?,
                )
                .len() as u64,
                false => records.try_fold(0, |found, record| black_box(record).map(|_| found + 1))?,
            };
            if found == RANGE_RECORDS { Ok(()) } else { Err(format!("{found} records in a range").into()) }
        })
    })
}

fn bag_read(node: &Node, command: &Line) -> Result<Figures, Failure> {
    let records: u64 = command.number("records")?;
    callers::run_threads(command, |_| {
        let (table, borrows, fields) =
            (node.table::<BagItem>()?, has_form(command, "borrowed"), BagItem::fields());
        let keys: Vec<String> = random(records / BAG_RECORDS).map(key).collect();
        Ok(move |turn: usize| {
            let key = keys.get(turn % KEYS).ok_or("no such key")?;
            let found = match borrows {
                true => black_box(
                    table
                        .get_all_with(key.as_str(), |item| Ok(item.borrow(fields.value)?.last().copied()))?,
                )
                .len(),
                false => black_box(table.get_all(key.as_str())?).len(),
            } as u64;
            if found == BAG_RECORDS { Ok(()) } else { Err(format!("{found} records under a key").into()) }
        })
    })
}

fn index_read(node: &Node, command: &Line) -> Result<Figures, Failure> {
    let records: u64 = command.number("records")?;
    callers::run_threads(command, |_| {
        let table = node.table::<IndexedItem>()?;
        let wanted: Vec<u64> = random(records / GROUP_RECORDS).collect();
        Ok(move |turn: usize| {
            let group = *wanted.get(turn % KEYS).ok_or("no such group")?;
            let found = black_box(table.index("group")?.get(group)?).len() as u64;
            if found == GROUP_RECORDS { Ok(()) } else { Err(format!("{found} records of a group").into()) }
        })
    })
}

/// Random numbers, made beforehand so that making keys is not measured; enough of them that what they lead to does not
/// stay in the processor's caches.
fn random(below: u64) -> impl Iterator<Item = u64> {
    let mut random = rand::rng();
    (0..KEYS).map(move |_| random.random_range(0..below))
}
