//! Wills that become due while their node has no quorum.

use super::durability::replayed;
use super::scale::at_once;
use super::store::leader;
use crate::harness::QoS::{AtLeastOnce, AtMostOnce};
use crate::harness::packets::Publish;
use crate::harness::{Broker, Client, Cluster, Options, message, retained};

/// The first broker is a follower. The session `monitor` is away, and has subscribed to `status`.
async fn start(settings: &str) -> Cluster {
    let mut cluster = Cluster::start(settings).await;
    let follower = (leader(&cluster).await + 1) % 3;
    cluster.rotate_left(follower);
    let mut monitor = Options::durable("monitor").connect(&cluster[0]).await;
    monitor.subscribe("status", AtLeastOnce).await;
    monitor.disconnect().await;
    cluster.until_metric("cluster_connections", 0).await;
    cluster
}

async fn lose_quorum(cluster: &Cluster) {
    let losses = || cluster[0].log().matches("quorum=Lost").count();
    let before = losses();
    cluster[1..].iter().for_each(Broker::pause);
    cluster[0].until("the quorum is lost", async || losses() > before).await;
}

async fn regain_quorum(cluster: &Cluster) {
    cluster[1..].iter().for_each(Broker::resume);
    cluster.ready().await;
}

async fn queued_for_monitor(broker: &Broker) -> Vec<String> {
    broker.client("last").await.publish(message("status", AtLeastOnce, "end")).await;
    Options::durable("monitor").connect(broker).await.payloads_until("end").await
}

#[tokio::test]
#[ignore = "`cargo xtask broker` runs it"]
async fn the_wills_of_clients_that_lose_their_connections_with_the_quorum_are_queued_once() {
    let cluster = start("").await;
    let ids: Vec<_> = (10..30).map(|number| number.to_string()).collect();
    let mut devices = at_once(20, async |number| {
        Options::transient(&ids[number as usize]).will("status", 0).connect(&cluster[0]).await
    })
    .await;
    lose_quorum(&cluster).await;
    futures::future::join_all(devices.iter_mut().map(Client::closed)).await;
    regain_quorum(&cluster).await;
    cluster.until_metric("cluster_sessions", 1).await;
    let mut wills = queued_for_monitor(&cluster[0]).await;
    wills.sort();
    assert_eq!(wills, ids);
}

const SERVE_LOCAL: &str = "partition = { policy = 'serve-local', after_ms = 2000 }";

#[tokio::test]
async fn a_will_does_not_follow_the_messages_of_a_connection_that_began_without_a_quorum() {
    let (cluster, mut options) = (start(SERVE_LOCAL).await, Options::transient("plug").will("status", 0));
    options.will.as_mut().unwrap().retain = true;
    let (mut panel, mut first) = (cluster[0].client("panel").await, options.connect(&cluster[0]).await);
    panel.subscribe("status", AtLeastOnce).await;
    first.publish(retained("status", "first")).await;
    lose_quorum(&cluster).await;
    drop(first);
    cluster[0].until_metric("connections", 1).await;
    let mut second = options.connect(&cluster[0]).await;
    second.publish(Publish { retain: true, ..message("status", AtMostOnce, "second") }).await;
    assert_eq!(panel.payloads_until("second").await, ["first"]);

    regain_quorum(&cluster).await;
    second.disconnect().await;
    cluster.until_metric("cluster_sessions", 1).await;
    assert_eq!(replayed(&cluster[1], "status").await, ["first"]);
    assert_eq!(queued_for_monitor(&cluster[0]).await, ["first"]);
    assert_eq!(panel.payloads_until("end").await, [""; 0]);
}

#[tokio::test]
async fn the_will_of_a_connection_that_never_had_a_quorum_is_sent_here_at_once_and_queued_afterwards() {
    let cluster = start(SERVE_LOCAL).await;
    let mut panel = cluster[0].client("panel").await;
    panel.subscribe("status", AtLeastOnce).await;
    lose_quorum(&cluster).await;
    drop(Options::transient("plug").will("status", 0).connect(&cluster[0]).await);
    assert_eq!(panel.receive().await.payload, "plug");

    regain_quorum(&cluster).await;
    cluster.until_metric("cluster_queued", 1).await;
    cluster.until_metric("cluster_connections", 1).await;
    assert_eq!(queued_for_monitor(&cluster[0]).await, ["plug"]);
    assert_eq!(panel.payloads_until("end").await, [""; 0]);
}

#[tokio::test]
async fn a_connection_whose_will_was_published_while_its_node_hung_is_closed_and_has_no_second_one() {
    let cluster = start("partition.after_ms = 600000").await;
    let mut first = Options::transient("plug").will("status", 0).connect(&cluster[0]).await;
    cluster[0].pause();
    cluster[1].client("plug").await.disconnect().await;
    cluster[1].until_metric("cluster_connections", 0).await;
    cluster[0].resume();
    first.closed().await;
    cluster.until_metric("cluster_sessions", 1).await;
    assert_eq!(queued_for_monitor(&cluster[1]).await, ["plug"]);
}

#[tokio::test]
async fn a_durable_session_gets_each_will_of_a_crowd_with_one_retained_topic_and_ends_on_the_stored_will() {
    const DEVICES: usize = 60;
    let cluster = start("").await;
    let mut devices = Vec::new();
    for number in 0..DEVICES {
        let id = number.to_string();
        devices
            .push(Options::transient(&id).retained_will("status", &id).connect(&cluster[number % 3]).await);
    }

    drop(devices);
    let returns =
        (0..DEVICES).map(async |number| cluster[(number + 1) % 3].client(&number.to_string()).await);
    let _devices = futures::future::join_all(returns).await;
    cluster.until_metric("cluster_queued", DEVICES as u64).await;

    let stored = replayed(&cluster[0], "status").await.remove(0);
    let mut monitor = Options::durable("monitor").connect(&cluster[0]).await;
    for _ in 1..DEVICES {
        monitor.receive().await;
    }
    assert!(monitor.receive().await.payload == stored || monitor.receive().await.payload == stored);
}
