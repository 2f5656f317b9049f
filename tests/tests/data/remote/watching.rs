//! How a client keeps to nodes that serve it.

use std::time::Duration;

use tabularaft::remote::Client;
use tabularaft::{Node, Record as _, Secret};
use tabularaft_tests::tables::RamWord;
use tabularaft_tests::{PATIENCE, TestCluster, eventually};
use tokio::time::timeout;

use super::errors::says;
use super::records::{Player, builder, served};
use super::relay::Relay;

/// A node that advertises a relay, and a client that has the node's own port as its seed.
async fn behind_relay() -> (Node, Relay, Client) {
    let relay = Relay::bind().await;
    let node = builder("n1").advertise(relay.address.clone()).start().await.unwrap();
    relay.lead_to(node.listen_address());
    node.create_table::<RamWord>().await.unwrap();

    let client = Client::connect([node.listen_address()], None).await.unwrap().with_timeout(PATIENCE);
    eventually("the client greets the advertised address", PATIENCE, || relay.connections() > 0).await;
    (node, relay, client)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_leaves_a_hung_node_although_each_request_is_dropped() {
    let (_node, relay, client) = behind_relay().await;
    let words = client.table::<RamWord>().await.unwrap();
    for number in 0..20 {
        words.insert(&RamWord::new("before", number)).await.unwrap();
    }
    let mut changes = words.changes().await.unwrap();

    relay.hang();
    let word = RamWord::new("after", 1);
    let written = async { while timeout(Duration::from_millis(500), words.insert(&word)).await.is_err() {} };
    let (written, change) = tokio::join!(timeout(PATIENCE, written), changes.next());
    written.expect("a write is served");
    assert_eq!(change.unwrap().unwrap().new, Some(word));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_that_reaches_only_a_load_balancer_replaces_a_hung_connection() {
    let advertised = Relay::bind().await;
    let node = builder("n1").advertise(advertised.address.clone()).start().await.unwrap();
    let balancer = Relay::bind().await;
    balancer.lead_to(node.listen_address());
    let client = Client::connect([&balancer.address], None).await.unwrap().with_timeout(PATIENCE);
    client.create_table::<RamWord>().await.unwrap();
    let words = client.table::<RamWord>().await.unwrap();

    balancer.hang();
    balancer.lead_to(node.listen_address());
    assert_eq!(words.count().await, Ok(0));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_task_and_the_connections_of_a_client_end_with_its_last_handle() {
    let (_node, relay, client) = behind_relay().await;
    let words = client.table::<RamWord>().await.unwrap();
    drop(client);
    assert_eq!(words.count().await, Ok(0));

    drop(words);
    eventually("the connection ends", PATIENCE, || relay.connections() == 0).await;
}

#[test]
fn a_client_outlives_the_runtime_that_has_connected() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let (node, _) = runtime.block_on(served());
    let connecting = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    // This client has greeted no node when the runtime ends, so only a new task can find one.
    let client = connecting.block_on(async {
        let home = Client::connect([node.listen_address()], None).await.unwrap();
        let cluster = node.store_view().unwrap().system().cluster.as_ref().map(|cluster| cluster.id);
        let client = home.beside(&[node.listen_address().to_string()], cluster).unwrap();
        assert!(futures::FutureExt::now_or_never(client.table::<Player>()).is_none());
        client.with_timeout(PATIENCE)
    });
    drop(connecting);

    assert_eq!(futures::executor::block_on(async { client.table::<Player>().await?.count().await }), Ok(0));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_handles_of_a_running_client_take_a_new_secret() {
    let old = Secret::generate().unwrap();
    let node = builder("n1").secret(old.clone()).start().await.unwrap();
    node.create_table::<RamWord>().await.unwrap();
    let client = Client::connect([node.listen_address()], Some(old.clone())).await.unwrap();
    let words = client.with_timeout(PATIENCE).table::<RamWord>().await.unwrap();

    let both = old.begin_rotation().unwrap().unwrap();
    let new = both.end_rotation().unwrap();
    node.set_secret(both).await.unwrap();
    node.set_secret(new.clone()).await.unwrap();
    let refused = timeout(PATIENCE, async { while words.count().await.is_ok() {} });
    refused.await.expect("the old secret ends");
    says(words.count().await, "secret");

    client.set_secret(new.clone()).unwrap();
    assert_eq!(words.count().await, Ok(0));
    says(node.client().set_secret(new), "Node::set_secret");
    says(client.set_token("token"), "only a client with a URL");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_reads_of_a_member_never_go_back_between_handles() {
    let cluster = TestCluster::builder(3).diskless().start().await;
    cluster.create::<Player>().await;
    let learner = builder("learner").hold_only([]).join(cluster[0].address()).start().await.unwrap();
    let players = cluster[cluster.wait_leader().await].node().table::<Player>().unwrap();
    learner.remote_table().await.unwrap().insert(&Player { id: 1, team: 0, score: 0 }).await.unwrap();

    let counting = tokio::spawn(async move {
        loop {
            let _ = players.update(1, Player::fields().score.plus(1), None).await;
        }
    });
    let mut last = 0;
    for _ in 0..300 {
        let score = learner.remote_table::<Player>().await.unwrap().get(1).await.unwrap().unwrap().score;
        assert!(score >= last, "{score} was read after {last}");
        last = score;
    }
    counting.abort();
    learner.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_that_a_client_has_created_is_known_to_each_member() {
    let cluster = TestCluster::builder(3).diskless().start().await;
    let leader = cluster.wait_leader().await;
    let late = (leader + 1) % 3;
    cluster.links().delay(cluster[leader].name(), cluster[late].name(), Duration::from_millis(50));

    let client = Client::connect([cluster[leader].address()], None).await.unwrap().with_timeout(PATIENCE);
    client.create_table::<RamWord>().await.unwrap();
    assert!(cluster[late].node().store_view().unwrap().schema().table(RamWord::TABLE).is_some());
}
