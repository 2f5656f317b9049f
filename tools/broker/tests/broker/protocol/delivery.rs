//! What a client may ask for. Durable sessions take another path, so most tests run for both kinds.

use super::peer::{CONNECT_3, Peer, bytes};
use crate::harness::Broker;

/// A transient and a durable session. The clean start ends the session before.
const EXPIRIES: [&str; 2] = ["", "11 0000FFFF"];

async fn connect(broker: &Broker, expiry: &str, properties: &str) -> Peer {
    Peer::with(broker, &format!("10('MQTT' 05 02 0000 ({expiry} {properties}) 'c')")).await
}

#[tokio::test]
async fn the_lower_of_receive_maximum_and_in_flight_max_is_unacknowledged() {
    let broker = Broker::start("limits.in_flight_max = 3").await;
    let mut publisher = Peer::new(&broker).await;
    for (expiry, (asked, window)) in
        EXPIRIES.into_iter().flat_map(|expiry| [(expiry, (2, 2)), (expiry, (4, 3))])
    {
        let mut peer = connect(&broker, expiry, &format!("21 000{asked}")).await;
        peer.subscribe("a", 2).await;
        let message = |number| format!("34('a' ~{number} () <{number}>)");
        for id in 1..=6 {
            publisher
                .ask(&format!("34('a' 000{id} () <{id}>) 62(000{id})"), &format!("50(000{id}) 70(000{id})"))
                .await;
        }
        peer.hears(&(1..=window).map(message).collect::<String>()).await;
        // A PUBREC makes room only if it refuses.
        peer.ask("50(~1)", "62(~1)").await;
        peer.hears_nothing().await;
        peer.ask("70(~1)", &message(window + 1)).await;
        peer.ask("50(~2 80)", &message(window + 2)).await;
        peer.hears_nothing().await;
    }
}

#[tokio::test]
async fn a_repeated_packet_of_qos_2_is_delivered_once_and_unknown_ids_are_named() {
    let broker = Broker::start("").await;
    for expiry in EXPIRIES {
        let mut peer = connect(&broker, expiry, "").await;
        peer.subscribe("a", 0).await;
        peer.ask("34('a' 0001 ())", "50(0001) 30('a' ())").await;
        peer.ask("3C('a' 0001 ()) 62(0001) 62(0001) 50(0009)", "50(0001) 70(0001) 70(0001 92) 62(0009 92)")
            .await;
        peer.ask("34('a' 0001 () <new>)", "50(0001) 30('a' () <new>)").await;
        peer.ask("A2(0001 () 'a' 'a') 30('a' ())", "B0(0001 () 00 11)").await;
        peer.hears_nothing().await;
    }
}

#[tokio::test]
async fn aliases_work_in_both_directions_up_to_each_maximum() {
    let broker = Broker::start("limits.topic_aliases_max = 2").await;
    for expiry in EXPIRIES {
        // A maximum of 0 makes the `Connection` of mqtt-protocol-core panic.
        for (maximum, heard) in [
            ("0000", "30('a' ()) 30('a' ()) 30('b' ()) 30('b' ()) 30('c' ())"),
            ("0001", "30('a' (23 0001)) 30('' (23 0001)) 30('b' ()) 30('b' ()) 30('c' ())"),
            ("FFFF", "30('a' (23 0001)) 30('' (23 0001)) 30('b' (23 0002)) 30('' (23 0002)) 30('c' ())"),
        ] {
            let mut peer = connect(&broker, expiry, &format!("22 {maximum}")).await;
            peer.subscribe("#", 0).await;
            peer.ask(
                "30('a' (23 0002)) 30('' (23 0002)) 30('b' (23 0002)) 30('' (23 0002)) 30('c' ())",
                heard,
            )
            .await;
            assert_eq!(peer.say("30('a' (23 0003))").await.end().await, Some(0x94));
        }
    }
}

#[tokio::test]
async fn no_packet_exceeds_the_maximum_of_its_client() {
    let broker = Broker::start("").await;
    let (mut publisher, fits) = (Peer::new(&broker).await, "x".repeat(16 - 8));
    for expiry in EXPIRIES {
        let mut peer = connect(&broker, expiry, "27 00000010 21 0001 22 0001").await;
        peer.subscribe("a", 1).await;
        for payload in [&format!("{fits}x"), &fits, ""] {
            publisher.publish("a", payload).await;
        }
        // The one that is dropped uses up neither the window nor the alias.
        peer.hears(&format!("32('a' ~1 () <{fits}>)")).await;
        peer.ask("40(~1)", "32('a' ~2 (23 0001))").await;
        peer.ask("00()", "E0(81 ())").await;
    }
    assert_eq!(broker.metric("messages_dropped/packet_too_large").await, 2);
}

#[tokio::test]
async fn subscription_options_decide_on_own_and_retained_messages() {
    let broker = Broker::start("").await;
    let (mut publisher, retain) = (Peer::new(&broker).await, "33('a' 0001 () <x>)");
    publisher.ask(retain, "40(0001)").await;
    let (flagged, plain) = ("31('a' () <x>)", "30('a' () <x>)");
    for expiry in EXPIRIES {
        for (filter, options, at_first, at_second, own, live) in [
            ("a", 0x00, flagged, flagged, plain, plain),
            ("a", 0x04, flagged, flagged, "", plain),
            ("a", 0x08, flagged, flagged, plain, flagged),
            ("a", 0x10, flagged, "", plain, plain),
            ("a", 0x20, "", "", plain, plain),
            ("$share/g/a", 0x00, "", "", plain, plain),
        ] {
            let mut peer = connect(&broker, expiry, "").await;
            for heard in [at_first, at_second] {
                peer.subscribe(filter, options).await;
                peer.hears(heard).await;
                peer.hears_nothing().await;
            }
            peer.ask(plain, own).await;
            publisher.ask(retain, "40(0001)").await;
            peer.hears(live).await;
            peer.hears_nothing().await;
        }
    }
}

#[tokio::test]
async fn overlapping_subscriptions_deliver_once_with_the_highest_qos_and_all_identifiers() {
    let broker = Broker::start("").await;
    for expiry in EXPIRIES {
        let mut peer = connect(&broker, expiry, "").await;
        peer.ask("82(0001 (0B 01) '#' 01) 82(0002 (0B FFFFFF7F) 'a' 00)", "90(0001 () 01) 90(0002 () 00)")
            .await;
        peer.ask("34('a' 0001 ())", "50(0001) 32('a' ~1 (0B 01 0B FFFFFF7F))").await;
        peer.subscribe("a", 2).await;
        peer.ask("34('a' 0002 ())", "50(0002) 34('a' ~2 (0B 01))").await;
        peer.hears_nothing().await;
    }
}

#[tokio::test]
async fn properties_are_passed_on_in_order_and_version_3_gets_none() {
    let broker = Broker::start("").await;
    let mut version_3 = Peer::with(&broker, CONNECT_3).await;
    version_3.ask("82(0001 'a' 00)", "90(0001 00)").await;
    let message = "32('a' 0001 (26 'k' '2' 01 01 03 'text' 08 'reply' 09 0002 00FF 26 'k' '1') <x>)";
    for expiry in EXPIRIES {
        let mut peer = connect(&broker, expiry, "").await;
        peer.subscribe("a", 1).await;
        peer.ask(message, &format!("40(0001) {}", message.replace("0001", "~1"))).await;
        version_3.hears("30('a' <x>)").await;
    }
}

#[tokio::test]
async fn a_session_that_is_resumed_gets_the_retained_messages_that_it_had_yet_to_get() {
    let broker = Broker::start("limits.in_flight_max = 1").await;
    let (mut publisher, resume) = (Peer::new(&broker).await, "10('MQTT' 05 00 0000 (11 FFFFFFFF) 'c')");
    for topic in ["a", "b", "c"] {
        publisher.ask(&format!("33('{topic}' 0001 () <x>)"), "40(0001)").await;
    }
    let mut peer = Peer::with(&broker, resume).await;
    peer.subscribe("#", 1).await;
    peer.hears("33('a' ~1 () <x>)").await;
    for (unacknowledged, next) in [("a", "33('b' ~2 () <x>)"), ("b", "33('c' ~2 () <x>)"), ("c", "")] {
        peer = Peer::with(&broker, resume).await;
        peer.hears(&format!("3B('{unacknowledged}' ~1 () <x>)")).await;
        peer.ask("40(~1)", next).await;
        peer.hears_nothing().await;
    }
    // The replay has ended for good, so this comes once.
    publisher.ask("33('d' 0001 () <x>)", "40(0001)").await;
    peer.hears("32('d' ~2 () <x>)").await;
    peer.say("40(~2)").await.hears_nothing().await;
    Peer::with(&broker, resume).await.hears_nothing().await;
}

#[tokio::test]
async fn a_take_over_comes_after_the_messages_and_the_disconnect_that_have_arrived() {
    let broker =
        Broker::start("limits = { queue_messages_max = 1, in_flight_max = 1, queue_wait_ms = 600000 }").await;
    let (mut slow, mut watcher) =
        (Peer::with(&broker, "10('MQTT' 05 00 0000 (11 FFFFFFFF) 's')").await, Peer::new(&broker).await);
    slow.subscribe("a", 1).await;
    watcher.subscribe("b", 0).await;
    let mut old = Peer::with(&broker, "10('MQTT' 05 06 0000 () 'c' () 'b' 'will')").await;
    old.publish("a", "").await;
    slow.hears("32('a' ~1 ())").await;
    old.publish("a", "").await;
    // The old connection waits for room in the queue, and reads nothing meanwhile.
    old.say("32('a' 0001 ())").await;
    broker.until_metric("messages_received", 3).await;
    old.say("30('b' () <last>) E0()").await;
    let (mut new, connect) = (Peer::open(broker.mqtt).await, "10('MQTT' 05 02 0000 () 'c')");
    let received = broker.metric("bytes_received").await;
    new.say(connect).await;
    broker.until_metric("bytes_received", received + bytes(connect).len() as u64).await;
    slow.say("40(~1)").await;
    assert_eq!(new.connect("").await, Some(0));
    watcher.hears("30('b' () <last>)").await;
    assert_eq!(broker.metric("wills_published").await, 0);
}
