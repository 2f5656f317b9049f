//! `needs`, and missing needs in `cluster status`

use serde_json::json;
use tabularaft::needs::Component;
use tabularaft_tests::{PATIENCE, TestCluster, eventually};

use crate::service_commands::operator::{Operator, column};

#[tokio::test(flavor = "multi_thread")]
async fn missing_needs_are_listed_with_their_causes_and_ten_of_them_are_in_the_status() {
    let cluster = TestCluster::builder(1).diskless().start().await;
    let (node, operator) = (cluster[0].node(), Operator(cluster[0].node()));
    assert_eq!(operator.json("needs").await["components"], json!([]));
    let cycle = [Component::new("a").offers("x").needs("y"), Component::new("b").offers("y").needs("x")];
    for component in (0..20).map(|n| Component::new(format!("web{n:02}")).needs("db")).chain(cycle) {
        node.declare(component).unwrap().keep();
    }
    eventually("all are declared", PATIENCE, || node.needs().is_ok_and(|all| all.components.len() == 22))
        .await;

    let missing = "web00 on n1@localhost needs 1 of db and has 0";
    let parts = ["db(0/1)", "stage 1: web00\n", "cycle: a -> b -> a", missing, "--after='web00'"];
    operator.prints("needs --limit 3", &parts).await;
    let last = operator.json("needs --prefix web0 --after web07 --limit 2").await;
    assert_eq!(column(&last["components"], "name"), ["web08", "web09"]);
    assert_eq!((&last["more_after"], &last["cycles"]), (&json!(null), &json!([])));
    operator.prints("cluster status --require-ready", &[missing, "further missing needs: 12"]).await;

    for name in ["db", "x", "y"] {
        node.offer(name.into()).await.unwrap().keep();
    }
    assert_eq!(operator.json("cluster status").await["warnings"], json!([]));
}
