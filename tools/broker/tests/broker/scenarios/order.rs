//! A subscriber gets the messages of a topic in their order, and ends on the one that is retained.

use std::collections::BTreeMap;

use super::durability::replayed;
use crate::commands::shell::ctl;
use crate::harness::QoS::{AtLeastOnce, AtMostOnce};
use crate::harness::packets::{Packet, Publish};
use crate::harness::{Broker, Cluster, Options, message, retained, text};

fn numbers(range: std::ops::Range<usize>) -> Vec<String> {
    range.map(|number| number.to_string()).collect()
}

#[tokio::test]
async fn publishers_that_set_and_delete_a_topic_at_once_leave_all_subscribers_on_the_retained_message() {
    const TOPICS: usize = 40;
    let cluster = Cluster::start("").await;
    let (mut watchers, mut publishers) = (Vec::new(), Vec::new());
    for (node, options) in
        [Options::transient("a"), Options::transient("b"), Options::durable("c")].iter().enumerate()
    {
        watchers.push(options.connect(&cluster[node]).await);
        watchers[node].subscribe("lamp/#", AtLeastOnce).await;
    }
    for (node, payload) in [(0, "on"), (0, "dim"), (1, ""), (2, "off")] {
        publishers.push((cluster[node].client(&format!("sets {payload}")).await, payload));
    }
    for topic in (0..TOPICS).map(|number| format!("lamp/{number}")) {
        let publications =
            publishers.iter_mut().map(|(client, payload)| client.publish(retained(&topic, payload)));
        futures::future::join_all(publications).await;
    }
    let mut kept = Vec::new();
    for number in 0..TOPICS {
        kept.push((
            format!("lamp/{number}"),
            replayed(&cluster[0], &format!("lamp/{number}")).await.concat(),
        ));
    }
    for watcher in &mut watchers {
        let mut last = BTreeMap::new();
        for _ in 0..TOPICS * publishers.len() {
            let received = watcher.receive().await;
            last.insert(text(&received.topic), text(&received.payload));
        }
        assert_eq!(last, kept.iter().cloned().collect());
    }
    cluster
        .until_metric(
            "cluster_retained",
            kept.iter().filter(|(_, payload)| !payload.is_empty()).count() as u64,
        )
        .await;
}

#[tokio::test]
async fn the_messages_of_a_publisher_keep_their_order_at_a_durable_session_whatever_their_qos() {
    let cluster = Cluster::start("limits.in_flight_max = 2").await;
    let mut subscriber = Options::durable("home").connect(&cluster[0]).await;
    subscriber.subscribe("state", AtLeastOnce).await;
    for broker in &cluster[..2] {
        let mut publisher = broker.client("device").await;
        for (pkid, payload) in (1..).zip(numbers(0..30)) {
            let (qos, pkid) = if pkid % 3 == 2 { (AtMostOnce, 0) } else { (AtLeastOnce, pkid) };
            publisher.send(Packet::Publish(Publish { pkid, ..message("state", qos, &payload) })).await;
        }
        for _ in 0..20 {
            assert!(matches!(publisher.next().await, Packet::PubAck(_)));
        }
        assert_eq!(subscriber.payloads_until("29").await, numbers(0..29));
    }
}

#[tokio::test]
async fn a_session_that_returns_and_subscribes_again_gets_its_queue_before_the_retained_message() {
    let broker = Broker::start("limits = { queue_messages_max = 5, in_flight_max = 1 }").await;
    let (mut home, mut meter) =
        (Options::durable("home").connect(&broker).await, broker.client("meter").await);
    home.subscribe("meter", AtLeastOnce).await;
    home.disconnect().await;
    broker.until_metric("cluster_connections", 1).await;
    for reading in numbers(0..10) {
        meter.publish(retained("meter", &reading)).await;
    }
    let mut home = Options::durable("home").connect(&broker).await;
    home.subscribe("meter", AtLeastOnce).await;
    assert_eq!(home.payloads_until("9").await, numbers(0..5));
}

#[tokio::test]
async fn a_replay_does_not_send_a_newer_message_ahead_of_those_that_wait() {
    let broker = Broker::start("limits.in_flight_max = 1").await;
    let mut meter = broker.client("meter").await;
    for options in [Options::transient("panel"), Options::durable("panel")] {
        for topic in ["a", "b", "meter"] {
            meter.publish(retained(topic, "before")).await;
        }
        let mut panel = options.connect(&broker).await;
        // The replay has not reached the last topic, since its first message is not acknowledged.
        panel.subscribe("#", AtLeastOnce).await;
        for reading in numbers(0..3) {
            meter.publish(retained("meter", &reading)).await;
        }
        meter.publish(message("end", AtLeastOnce, "end")).await;
        assert_eq!(panel.payloads_until("end").await, ["before", "before", "0", "0", "1", "2"]);
    }
}

#[tokio::test]
async fn a_deleted_retained_message_is_gone_at_once_for_subscribers_and_operators() {
    let broker = Broker::start("").await;
    let mut publisher = broker.client("publisher").await;
    for payload in ["on", ""] {
        publisher.publish(retained("lamp", payload)).await;
    }
    assert_eq!(replayed(&broker, "#").await, [""; 0]);
    assert_eq!((broker.metric("cluster_retained").await, broker.metric("messages_dropped").await), (0, 0));
    ctl(&broker, "retained").await.lists(&[]);
    for line in ["retained show lamp", "retained delete lamp"] {
        ctl(&broker, line).await.fails(1, "has no retained message");
    }
}
