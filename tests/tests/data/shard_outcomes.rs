//! A write to several shards that fails on one of them says that it may have happened.

use serde::{Deserialize, Serialize};
use tabularaft::schema::TableOption;
use tabularaft::{Error, Node, Record, Rejection, TransactionError, WriteError};
use tabularaft_shards::{ShardedTable, Shards};
use tabularaft_tests::PATIENCE;

use crate::remote::errors::says;

#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[record(table = "outcome_item", copy = "ram")]
struct Item {
    #[key]
    id: u64,
}

fn items(count: u64) -> impl Iterator<Item = Item> {
    (0..count).map(|id| Item { id })
}

/// The home, and the shards `a` and `b` with half of the slots each.
async fn start() -> ([Node; 3], Shards) {
    let node = async || Node::builder("n@localhost").diskless().listen("127.0.0.1:0").start().await.unwrap();
    let nodes = [node().await, node().await, node().await];
    let seeds = [("a", &nodes[1]), ("b", &nodes[2])]
        .map(|(name, node)| (name, vec![node.listen_address().to_string()]));
    let shards = Shards::create(&nodes[0].client().with_timeout(PATIENCE), seeds).await.unwrap();
    (nodes, shards)
}

async fn create(shards: &Shards) -> ShardedTable<Item> {
    shards.create_table::<Item>(&["id"]).await.unwrap();
    shards.table::<Item>().await.unwrap().linearizable()
}

async fn set_read_only(node: &Node, is_read_only: bool) {
    let part = "outcome_item.part".parse().unwrap();
    node.set_table_option(&part, TableOption::ReadOnly(is_read_only)).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_bulk_insert_counts_what_the_other_shard_has_written_and_can_be_continued() {
    let (nodes, shards) = start().await;
    let table = create(&shards).await;
    set_read_only(&nodes[2], true).await;

    let error = table.bulk_insert(items(200)).await.unwrap_err();
    assert!(matches!(error.cause, TransactionError::Write(WriteError::Rejected(Rejection::ReadOnly { .. }))));
    assert_eq!(table.count().await, Ok(error.written));
    assert_eq!(table.range(..error.done).count().await, Ok(error.done));
    assert_eq!(table.get(error.done).await, Ok(None));

    set_read_only(&nodes[2], false).await;
    table.bulk_insert(items(200).skip(error.done as usize)).await.unwrap();
    assert_eq!(table.count().await, Ok(200));
    assert!(Error::from(error).may_have_happened());
}

#[tokio::test(flavor = "multi_thread")]
async fn insert_many_and_clear_are_rejected_only_if_no_shard_has_written() {
    let (nodes, shards) = start().await;
    let table = create(&shards).await;
    set_read_only(&nodes[2], true).await;
    let partial = [
        Error::from(table.insert_many(items(200)).await.unwrap_err()),
        Error::from(table.clear().await.unwrap_err()),
    ];
    for error in partial {
        assert!(error.may_have_happened() && !error.is_retryable(), "{error}");
        assert!(error.to_string().contains("read-only"), "{error}");
    }

    set_read_only(&nodes[1], true).await;
    assert!(!Error::from(table.insert_many(items(200)).await.unwrap_err()).may_have_happened());
    assert!(!Error::from(table.clear().await.unwrap_err()).may_have_happened());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_that_was_created_on_one_shard_of_two_may_have_happened() {
    #[derive(Record, Serialize, Deserialize)]
    #[record(table = "outcome_item.part", copy = "ram")]
    struct InTheWay {
        #[key]
        name: String,
    }

    let (nodes, shards) = start().await;
    nodes[2].create_table::<InTheWay>().await.unwrap();
    let error = shards.create_table::<Item>(&["id"]).await.unwrap_err();
    assert!(error.to_string().contains("partly done"), "{error}");
    assert!(Error::from(error).may_have_happened());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_program_backs_up_the_shards_and_restores_them_into_others() {
    let (_nodes, shards) = start().await;
    create(&shards).await.bulk_insert(items(200)).await.unwrap();
    let dir = tempfile::tempdir().unwrap();
    let folder = dir.path().join("monday");
    let taken = shards.backup(&folder, |_, _| ()).await.unwrap();
    assert_eq!((taken.tables, taken.records), (1, 200));
    says(shards.backup(&folder, |_, _| ()).await, "exists");
    assert!(!shards.restore(&folder, false, |_| ()).await.unwrap_err().may_have_happened());

    let (_other_nodes, others) = start().await;
    let restorer = others.clone();
    let restored = tokio::spawn(async move { restorer.restore(&folder, false, |_| ()).await });
    let restored = restored.await.unwrap().unwrap();
    assert_eq!((restored.tables, restored.records), (1, 200));
    assert_eq!(restored.slots, taken.slots);
    assert!(
        matches!(&restored.warnings[..], [only] if only.contains("this ram table is on no disk")),
        "{restored:?}"
    );
    assert_eq!(create(&others).await.query().records().await, Ok(items(200).collect()));
}
