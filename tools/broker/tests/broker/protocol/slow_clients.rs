//! Clients that are silent, write half packets, or do not read.

use std::time::{Duration, Instant};

use super::peer::{CONNECT_5, Peer, bytes};
use crate::harness::Broker;

#[tokio::test]
async fn packets_may_come_byte_by_byte_and_end_at_any_byte() {
    let broker = Broker::start("").await;
    let (mut peer, input) = (Peer::open(broker.mqtt).await, bytes("10('MQTT' 04 02 0000 '') 32('a' 0001)"));
    for (byte, count) in input.iter().zip(1..) {
        peer.client.send_bytes(&[*byte]).await;
        broker.until_metric("bytes_received", count).await;
    }
    peer.hears("20(0000) 40(0001)").await;
    for length in 0..input.len() {
        let mut peer = Peer::open(broker.mqtt).await;
        peer.client.send_bytes(&input[..length]).await;
        // A whole CONNECT is accepted only while its socket is open.
        if length >= 14 {
            peer.hears("20(0000)").await;
        }
    }
    broker.until_metric("connects_refused/connection_lost", 14).await;
    broker.until_metric("disconnects/connection_lost", 7).await;
    assert_eq!(broker.metric("messages_received").await, 1);
}

#[tokio::test]
async fn a_half_packet_times_out_even_if_it_trickles_and_an_idle_client_stays() {
    let broker = Broker::start(
        "limits = { connect_timeout_ms = 2000, packet_timeout_ms = 2000 }
         listener = [{ address = '127.0.0.1:0', websocket = true }]",
    )
    .await;
    let (mut idle, began) = (Peer::new(&broker).await, Instant::now());
    let stall = async |listener, input: &str, trickle: &str| {
        let mut peer = Peer::open(broker.listener(listener)).await;
        peer.say(input).await;
        let counter =
            if input.starts_with(CONNECT_5) { "disconnects/timeout" } else { "connects_refused/timeout" };
        let has_timed_out = async || {
            peer.say(trickle).await;
            broker.metric(counter).await >= 3
        };
        broker.until("all three of its kind have timed out", has_timed_out).await;
        assert!(began.elapsed() >= Duration::from_secs(2));
        peer.end().await
    };
    let (header, half) = (format!("{CONNECT_5} 30"), format!("{CONNECT_5} 30 FF7F"));
    let (before, after) = tokio::join!(
        futures::future::join_all([
            stall(0, "", ""),
            stall(0, "10 FF7F 'MQTT' 04", "00"),
            stall(1, "<GET />", "")
        ]),
        futures::future::join_all([stall(0, &header, ""), stall(0, &half, ""), stall(0, &half, "00")]),
    );
    assert_eq!((before, after), (vec![None; 3], vec![Some(0x80); 3]));
    idle.hears_nothing().await;
}

#[tokio::test]
async fn silence_for_one_and_a_half_keep_alives_ends_a_connection_and_pings_prevent_that() {
    let broker = Broker::start("limits.keep_alive_s_max = 2").await;
    let (mut pinging, began) = (Peer::new(&broker).await, Instant::now());
    let mut lowered = Peer::new(&broker).await;
    let mut version_3 = Peer::with(&broker, "10('MQTT' 04 02 0001 '')").await;
    let have_ended = async || {
        pinging.hears_nothing().await;
        broker.metric("disconnects/keep_alive").await == 2
    };
    broker.until("the silent clients are gone", have_ended).await;
    assert!(began.elapsed() >= Duration::from_secs(3));
    pinging.hears_nothing().await;
    assert_eq!((lowered.end().await, version_3.end().await), (Some(0x8D), None));
}

#[tokio::test]
async fn a_client_that_never_reads_is_disconnected() {
    let broker = Broker::start("limits.packet_timeout_ms = 500").await;
    let mut deaf = Peer::new(&broker).await;
    deaf.subscribe("#", 0).await;
    // More than the buffers of both sockets hold. Each is one segment, so the publisher cannot time out.
    let (mut publisher, payload) = (Peer::new(&broker).await, "x".repeat(16_000));
    for _ in 0..1_000 {
        publisher.publish("a", &payload).await;
    }
    broker.until_metric("disconnects/slow_consumer", 1).await;
    publisher.hears_nothing().await;
}

/// Fills a mailbox with a, b (of QoS 0) and c behind an unacknowledged message, and then publishes d.
async fn overflow(limits: &str) -> (Broker, Peer) {
    let broker = Broker::start(&format!("limits = {{ in_flight_max = 1, {limits} }}")).await;
    let (mut subscriber, mut publisher) = (Peer::new(&broker).await, Peer::new(&broker).await);
    subscriber.subscribe("#", 1).await;
    publisher.publish("first", "").await;
    subscriber.hears("32('first' ~1 ())").await;
    let payload = "x".repeat(1_000);
    publisher.publish("a", &payload).await;
    publisher.say(&format!("30('b' () <{payload}>)")).await.publish("c", &payload).await;
    subscriber.hears_nothing().await;
    assert_eq!(broker.metric("messages_dropped").await, 0);
    publisher.publish("d", &payload).await;
    assert_eq!(broker.metric("messages_dropped/slow_consumer").await, 1);
    (broker, subscriber)
}

#[tokio::test]
async fn a_full_mailbox_drops_the_message_that_its_policy_names() {
    for (limits, kept) in [
        ("mailbox_messages_max = 3", ["a", "c", "d"]),
        ("mailbox_bytes_max = 4000", ["a", "c", "d"]),
        ("mailbox_messages_max = 3, slow_consumer = 'drop-newest'", ["a", "b", "c"]),
    ] {
        let (_broker, mut subscriber) = overflow(limits).await;
        subscriber.say("40(~1)").await;
        for topic in kept {
            assert_eq!(subscriber.client.receive().await.topic, topic, "{limits}");
        }
        subscriber.hears_nothing().await;
    }
}

#[tokio::test]
async fn without_a_message_of_qos_0_the_oldest_is_dropped() {
    let (broker, mut subscriber) = overflow("mailbox_messages_max = 3").await;
    Peer::new(&broker).await.publish("e", "").await;
    assert_eq!(subscriber.say("40(~1)").await.client.receive().await.topic, "c");
}

#[tokio::test]
async fn a_full_mailbox_disconnects_if_its_policy_says_so() {
    let (broker, mut subscriber) = overflow("mailbox_messages_max = 3, slow_consumer = 'disconnect'").await;
    assert_eq!(subscriber.end().await, Some(0x97));
    assert_eq!(broker.metric("disconnects/slow_consumer").await, 1);
}
