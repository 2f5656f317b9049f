//! Nothing that the application holds keeps a node from restarting its store.

use serde::{Deserialize, Serialize};
use tabularaft::error::MembershipError;
use tabularaft::{Node, ReadError, Record};
use tabularaft_tests::tables::{DiscOnlyWord, RamWord};
use tabularaft_tests::{PATIENCE, TestCluster, eventually, retry};

const RECORDS: usize = 500;

#[derive(Record, Serialize, Deserialize)]
#[record(table = "held_local", copy = "disc-only", local_content)]
struct Local {
    #[key]
    id: u64,
}

async fn filled(nodes: usize) -> TestCluster {
    let cluster =
        TestCluster::builder(nodes).config(|config| config.checkpoint_bytes = 100_000).start().await;
    cluster.create::<DiscOnlyWord>().await;
    cluster.create::<RamWord>().await;
    cluster.create::<Local>().await;
    let node = cluster[0].node();
    let words = (0..RECORDS).map(|key| DiscOnlyWord::new(key, "x".repeat(1_000)));
    node.table::<DiscOnlyWord>().unwrap().insert_many(words).await.unwrap();
    node.table::<RamWord>().unwrap().insert(&RamWord::new("k", "v")).await.unwrap();
    node.table::<Local>().unwrap().insert(&Local { id: 1 }).await.unwrap();
    cluster
}

/// Holds all kinds of views while the node restarts, and reads them afterwards.
async fn while_held(node: &Node, restart: impl Future<Output = ()>) {
    let words = node.table::<DiscOnlyWord>().unwrap();
    let _view = node.view().unwrap();
    let _local = node.table::<Local>().unwrap().iter().unwrap();
    let in_memory = node.table::<RamWord>().unwrap().iter().unwrap();
    let (on_disk, _subscription) = words.subscribe().unwrap();
    let before = node.incarnation();

    tokio::time::timeout(PATIENCE, restart).await.unwrap();
    let is_another = || node.incarnation().is_some_and(|now| Some(now) != before);
    eventually("the node runs again", PATIENCE, is_another).await;
    retry("a write is taken", PATIENCE, || async { words.insert(&DiscOnlyWord::new(0, "new")).await }).await;

    assert_eq!(in_memory.collect::<Result<Vec<_>, _>>().unwrap(), [RamWord::new("k", "v")]);
    match on_disk.collect::<Result<Vec<_>, _>>() {
        Ok(cached) => assert!(cached.len() == RECORDS && cached[0].word != "new"),
        Err(error) => assert!(matches!(error, ReadError::Stopped), "{error}"),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_compacts_while_views_are_held() {
    let cluster = filled(1).await;
    let node = cluster[0].node();
    while_held(node, async { node.compact().await.unwrap() }).await;
    assert_eq!(node.table::<Local>().unwrap().count().unwrap(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_recovers_from_a_failed_write_while_views_are_held() {
    let cluster = filled(1).await;
    let node = cluster[0].node();
    while_held(node, async {
        // The failure may meet the note of the log's end instead, which the node does without.
        let before = node.incarnation();
        let mut is_written = true;
        while is_written && node.incarnation() == before {
            cluster[0].disk().fail_write_number(1);
            is_written = node.table::<Local>().unwrap().insert(&Local { id: 2 }).await.is_ok();
        }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_leaves_and_joins_while_views_are_held() {
    let cluster = filled(2).await;
    let node = cluster[0].node();
    while_held(node, async {
        node.leave().await.unwrap();
        cluster.join(0, 1).await.unwrap();
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_compaction_without_space_is_an_error_and_the_node_serves() {
    let cluster = filled(1).await;
    let node = cluster[0].node();
    cluster[0].disk().report_free_bytes(0);
    let failed = node.compact().await.unwrap_err();
    assert!(failed.to_string().contains("free some space"), "{failed}");

    cluster[0].disk().set_full(true);
    let refused = node.compact().await.unwrap_err();
    assert!(matches!(refused, MembershipError::Refused(_)), "{refused}");
    assert!(node.table::<DiscOnlyWord>().unwrap().get("7").unwrap().is_some());
}
