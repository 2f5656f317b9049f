//! Reads that take a table in parts, or its indexes from the disk, find what a look at all records finds.

use std::time::{Duration, SystemTime};

use tabularaft::schema::TableOption;
use tabularaft::{BackupOptions, Node, OnExisting, Record, RestoreOptions, Table};
use tabularaft_tests::{PATIENCE, TestCluster, eventually};

use crate::records::support::{node, record};

record!(Score(table = "score", copy = "disc-only", stored_indexes) {
    #[key] id: u64,
    #[index] points: u64,
    level: u64,
});

fn score(id: u64) -> Score {
    Score { id, points: id * 37 % 101, level: id * 53 % 67 }
}

async fn filled<R: Record>(node: &Node, records: impl Iterator<Item = R> + Send) -> Table<R> {
    node.create_table::<R>().await.unwrap();
    let table = node.table::<R>().unwrap();
    table.insert_many(records).await.unwrap();
    table
}

/// After a restart, all entries are in the checkpoint.
async fn restart_with_stored_indexes<R: Record>(cluster: &mut TestCluster) -> Table<R> {
    cluster.stop(0).await;
    cluster.restart(0).await;
    cluster.wait_ready().await;
    let node = cluster[0].node();
    eventually("the indexes are stored", PATIENCE, || {
        let view = node.store_view().unwrap();
        view.table_named(&R::table_def().name).unwrap().indexes().iter().all(|index| index.is_stored())
    })
    .await;
    node.table::<R>().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_limit_of_a_sorted_query_counts_only_records_that_pass_its_closure() {
    let cluster = TestCluster::start(1).await;
    let scores = filled(cluster[0].node(), (0..600).map(score)).await;
    let is_wanted = |score: &Score| score.id % 7 == 3;
    let mut expected: Vec<Score> = (0..600).map(score).filter(is_wanted).collect();
    expected.sort_by_key(|score| score.level);
    let wanted = expected.len() as u64;
    let lowest = || scores.query().filter_fn(is_wanted).order_by("level");

    assert_eq!(lowest().records().unwrap(), expected);
    assert_eq!(lowest().limit(9).records().unwrap(), expected[..9]);
    assert_eq!(lowest().reverse().first().unwrap().unwrap().level, expected.last().unwrap().level);
    assert_eq!((lowest().count().unwrap(), lowest().limit(9).count().unwrap()), (wanted, 9));

    assert_eq!(lowest().limit(9).delete().await.unwrap(), 9);
    assert_eq!(lowest().records().unwrap(), expected[9..]);
}

#[tokio::test(flavor = "multi_thread")]
async fn queries_pages_and_transactions_merge_a_stored_index_with_younger_writes() {
    let mut cluster = TestCluster::start(1).await;
    filled(cluster[0].node(), (0..300).map(score)).await;
    let scores = restart_with_stored_indexes::<Score>(&mut cluster).await;
    scores.query().range(..40_u64).delete().await.unwrap();
    scores.insert_many((300..350).map(score)).await.unwrap();

    let points = Score::fields().points;
    let mut expected: Vec<Score> = (40..350).map(score).filter(|score| score.points >= 90).collect();
    let high = || scores.query().filter(points.ge(90_u64));
    assert_eq!(high().page(None, 1_000).unwrap().records, expected);
    expected.sort_by_key(|score| score.points);
    assert_eq!(high().records().unwrap(), expected);
    let first = high().order_by("points").page(None, 5).unwrap();
    let rest = high().order_by("points").page(first.next.as_ref(), 1_000).unwrap();
    assert_eq!([first.records, rest.records].concat(), expected);

    let deleted = expected.remove(2);
    let added = Score { id: 1, points: 90, level: 0 };
    expected.insert(0, added.clone());
    let found = cluster[0].node().transaction(|tx| {
        let scores = tx.table::<Score>()?;
        scores.delete_object(&deleted)?;
        scores.insert(&added)?;
        Ok(scores.query().filter(points.ge(90_u64)).records()?)
    });
    assert_eq!(found.await.unwrap(), expected);
}

#[tokio::test(flavor = "multi_thread")]
async fn records_expire_through_a_stored_index_unless_they_are_renewed() {
    record!(Token(table = "token", copy = "disc-only", stored_indexes) {
        #[key] id: u64,
        #[expires] ends: Option<SystemTime>,
    });
    let later = SystemTime::now() + Duration::from_secs(3_600);
    let mut cluster = TestCluster::start(1).await;
    filled(cluster[0].node(), (0..90).map(|id| Token { id, ends: (id > 0).then_some(later) })).await;
    let tokens = restart_with_stored_indexes::<Token>(&mut cluster).await;

    let ended = |id| Token { id, ends: Some(SystemTime::UNIX_EPOCH) };
    let renewal = cluster[0].node().transaction(|tx| {
        let tokens = tx.table::<Token>()?;
        (30..90).try_for_each(|id| tokens.insert(&ended(id)))?;
        tokens.insert(&Token { id: 30, ends: Some(later) })
    });
    renewal.await.unwrap();
    eventually("the ended records go", PATIENCE, || tokens.count() == Ok(31)).await;
    assert_eq!(tokens.query().range(..=30_u64).count().unwrap(), 31);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_time_to_live_empties_a_table_of_several_slices() {
    record!(Blob(table = "blob", copy = "ram") { #[key] id: u64, text: String });
    let node = node().await;
    let blobs = filled(&node, (0..100).map(|id| Blob { id, text: "x".repeat(100_000) })).await;
    node.set_table_option(blobs.name(), TableOption::TtlMs(Some(1))).await.unwrap();
    eventually("all records go", PATIENCE, || blobs.count() == Ok(0)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_table_that_is_too_large_for_one_request_is_compared_by_an_operation() {
    record!(Page(table = "page", copy = "ram") { #[key] id: u64, text: String });
    let node = node().await;
    let pages = filled(&node, (0..100).map(|id| Page { id, text: "x".repeat(100_000) })).await;
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("pages.backup");
    node.backup(&file, &BackupOptions::default()).await.unwrap();
    pages.delete(7_u64).await.unwrap();

    let replacing = RestoreOptions { on_existing: OnExisting::Replace, ..RestoreOptions::default() };
    node.restore(&file, &replacing).await.unwrap();
    assert_eq!(node.table::<Page>().unwrap().count().unwrap(), 100);
}
