//! `singletons list|move|reset`

use std::time::Duration;

use serde_json::json;
use tabularaft::internal::system_tables::JobRecord;
use tabularaft::singletons::{Schedule, SingletonContext};
use tabularaft_tests::{PATIENCE, TestCluster, eventually, wait_for};

use crate::service_commands::operator::Operator;

#[tokio::test(flavor = "multi_thread")]
async fn a_move_and_an_unpin_return_after_the_hand_over() {
    let cluster = TestCluster::builder(2).diskless().start().await;
    let operator = Operator(cluster[0].node());
    assert_eq!(operator.json("singletons list").await["items"], json!([]));
    operator.refused("singletons move indexer --unpin", "there is no singleton indexer").await;
    for node in cluster.handles() {
        let task = async |context: SingletonContext| {
            context.stopping().await;
            Ok(())
        };
        node.singleton("indexer", task).unwrap().keep();
    }
    let [preferred, other] = wait_for("both nodes are eligible", PATIENCE, || {
        let info = operator.0.singletons().map_err(|error| error.to_string())?.pop().ok_or("no candidate")?;
        <[_; 2]>::try_from(info.eligible).map_err(|nodes| format!("{nodes:?}"))
    })
    .await;

    let moved = operator.json(&format!("singletons move indexer --to {other}")).await;
    assert_eq!([&moved["running"]["holder"], &moved["pinned"]], [other.as_str(); 2]);
    operator.prints("singletons list", &[&format!("indexer    {other}")]).await;
    operator.prints("locks info tabularaft_singleton/indexer", &[other.as_str()]).await;
    operator.refused("singletons move indexer --to n9@localhost", "that node has no such task").await;
    operator.exits(2, "singletons move indexer").await;
    let back = format!("indexer runs on {preferred}, and is not pinned");
    operator.prints("singletons move indexer --unpin", &[&back]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reset_forgets_the_last_run_of_a_job() {
    let cluster = TestCluster::builder(1).diskless().start().await;
    let (operator, node) = (Operator(cluster[0].node()), cluster[0].node());
    let job = node.job("invoices", Schedule::every(Duration::from_secs(3_600)), async |_| Ok(())).unwrap();
    let is_recorded = || node.table::<JobRecord>().and_then(|jobs| jobs.contains("invoices")) == Ok(true);
    eventually("the job has begun", PATIENCE, is_recorded).await;
    job.stop().await;
    operator.prints("singletons reset invoices", &["the schedule of invoices begins again"]).await;
    assert!(!is_recorded());
    operator.refused("singletons reset invoices", "no run of a job invoices is recorded").await;
}
