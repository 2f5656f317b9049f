//! What was acknowledged survives SIGKILL.

use std::collections::BTreeSet;

use tabularaft_tests::retry;

use super::scale::{at_once, size};
use super::store::{assert_equal_copies, leader};
use crate::harness::QoS::{AtLeastOnce, ExactlyOnce};
use crate::harness::packets::{Packet, PubRel, Publish, PublishProperties};
use crate::harness::{Broker, Client, Cluster, Options, PATIENCE, message, retained, text};

/// The payloads that a new subscriber gets.
pub(super) async fn replayed(broker: &Broker, filter: &str) -> Vec<String> {
    let mut reader = broker.client("reader").await;
    reader.subscribe(filter, AtLeastOnce).await;
    reader.subscribe("$end", AtLeastOnce).await;
    reader.publish(message("$end", AtLeastOnce, "end")).await;
    reader.payloads_until("end").await
}

#[tokio::test]
async fn a_retained_message_its_change_and_its_deletion_survive_a_kill_right_after_the_puback() {
    let mut cluster = Cluster::start("").await;
    for (payload, expected, after_leader) in [("old", &["old"][..], 0), ("new", &["new"], 1), ("", &[], 0)] {
        let victim = (leader(&cluster).await + after_leader) % 3;
        cluster[victim].client("publisher").await.publish(retained("state", payload)).await;
        cluster[victim].kill();
        assert_eq!(replayed(&cluster[(victim + 1) % 3], "state").await, expected);
        cluster[victim].restart().await;
        assert_eq!(replayed(&cluster[victim], "state").await, expected);
    }
}

#[tokio::test]
async fn a_wildcard_replays_each_of_many_retained_messages_once() {
    let (cluster, each) = (Cluster::start("").await, size(10, 200));
    at_once(50, async |client| {
        let mut publisher = cluster[client as usize % 2].client(&client.to_string()).await;
        for topic in (0..each).map(|number| format!("{client}/{number}")) {
            publisher.publish(retained(&topic, &topic)).await;
        }
    })
    .await;
    let payloads = replayed(&cluster[2], "#").await;
    assert_eq!((payloads.len(), BTreeSet::from_iter(&payloads).len()), (50 * each, 50 * each));
}

#[tokio::test]
async fn a_retained_message_expires_once_and_does_not_take_its_successor_along() {
    let cluster = Cluster::start("").await;
    let mut publisher = cluster[1].client("publisher").await;
    let expiring = |topic| Publish {
        properties: Some(PublishProperties { message_expiry_interval: Some(2), ..Default::default() }),
        ..retained(topic, "brief")
    };
    for message in [expiring("replaced"), retained("replaced", "lasting"), expiring("left")] {
        publisher.publish(message).await;
    }
    let before = cluster[1].metric("applied_index").await;
    cluster[1].until_metric("cluster_retained", 1).await;
    cluster.until_metric("cluster_retained", 1).await;
    let entries = cluster[1].metric("applied_index").await - before;
    assert!(entries < 3, "each node has deleted it: {entries} entries");
    for broker in cluster.iter() {
        assert_eq!(replayed(broker, "#").await, ["lasting"]);
    }
}

#[tokio::test]
#[ignore = "`cargo xtask broker` runs it"]
async fn after_all_nodes_were_killed_the_first_message_already_reaches_the_restored_sessions() {
    let mut cluster = Cluster::start("").await;
    let mut durable = Options::durable("durable").connect(&cluster[0]).await;
    durable.subscribe("news/#", AtLeastOnce).await;
    durable.disconnect().await;
    let mut transient = cluster[0].client("transient").await;
    transient.subscribe("exact", AtLeastOnce).await;
    transient.subscribe("pattern/+", AtLeastOnce).await;
    transient.publish(retained("news/state", "before")).await;
    cluster.iter_mut().for_each(Broker::kill);

    cluster[2].spawn();
    cluster[2].until("it says why it waits", async || cluster[2].log().contains("the listeners wait")).await;
    // A slow first start has left the same line in the log.
    cluster[2].until("it answers", async || cluster[2].readyz().await.is_some()).await;
    assert_eq!(cluster[2].readyz().await, Some(503));
    assert!(Client::try_open(cluster[2].mqtt).await.is_err(), "it listens without a quorum");
    cluster[1].spawn();
    let mut first = retry("the listener opens", PATIENCE, || Client::try_open(cluster[2].mqtt)).await;
    first.try_handshake(&Options::transient("first")).await.unwrap();
    first.publish(message("news/first", AtLeastOnce, "after")).await;
    cluster[1].ready().await;
    assert_eq!(cluster[2].metric("cluster_routes").await, 0);
    assert_eq!(cluster[2].metric("cluster_connections").await, 1);

    cluster[0].restart().await;
    let mut durable = Options::durable("durable").connect(&cluster[0]).await;
    assert!(durable.connack().session_present);
    assert_eq!(durable.payloads_until("after").await, ["before"]);
    assert_eq!(replayed(&cluster[0], "#").await, ["before"]);
    assert_equal_copies(&cluster).await;
}

#[tokio::test]
async fn qos_2_is_exactly_once_when_the_node_of_both_sessions_is_killed_between_the_packets() {
    let mut cluster = Cluster::start("").await;
    let sessions = [Options::durable("publisher"), Options::durable("subscriber")];
    let numbered =
        |pkid: u16, dup| Publish { pkid, dup, ..message("orders", ExactlyOnce, &pkid.to_string()) };
    let (mut publisher, mut subscriber) =
        (sessions[0].connect(&cluster[0]).await, sessions[1].connect(&cluster[0]).await);
    subscriber.subscribe("orders", ExactlyOnce).await;
    publisher.try_hand_over(numbered(1, false)).await.unwrap();
    let release = Packet::PubRel(PubRel::new(subscriber.receive().await.pkid, None));
    assert_eq!(subscriber.next().await, release);
    publisher.try_hand_over(numbered(2, false)).await.unwrap();
    let second = subscriber.receive_unacknowledged().await;
    publisher.send(Packet::Publish(numbered(3, false))).await;
    cluster[0].kill();

    // The publisher acts as if each PUBREC had been lost.
    let (mut publisher, mut subscriber) =
        (sessions[0].connect(&cluster[1]).await, sessions[1].connect(&cluster[2]).await);
    for pkid in 1..=3 {
        publisher.try_hand_over(numbered(pkid, true)).await.unwrap();
        publisher.try_release(pkid).await.unwrap();
    }
    publisher.publish(message("orders", ExactlyOnce, "end")).await;
    assert_eq!(subscriber.next().await, release);
    assert_eq!(text(&second.payload), "2");
    assert_eq!(subscriber.receive().await, Publish { dup: true, ..second });
    assert_eq!(subscriber.payloads_until("end").await, ["3"]);
}
