//! A program with a typed client: `client_program SEEDS STEP [ARGUMENT]`. It panics at a wrong answer.
//!
//! `cargo xtask upgrade` builds this file with the libraries of each release that has a client, so the file uses only
//! the API of release 0.1.2. As a module of the tests, the file is today's client.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use tabularaft::remote::{Client, RemoteScan, RemoteTable};
use tabularaft::{
    ChangeKind, Cursor, Error, ReadError, Record, Rejection, TableName, TransactionError, WriteError,
};

const ITEMS: u64 = 30;

#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[record(table = "item", kind = "ordered-set", copy = "disc")]
struct Item {
    #[key]
    id: u64,
    #[index]
    shelf: u64,
    stock: i64,
}

#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[record(table = "item", kind = "ordered-set", copy = "disc", version = 2)]
struct ItemWithNote {
    #[key]
    id: u64,
    #[index]
    shelf: u64,
    stock: i64,
    note: Option<String>,
}

#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[record(table = "tag", kind = "bag", copy = "disc")]
struct Tag {
    #[key]
    shelf: u64,
    text: String,
}

#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[record(table = "counter", kind = "set", copy = "disc")]
struct Counter {
    #[key]
    id: u64,
}

#[cfg(not(test))]
fn main() {
    print!("{}", run(&std::env::args().skip(1).collect::<Vec<_>>()));
}

/// Runs one step, and returns its output.
#[tokio::main(flavor = "current_thread")]
pub(crate) async fn run(arguments: &[String]) -> String {
    let client = Client::connect(arguments[0].split(','), None).await.unwrap();
    let client = client.with_timeout(Duration::from_secs(30));
    let argument = arguments.get(2).map_or("", String::as_str);
    match arguments[1].as_str() {
        "use-everything" => use_everything(&client, argument).await,
        "write-and-follow" => write_and_follow(&client, argument).await,
        "print-cursors" => return Tables::fill(&client, "paged").await.cursors(&mut None).await,
        "resume-cursors" => {
            drop(Tables::fill(&client, "paged").await.cursors(&mut Some(argument.lines())).await)
        }
        step => panic!("there is no step {step}"),
    }
    String::new()
}

fn item(id: u64) -> Item {
    Item { id, shelf: id % 3, stock: 100 - id.cast_signed() }
}

fn tag(id: u64) -> Tag {
    Tag { shelf: id % 3, text: format!("tag {id}") }
}

fn ids(items: &[Item]) -> Vec<u64> {
    items.iter().map(|item| item.id).collect()
}

async fn create<R: Record>(client: &Client, prefix: &str) -> RemoteTable<R> {
    let name: TableName = format!("{prefix}_{}", R::TABLE).parse().unwrap();
    client.create_table_named::<R>(&name).await.unwrap();
    client.table_named(&name).await.unwrap()
}

async fn use_everything(client: &Client, prefix: &str) {
    let absent = client.table_named::<Item>(&"absent".parse().unwrap()).await;
    assert!(matches!(absent, Err(ReadError::NoSuchTable(_))), "{absent:?}");

    // The reads expect the records as `fill` has written them.
    let tables = Tables::fill(client, prefix).await;
    tables.read().await;
    let cursors = tables.cursors(&mut None).await;
    tables.cursors(&mut Some(cursors.lines())).await;

    tables.write().await;
    tables.transact(client).await;
    tables.subscribe().await;

    let expanded = create::<ItemWithNote>(client, prefix).await;
    let noted = ItemWithNote { id: 9, shelf: 0, stock: 0, note: Some("fragile".to_owned()) };
    expanded.insert(&noted).await.unwrap();
    tables.items.insert(&item(9)).await.unwrap();
    assert_eq!(expanded.get(9).await.unwrap(), Some(ItemWithNote { stock: 91, ..noted }));
}

/// A table of each kind.
struct Tables {
    items: RemoteTable<Item>,
    tags: RemoteTable<Tag>,
    counters: RemoteTable<Counter>,
}

impl Tables {
    /// Creates and fills the tables, unless an earlier run has.
    async fn fill(client: &Client, prefix: &str) -> Self {
        let items = create::<Item>(client, prefix).await;
        let tags = create::<Tag>(client, prefix).await;
        let counters = create::<Counter>(client, prefix).await;

        items.linearize().await.unwrap();
        if items.count().await.unwrap() == 0 {
            items.insert_many((0..ITEMS).map(item)).await.unwrap();
            tags.insert_many((0..ITEMS).map(tag)).await.unwrap();
            counters.insert_many((0..ITEMS).map(|id| Counter { id })).await.unwrap();
        }
        Self { items, tags, counters }
    }

    async fn read(&self) {
        let items = &self.items;
        assert_eq!(items.get_many([4, ITEMS]).await.unwrap(), [Some(item(4)), None]);
        assert_eq!(items.last().await.unwrap(), Some(item(ITEMS - 1)));
        assert_eq!(ids(&items.range(3..6).reverse().records().await.unwrap()), [5, 4, 3]);
        assert_eq!(self.counters.count().await.unwrap(), ITEMS);

        let on_shelf = items.query().filter(Item::fields().shelf.eq(1));
        assert_eq!(on_shelf.count().await.unwrap(), 10);
        assert_eq!(ids(&on_shelf.limit(3).records().await.unwrap()), [1, 4, 7]);
        assert_eq!(items.query().order_by("stock").first().await.unwrap(), Some(item(ITEMS - 1)));
        assert_eq!(items.by(Item::indexes().shelf).first_of(2).await.unwrap(), Some(item(2)));

        let tags = self.tags.get_all(1).await.unwrap();
        assert_eq!(tags.len(), 10);
        assert!((1..ITEMS).step_by(3).all(|id| tags.contains(&tag(id))), "{tags:?}");
    }

    /// The cursor after the first page of each kind of scan, one per line. If `earlier` has such cursors, each scan is
    /// also continued from its cursor there.
    async fn cursors(&self, earlier: &mut Option<std::str::Lines<'_>>) -> String {
        let items = &self.items;
        let shelves = Item::indexes().shelf;
        [
            cursor(&items.query(), earlier).await,
            cursor(&items.range(5..20).reverse(), earlier).await,
            cursor(&items.query().filter(Item::fields().stock.ge(80)), earlier).await,
            cursor(&items.query().filter(Item::fields().shelf.eq(1)), earlier).await,
            cursor(&items.query().filter(Item::fields().shelf.ge(1)), earlier).await,
            cursor(&items.query().order_by("stock"), earlier).await,
            cursor(&items.query().order_by("shelf").reverse(), earlier).await,
            cursor(&items.by(shelves).value(2), earlier).await,
            cursor(&items.by(shelves).scan().reverse(), earlier).await,
            cursor(&self.tags.query(), earlier).await,
            cursor(&self.tags.range(1..=1).reverse(), earlier).await,
            cursor(&self.counters.query(), earlier).await,
        ]
        .concat()
    }

    async fn write(&self) {
        let items = &self.items;
        let taken = items.insert_new(&item(1)).await;
        assert!(matches!(taken, Err(WriteError::Rejected(Rejection::KeyExists { .. }))), "{taken:?}");

        let version = items.get_versioned(1).await.unwrap().unwrap().version;
        items.compare_and_swap(version, &Item { stock: 5, ..item(1) }).await.unwrap();
        let stale = items.compare_and_swap(version, &item(1)).await;
        assert!(matches!(stale, Err(WriteError::Rejected(Rejection::VersionDiffers { .. }))), "{stale:?}");

        items.update(1, Item::fields().stock.plus(2), None).await.unwrap();
        let modified = items.modify(1, |item| item.stock *= 2).await.unwrap();
        assert_eq!(modified, Some(Item { stock: 14, ..item(1) }));

        assert!(self.tags.delete_object(&tag(3)).await.unwrap());
        assert_eq!(self.tags.delete(0).await.unwrap(), 9);
        assert_eq!(self.counters.clear().await.unwrap(), ITEMS);
    }

    async fn transact(&self, client: &Client) {
        let moved = client.transaction(async |tx| {
            let items = tx.open(&self.items)?;
            let tags = tx.open(&self.tags)?;
            let first = items.query().filter(Item::fields().shelf.eq(2)).first().await?.unwrap();
            items.delete(first.id).await?;
            tags.insert(&tag(0)).await?;
            Ok((first.id, items.by(Item::indexes().shelf).value(2).count().await?, tags.get_all(0).await?))
        });
        assert_eq!(moved.await.unwrap(), (2, 9, vec![tag(0)]));

        let aborted = client.transaction(async |tx| {
            tx.open(&self.items)?.delete(5).await?;
            tx.abort("no")
        });
        let aborted: Result<(), TransactionError> = aborted.await;
        assert!(aborted.is_err());
        assert_eq!(self.items.get_many([2, 5]).await.unwrap(), [None, Some(item(5))]);
    }

    async fn subscribe(&self) {
        let (present, mut changes) = self.items.subscribe_range(6..8).await.unwrap();
        assert_eq!(ids(&present), [6, 7]);
        let position = changes.position();

        self.items.delete(8).await.unwrap();
        self.items.delete(7).await.unwrap();
        let change = changes.next().await.unwrap().unwrap();
        assert_eq!((change.kind, change.old), (ChangeKind::Delete, Some(item(7))));

        let mut resumed = self.items.changes().await.unwrap().after(position).await.unwrap();
        assert_eq!(resumed.next().await.unwrap().unwrap().old, Some(item(8)));
    }
}

async fn cursor<R: Record + PartialEq + std::fmt::Debug>(
    scan: &RemoteScan<R>,
    earlier: &mut Option<std::str::Lines<'_>>,
) -> String {
    let first = scan.page(None, 4).await.unwrap();
    if let Some(lines) = earlier {
        let mut records = first.records;
        let mut next: Option<Cursor> = Some(lines.next().unwrap().parse().unwrap());
        while next.is_some() {
            let page = scan.page(next.as_ref(), 4).await.unwrap();
            records.extend(page.records);
            next = page.next;
        }
        assert_eq!(records, scan.records().await.unwrap(), "{scan:?}");
    }
    format!("{}\n", first.next.unwrap())
}

/// Inserts the keys 1, 2, 3 and so on, and expects each change once, until someone else inserts the key 0.
async fn write_and_follow(client: &Client, prefix: &str) {
    let counters = create::<Counter>(client, prefix).await;
    let mut changes = counters.changes().await.unwrap();
    for id in 1_u64.. {
        insert_once(&counters, id).await;

        let changed = changes.next().await.unwrap().unwrap().new.unwrap().id;
        if changed == 0 {
            counters.linearize().await.unwrap();
            assert_eq!(counters.range(1..=id).count().await.unwrap(), id);
            return;
        }
        assert_eq!(changed, id);
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

/// Only the repetition of a write with an unknown outcome may find the key taken.
async fn insert_once(counters: &RemoteTable<Counter>, id: u64) {
    let mut may_exist = false;
    loop {
        match counters.insert_new(&Counter { id }).await {
            Ok(_) => return,
            Err(WriteError::Rejected(Rejection::KeyExists { .. })) if may_exist => return,
            Err(WriteError::Unknown { .. }) => may_exist = true,
            Err(error) => panic!("key {id}: {}", Error::from(error)),
        }
    }
}
