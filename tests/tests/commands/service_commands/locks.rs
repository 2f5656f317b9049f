//! `locks list|info|break`

use serde_json::json;
use tabularaft::admin::AdminClient;
use tabularaft::{Rejection, WriteError};
use tabularaft_tests::tables::RamWord;
use tabularaft_tests::{PATIENCE, TestCluster, eventually};

use crate::service_commands::operator::{Operator, column};

#[tokio::test(flavor = "multi_thread")]
async fn a_break_needs_confirmation_and_fences_only_the_holder_that_was_shown() {
    let cluster = TestCluster::builder(1).diskless().start().await;
    cluster.create::<RamWord>().await;
    let (node, operator) = (cluster[0].node(), Operator(cluster[0].node()));
    assert_eq!(operator.json("locks list").await["items"], json!([]));
    operator.refused("locks break billing --yes", "lock billing is free").await;

    let _other = node.lock("audit").acquire(PATIENCE).await.unwrap();
    let (lock, waiter) = (node.lock("billing"), node.lock("billing"));
    let first = lock.acquire(PATIENCE).await.unwrap();
    let second = tokio::spawn(async move { waiter.acquire(PATIENCE).await.unwrap() });
    eventually("a caller waits", PATIENCE, || lock.info().unwrap().unwrap().waiters.len() == 1).await;
    operator.prints("locks list --limit 1", &["audit  n1@localhost", "--after='audit'"]).await;
    assert_eq!(column(&operator.json("locks list --after audit").await["items"], "name"), ["billing"]);
    operator.prints("locks info billing", &["active", "waiters  n1@localhost"]).await;

    let token = first.token().number();
    let confirmation = format!("--token {token} --yes");
    assert!(operator.refused("locks break billing", &confirmation).await.contains("n1@localhost"));
    assert!(first.is_held());
    let confirmed = format!("locks break billing {confirmation}");
    assert_eq!(operator.json(&confirmed).await["broken"]["token"], token);
    let fenced = node.table::<RamWord>().unwrap().with_token(first.token());
    let stale = fenced.insert(&RamWord::new("k", "w")).await;
    assert!(matches!(stale, Err(WriteError::Rejected(Rejection::StaleToken { .. }))), "{stale:?}");

    let second = second.await.unwrap();
    operator.refused(&confirmed, "is not held with token").await;
    let client = AdminClient::connect(&cluster[0].address(), None, PATIENCE).await.unwrap();
    assert_eq!(client.break_lock("billing", token).await, Ok(false));
    assert!(second.is_held());
    operator.prints("locks break billing --yes", &[&format!("token {}", second.token().number())]).await;
    assert!(!second.is_held());
}
