//! `singletons list|move`

use serde_json::json;
use tabularaft::singletons::SingletonContext;
use tabularaft_tests::{PATIENCE, TestCluster, wait_for};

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
