//! Everyday calls where two features meet. The model in `remote/model` has the rules that hold for all verbs.

use serde::{Deserialize, Serialize};
use tabularaft::schema::{IndexDef, TableOption};
use tabularaft::{Function, Node, ReadError, Record, Table, Update, register_function};
use tabularaft_tests::TestCluster;

#[derive(Record, Serialize, Deserialize, Debug, Clone, Default, PartialEq)]
#[record(table = "item", kind = "ordered-set", copy = "ram", ttl = "1h")]
struct Item {
    #[key]
    id: u64,
    #[index]
    weight: f64,
    #[index]
    due: Option<u64>,
}

#[derive(Record, Serialize, Deserialize)]
#[record(table = "peer", kind = "ordered-set", copy = "ram")]
struct Peer {
    #[key]
    address: String,
    #[key]
    number: u64,
}

#[derive(Record, Serialize, Deserialize)]
#[record(table = "topic", kind = "ordered-set", copy = "ram")]
struct Topic {
    #[key]
    name: String,
}

#[derive(Record, Serialize, Deserialize)]
#[record(table = "socket", copy = "ram", local_content)]
struct Socket {
    #[key]
    id: u64,
    port: u64,
}

static TOUCH: Function<Item, bool, ()> = Function::new("touch_item", |item, writes| match item {
    Some(item) if writes => Ok(Update::put(item, ())),
    _ => Ok(Update::keep(())),
});
register_function!(TOUCH);

fn item(id: u64) -> Item {
    Item { id, ..Item::default() }
}

async fn opened<R: Record>() -> (Node, Table<R>) {
    let node = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await.unwrap();
    node.create_table::<R>().await.unwrap();
    (node.clone(), node.table().unwrap())
}

#[tokio::test]
async fn a_function_restarts_the_age_unless_it_keeps_the_record() {
    let (_node, items) = opened::<Item>().await;
    let version = items.insert(&item(1)).await.unwrap();

    items.call(&TOUCH, 1, &false).await.unwrap();
    assert_eq!(items.get_versioned(1).unwrap().unwrap().version, version);
    items.call(&TOUCH, 1, &true).await.unwrap();
    assert!(items.get_versioned(1).unwrap().unwrap().version > version);
}

#[tokio::test]
async fn a_limited_deletion_returns_zero_only_if_nothing_matches() {
    let (_node, items) = opened::<Item>().await;
    items.insert_many((0..200).map(item)).await.unwrap();

    let batch = items.query().limit(10);
    for _ in 0..10 {
        let (one, other) = tokio::join!(batch.delete(), batch.delete());
        assert!(one.unwrap() > 0 && other.unwrap() > 0);
    }
}

#[tokio::test]
async fn bulk_writes_keep_to_the_order_the_offset_and_the_limit() {
    let (node, items) = opened::<Item>().await;
    items
        .insert_many((0..8).map(|id| Item { id, weight: (id % 2) as f64, due: Some(9 - id) }))
        .await
        .unwrap();

    // In this order the ids are 6, 4, 2, 0, 7, 5, 3, 1.
    let middle = items.query().order_by("weight").then_by("due").offset(3).limit(2);
    assert_eq!(middle.delete().await.unwrap(), 2);
    let ended = node.transaction(|tx| {
        tx.open(&items)?.query().order_by("weight").then_by("due").offset(4).update(|item| item.due = None)
    });
    assert_eq!(ended.await.unwrap(), 2);

    let due = items.query().filter(Item::fields().due.is_some()).in_key_order().records().unwrap();
    assert_eq!(due.iter().map(|item| item.id).collect::<Vec<_>>(), [2, 4, 5, 6]);
    assert_eq!(items.count().unwrap(), 6);
}

#[tokio::test]
async fn none_meets_no_comparison_and_infinity_is_a_bound() {
    let (_node, items) = opened::<Item>().await;
    items.insert_many([item(1), Item { due: Some(5), ..item(2) }]).await.unwrap();
    let field = Item::fields();

    let from_none = field.due.ge(None::<u64>);
    let by_scan = items.query().filter(from_none.clone().negated().negated()).count().unwrap();
    assert_eq!(items.query().filter(from_none).count().unwrap(), by_scan);
    assert_eq!(
        items.query().filter(field.weight.between(f64::NEG_INFINITY, f64::INFINITY)).count().unwrap(),
        2
    );
    assert_eq!(items.by(Item::indexes().due).range(..=9).limit(0).first().unwrap(), None);
}

#[tokio::test]
async fn a_flush_leaves_room_for_other_writers() {
    let (_node, items) = opened::<Item>().await;
    let writes = items.no_wait();
    writes.insert(&item(1)).unwrap();

    let (flushed, queued) = futures::join!(writes.flush(), async { writes.insert(&item(2)) });
    assert!(flushed.is_ok() && queued.is_ok() && items.contains(1).unwrap());
}

#[tokio::test]
async fn a_page_after_next_is_refused() {
    let (_node, items) = opened::<Item>().await;
    items.insert_many((0..50).map(item)).await.unwrap();

    let mut records = items.iter().unwrap();
    records.next();
    assert!(matches!(records.page(5), Err(ReadError::Query(_))));
}

#[tokio::test]
async fn the_limit_of_records_counts_at_the_end_of_a_transaction() {
    let (node, items) = opened::<Item>().await;
    items.insert(&item(1)).await.unwrap();
    node.set_table_option(items.name(), TableOption::RecordsMax(Some(1))).await.unwrap();

    let exchange = node.transaction(|tx| {
        let items = tx.open(&items)?;
        items.insert(&item(2))?;
        items.delete(1)
    });
    exchange.await.unwrap();
    assert!(items.insert(&item(3)).await.is_err());
}

#[tokio::test]
async fn a_prefix_in_brackets_is_text_unless_it_names_values_of_the_key() {
    let (_node, peers) = opened::<Peer>().await;
    peers
        .insert_many(["[::1]:80", "[\"a\"]", "a"].map(|address| Peer { address: address.into(), number: 1 }))
        .await
        .unwrap();

    let addresses =
        |found: tabularaft::Records<Peer>| found.map(|peer| peer.unwrap().address).collect::<Vec<_>>();
    assert_eq!(addresses(peers.prefix("[::1]").unwrap()), ["[::1]:80"]);
    assert_eq!(addresses(peers.prefix("[]").unwrap()), [""; 0]);
    assert_eq!(addresses(peers.prefix("[\"a\"]").unwrap()), ["a"]);
    assert_eq!(addresses(peers.text_prefix("[\"a\"]").unwrap()), ["[\"a\"]"]);
}

#[tokio::test]
async fn a_prefix_filter_on_the_key_finds_longer_keys() {
    let (_node, topics) = opened::<Topic>().await;
    topics.insert_many(["a", "a/1", "a/2", "b"].map(|name| Topic { name: name.into() })).await.unwrap();

    assert_eq!(topics.query().filter(Topic::fields().name.prefix("a")).count().unwrap(), 3);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_unique_index_is_refused_while_the_local_content_of_a_follower_has_duplicates() {
    let cluster = TestCluster::builder(3).diskless().start().await;
    cluster.create::<Socket>().await;
    let sockets = cluster[2].node().table::<Socket>().unwrap();
    sockets.insert_many([1, 2].map(|id| Socket { id, port: 80 })).await.unwrap();

    for asked in [0, 2] {
        let added =
            cluster[asked].node().add_index(sockets.name(), IndexDef::on_field("port").unique()).await;
        assert!(added.is_err(), "node {asked}");
    }
    sockets.delete(2).await.unwrap();
    cluster[0].node().add_index(sockets.name(), IndexDef::on_field("port").unique()).await.unwrap();
}

#[tokio::test]
async fn a_transaction_that_takes_the_first_job_ignores_a_job_far_behind() {
    let (node, items) = opened::<Item>().await;
    items.insert_many((0..2_000).map(|id| Item { due: Some(id % 2), ..item(id) })).await.unwrap();
    let client = tabularaft::remote::Client::connect([node.listen_address()], None).await.unwrap();
    let remote = &client.table::<Item>().await.unwrap();

    let runs = &std::sync::atomic::AtomicU64::new(0);
    let taken = client.transaction(|tx| async move {
        let jobs = tx.open(remote)?;
        let first = jobs.query().order_by("due").first().await?.unwrap();
        let run = runs.fetch_add(1, std::sync::atomic::Ordering::Relaxed);
        remote.insert(&Item { due: Some(0), ..item(5_000 + run) }).await.unwrap();
        jobs.delete(first.id).await.map(|()| run)
    });
    assert_eq!(taken.await.unwrap(), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_records_that_an_index_visits_never_make_a_transaction_too_large() {
    let cluster = TestCluster::builder(1)
        .diskless()
        .config(|config| config.transaction_records_max = 100)
        .start()
        .await;
    cluster.create::<Item>().await;
    let node = cluster[0].node();
    let items = node.table::<Item>().unwrap();
    items.insert_many((0..500).map(|id| Item { due: Some(id), ..item(id) })).await.unwrap();

    let mut runs = 0;
    let first_heavy = node.transaction(|tx| {
        let found = tx
            .open(&items)?
            .query()
            .filter_fn(|item| item.weight > 0.0 || item.id == 499)
            .order_by("due")
            .first()?;
        runs += 1;
        if runs == 1 {
            // This leaves the index as it is, so only a guard of the visited records can notice the change.
            futures::executor::block_on(items.insert(&Item { id: 7, weight: 1.0, due: Some(7) })).unwrap();
        }
        Ok(found.map(|item| item.id))
    });
    assert_eq!(first_heavy.await.unwrap(), Some(7));

    // Each of these scans fits by itself.
    let client = node.client();
    let remote = &client.table::<Item>().await.unwrap();
    let mut runs = 0;
    let heavy = client.transaction(|tx| {
        runs += 1;
        let is_first_run = runs == 1;
        async move {
            let mut heavy = 0;
            for first in [0_u64, 40, 80] {
                let due = tabularaft::query::field("due")
                    .ge(first)
                    .and(tabularaft::query::field("due").lt(first + 40));
                let found = tx.open(remote)?.query().filter(due).order_by("due").records().await?;
                heavy += found.iter().filter(|item| item.weight > 0.0).count();
            }
            if is_first_run {
                remote.insert(&Item { id: 8, weight: 1.0, due: Some(8) }).await.unwrap();
            }
            Ok(heavy)
        }
    });
    assert_eq!(heavy.await.unwrap(), 2);
}

#[tokio::test]
async fn a_bulk_insert_of_borrowed_items_can_be_spawned() {
    let (node, items) = opened::<Item>().await;
    let remote = node.remote_table::<Item>().await.unwrap();

    let inserting = tokio::spawn(async move {
        let ids = &[1, 2, 3];
        let remote = &remote;
        items.insert_all(ids.iter().map(|id| item(*id))).await.unwrap();
        remote.insert_all(ids.iter().map(|id| item(id + 10))).await.unwrap();

        let client = node.client();
        let inserted = client.transaction(|tx| async move {
            tx.open(remote)?.insert_many(ids.iter().map(|id| item(id + 20))).await
        });
        assert_eq!((inserted.await.unwrap(), items.count().unwrap()), (3, 9));
    });
    inserting.await.unwrap();
}
