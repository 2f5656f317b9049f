//! Queries that change a bag in steps, and transactions that read a bag whose records move.

use std::sync::Once;

use tabularaft::NodeConfig;
use tabularaft::schema::register_migration;

use super::*;

#[derive(Record, Serialize, Deserialize, Debug)]
#[record(table = "bag_score", kind = "bag", copy = "ram")]
struct Score {
    #[key]
    tag: u64,
    #[index]
    score: u64,
}

#[derive(Record, Serialize, Deserialize, Debug)]
#[record(table = "bag_score", kind = "bag", copy = "ram", version = 2)]
struct Halved {
    #[key]
    tag: u64,
    #[index]
    score: u64,
}

impl From<Score> for Halved {
    fn from(former: Score) -> Self {
        Self { tag: former.tag, score: former.score / 2 }
    }
}

register_migration!(Score => Halved);

/// A node whose transactions have at most 2,000 reads and writes. Each tag has each score.
async fn node_with(tags: u64, scores: impl Iterator<Item = u64>) -> Node {
    let config = NodeConfig { transaction_records_max: 2_000, ..NodeConfig::default() };
    let builder = Node::builder("n1@localhost").config(config).diskless().listen("127.0.0.1:0");
    let node = builder.start().await.unwrap();
    node.create_table::<Score>().await.unwrap();

    let records: Vec<_> = scores.flat_map(|score| (0..tags).map(move |tag| Score { tag, score })).collect();
    node.table::<Score>().unwrap().insert_many(records).await.unwrap();
    node
}

fn scores_of(node: &Node, tag: u64) -> Vec<u64> {
    let records = node.table::<Score>().unwrap().get_all(tag).unwrap();
    let mut scores: Vec<_> = records.iter().map(|record| record.score).collect();
    scores.sort_unstable();
    scores
}

async fn halve(node: &Node) {
    node.transform::<Halved>().await.unwrap();
    node.transformed(&"bag_score".parse().unwrap()).await.unwrap();
}

fn block_on<T>(future: impl Future<Output = T>) -> T {
    tokio::task::block_in_place(|| tokio::runtime::Handle::current().block_on(future))
}

#[tokio::test(flavor = "multi_thread")]
async fn an_update_merges_no_record_with_a_record_of_a_later_step() {
    let node = node_with(3, 0..300).await;
    let table = node.table::<Score>().unwrap();
    assert_eq!(table.query().update(|record| record.score += 1).await.unwrap(), 900);
    // The index finds the records of a key far apart.
    let by_score = table.query().order_by(Score::fields().score);
    assert_eq!(by_score.update(|record| record.score += 1).await.unwrap(), 900);

    for tag in 0..3 {
        assert_eq!(scores_of(&node, tag), Vec::from_iter(2..302));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_key_that_exceeds_a_transaction_is_not_updated_but_can_be_deleted() {
    let node = node_with(1, 0..1_000).await;
    let table = node.table::<Score>().unwrap();
    let error = table.query().update(|record| record.score += 1).await.unwrap_err();
    assert!(error.to_string().contains("under one key of the bag"), "{error}");
    assert_eq!(scores_of(&node, 0), Vec::from_iter(0..1_000));

    assert_eq!(table.query().delete().await.unwrap(), 1_000);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_query_fails_with_its_progress_if_the_struct_changes_between_its_steps() {
    for deletes in [false, true] {
        let node = node_with(300, 8..9).await;
        let table = node.table::<Score>().unwrap();
        let changing = node.clone();
        let once = Once::new();
        let query = table.query().on_progress(move |_| once.call_once(|| block_on(halve(&changing))));

        let outcome = if deletes { query.delete().await } else { query.update(|it| it.score = 0).await };
        assert_eq!(outcome.unwrap_err().done, 256);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_scan_conflicts_with_the_deletion_of_a_record_that_has_moved_since() {
    for reverse in [false, true] {
        let node = node_with(1, (1..100).map(|score| score * 1_000 + 2)).await;
        let runs = AtomicU32::new(0);
        let take = async |score: u64| {
            halve(&node).await;
            let moved = Halved { tag: 0, score: score / 2 };
            assert!(node.table::<Halved>().unwrap().delete_object(&moved).await.unwrap());
        };

        let reading = node.transaction(|tx| {
            if runs.fetch_add(1, Ordering::SeqCst) == 0 {
                let scan = tx.table::<Score>()?.scan();
                let first = if reverse { scan.reverse().first()? } else { scan.first()? };
                block_on(take(first.unwrap().score));
            }
            Ok(())
        });
        reading.await.unwrap();
        assert_eq!(runs.load(Ordering::SeqCst), 2, "reverse: {reverse}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn of_two_records_that_a_migration_merges_the_newer_one_stays() {
    let node = node_with(32, 4..5).await;
    let last_older = node.store_view().unwrap().last_version();
    let newer: Vec<_> = (0..32).map(|tag| Score { tag, score: 5 }).collect();
    node.table::<Score>().unwrap().insert_many(newer).await.unwrap();
    halve(&node).await;

    let view = node.store_view().unwrap();
    let copy = view.tables().find(|copy| copy.def().name.as_str() == "bag_score").unwrap();
    let all = (std::ops::Bound::Unbounded, std::ops::Bound::Unbounded);
    let versions: Vec<_> = copy.in_key_order(all, false, None).map(|it| it.unwrap().version()).collect();
    assert_eq!(versions.len(), 32);
    assert!(versions.iter().all(|version| *version > last_older), "{versions:?}");
}
