//! Many records at once, streams, sequences and what a node says about itself.

use std::collections::BTreeSet;
use std::sync::Mutex;

use futures::{StreamExt, TryStreamExt};
use tabularaft::{Record, Secret};
use tabularaft_tests::TestCluster;

use crate::records::support::{node, record, says};

record!(Job(table = "job", kind = "ordered-set", copy = "ram") { #[key] queue: String, #[key] id: u64, #[index] state: u8, #[index(unique)] name: String });

fn job(queue: &str, id: u64) -> Job {
    Job { queue: queue.into(), id, state: 0, name: format!("{queue}{id}") }
}

#[tokio::test]
async fn records_are_updated_and_deleted_by_prefix_range_index_and_query_in_steps() {
    let node = node().await;
    node.create_table::<Job>().await.unwrap();
    let jobs = node.table::<Job>().unwrap();
    assert_eq!(
        jobs.insert_many((0..1_200).map(|id| job(["a", "ab"][id as usize % 2], id))).await.unwrap(),
        1_200
    );
    let steps = Mutex::new(Vec::new());
    let query = jobs
        .query()
        .under(("a",))
        .on_progress(|progress| steps.lock().unwrap().push((progress.records, progress.records_total)));
    assert_eq!(query.update(|job| job.state = 1).await.unwrap(), 600);
    assert_eq!(*steps.lock().unwrap(), [(256, 600), (512, 600), (600, 600)]);
    assert_eq!(jobs.query().range(("a", 1_000)..("ab", 100)).delete().await.unwrap(), 150);
    assert_eq!(jobs.query().by(Job::indexes().state, 1).delete().await.unwrap(), 500);
    assert_eq!(jobs.query().filter(Job::fields().id.lt(200)).limit(10).delete().await.unwrap(), 10);
    says(jobs.query().update(|job| job.id += 1).await.unwrap_err(), &["must not change the key"]);
    assert_eq!(jobs.count().unwrap(), 540);
}

#[tokio::test]
async fn a_failed_step_says_how_many_records_were_written_before_it() {
    let node = node().await;
    node.create_table::<Job>().await.unwrap();
    let jobs = node.table::<Job>().unwrap();
    let twice = Job { id: 9_999, ..job("a", 0) };
    let failed = jobs.insert_many((0..1_500).map(|id| job("a", id)).chain([twice])).await.unwrap_err();
    assert_eq!((failed.done, jobs.count().unwrap()), (1_000, 1_000));
}

#[tokio::test]
async fn tables_of_one_type_are_separate_and_a_subscription_is_a_stream_that_ends_with_its_table() {
    let (node, name) = (node().await, "job.failed".parse().unwrap());
    node.create_table::<Job>().await.unwrap();
    node.create_table_named::<Job>(&name).await.unwrap();
    let failed = node.table_named::<Job>(&name).unwrap();
    let (_, feed) = failed.subscribe().unwrap();
    let ids = tokio::spawn(
        feed.try_filter_map(async |change| Ok(change.new.map(|job| job.id))).collect::<Vec<_>>(),
    );
    node.table::<Job>().unwrap().insert(&job("a", 1)).await.unwrap();
    failed.insert_many([job("a", 2), job("a", 3)]).await.unwrap();
    node.drop_table(&name).await.unwrap();
    assert_eq!(ids.await.unwrap().into_iter().map(Result::unwrap).collect::<Vec<_>>(), [2, 3]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sequence_gives_no_id_twice_and_each_node_knows_leader_status_and_tables() {
    let cluster = TestCluster::start(3).await;
    let take = async |node: tabularaft::Node| {
        let sequence = node.sequence("order").await.unwrap();
        futures::future::try_join_all((0..20).map(|_| sequence.next())).await.unwrap()
    };
    let ids: BTreeSet<u64> = futures::future::join_all(cluster.handles().into_iter().map(take))
        .await
        .into_iter()
        .flatten()
        .collect();
    assert_eq!(ids, (1..=60).collect());
    for node in cluster.handles() {
        tabularaft_tests::eventually("it names the leader", tabularaft_tests::PATIENCE, || {
            cluster
                .handles()
                .iter()
                .any(|other| other.is_leader() && node.leader().as_ref() == Some(other.name()))
        })
        .await;
        assert_eq!(node.status().await.unwrap().nodes.len(), 3);
        assert!(node.tables().unwrap().iter().any(|table| table.name.as_str() == "tabularaft.sequence"));
    }
}

#[test]
fn an_error_of_a_secret_converts_into_the_error_of_the_crate() {
    let load = || Ok::<_, tabularaft::Error>(Secret::load("no such secret")?);
    says(load().unwrap_err(), &["no such secret"]);
}
