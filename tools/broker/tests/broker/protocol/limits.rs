//! Each limit of the settings: what is at it passes, and the next does not. Mailboxes and times are in `slow_clients`.

use std::time::{Duration, Instant};

use tabularaft::schema::TableOption;

use super::peer::{CONNECT_3, CONNECT_5, Peer, bytes, contains};
use crate::harness::packets::{Packet, Publish};
use crate::harness::{Broker, Options, QoS, retained};

fn durable(id: &str) -> String {
    format!("10('MQTT' 05 00 0000 (11 FFFFFFFF) '{id}')")
}

#[tokio::test]
async fn the_largest_packet_with_the_longest_names_is_retained_queued_and_kept_as_a_will() {
    let broker = Broker::start("").await;
    let (id, topic) = ("c".repeat(1_024), "t".repeat(4_096));
    let payload = "x".repeat(1_000_000 - 4_096 - 9);
    let publish = |flags, id| format!("{flags}('{topic}' {id} () <{payload}>)");
    assert_eq!(bytes(&publish("33", "0001")).len(), 1_000_000);
    let mut peer = Peer::with(&broker, &durable(&id)).await;
    peer.subscribe(&topic, 1).await;
    peer.ask(&publish("33", "0001"), &format!("40(0001) {}", publish("32", "~1"))).await;
    peer.subscribe(&topic, 1).await;
    peer.hears(&publish("33", "~2")).await;
    assert_eq!(peer.say(&format!("33('{topic}' 0001 () <{payload}x>)")).await.end().await, Some(0x95));

    let properties = format!("26 'k' '{}'", &payload[..65_535]).repeat(15);
    let connect = |will| format!("10('MQTT' 05 2E 0000 () '{id}' ({properties}) '{topic}' '{will}')");
    let will = &payload[..1_000_000 - bytes(&connect("")).len()];
    let mut subscriber = Peer::new(&broker).await;
    subscriber.subscribe(&topic, 0x20).await;
    drop(Peer::with(&broker, &connect(will)).await);
    subscriber.hears(&format!("30('{topic}' ({properties}) <{will}>)")).await;
}

#[tokio::test]
async fn longer_names_and_more_than_128_levels_are_refused() {
    let broker = Broker::start("").await;
    for length in [1_025, 65_535] {
        assert_eq!(Peer::open(broker.mqtt).await.connect(&durable(&"c".repeat(length))).await, Some(0x85));
    }
    for topic in ["t".repeat(4_097), "t".repeat(65_535), "/".repeat(128)] {
        let mut peer = Peer::new(&broker).await;
        peer.ask(&format!("82(0001 () '{topic}' 00)"), "90(0001 () 8F)").await;
        assert_eq!(peer.say(&format!("30('{topic}' ())")).await.end().await, Some(0x90));
    }
    assert_eq!(broker.metric("connects_refused/client_id_invalid").await, 2);
    assert_eq!(broker.metric("subscribes_refused/filter_invalid").await, 3);
    assert_eq!(broker.metric("disconnects/topic_invalid").await, 3);
    let (mut peer, deepest) = (Peer::new(&broker).await, format!("30('{}' ())", "/".repeat(127)));
    peer.subscribe(&"+/".repeat(127), 0).await;
    peer.ask(&deepest, &deepest).await;
}

#[tokio::test]
async fn names_of_64_kib_work_where_the_settings_allow_them() {
    let limits =
        "limits = { client_id_bytes_max = 65535, topic_bytes_max = 65535, packet_bytes_max = 200000 }";
    let (broker, name) = (Broker::start(limits).await, "\u{20AC}".repeat(65_535 / 3));
    for connect in [durable(&name), format!("10('MQTT' 05 02 0000 () '{name}')")] {
        let mut peer = Peer::with(&broker, &connect).await;
        peer.ask(&format!("33('{name}' 0001 () <x>)"), "40(0001)").await;
        peer.subscribe(&name, 1).await;
        peer.hears(&format!("33('{name}' ~1 () <x>)")).await;
        peer.subscribe(&format!("$share/g/{}", &name[9..]), 1).await;
        // A publisher could get its own message before its PUBACK.
        Peer::new(&broker).await.publish(&name[9..], "y").await;
        peer.hears(&format!("32('{}' ~2 () <y>)", &name[9..])).await;
    }
}

#[tokio::test]
async fn a_session_has_subscriptions_max_subscriptions() {
    let broker = Broker::start("limits.subscriptions_max = 2").await;
    let mut peer = Peer::with(&broker, &durable("c")).await;
    peer.ask("82(0001 () 'a' 00 'b' 00)", "90(0001 () 00 00)").await;
    peer.ask("82(0001 () 'c' 00 'a' 01)", "90(0001 () 97 01)").await;
    let mut peer = Peer::with(&broker, "10('MQTT' 04 00 0000 'c')").await;
    peer.ask("82(0001 'c' 00)", "90(0001 80)").await;
    peer.ask("A2(0002 'a') 82(0003 'c' 00)", "B0(0002) 90(0003 00)").await;
    assert_eq!(broker.metric("subscribes_refused/subscription_limit").await, 2);
}

#[tokio::test]
async fn at_sessions_max_only_clients_that_need_no_new_record_connect() {
    let broker = Broker::start("limits.sessions_max = 2").await;
    for (id, code) in [("a", 0), ("b", 0), ("c", 0x97), ("a", 0)] {
        assert_eq!(Peer::open(broker.mqtt).await.connect(&durable(id)).await, Some(code), "{id}");
    }
    Peer::new(&broker).await;
    assert_eq!(broker.metric("connects_refused/session_limit").await, 1);
}

#[tokio::test]
async fn at_sessions_bytes_max_no_session_begins_and_no_will_grows() {
    let broker = Broker::start("limits.sessions_bytes_max = 2000").await;
    let mut peers = Vec::new();
    for (id, will_bytes, code) in
        [("a", 1_000, 0), ("b", 1_000, 0), ("c", 1, 0x97), ("a", 1_001, 0x97), ("a", 1_000, 0)]
    {
        let connect =
            format!("10('MQTT' 05 04 0000 (11 FFFFFFFF) '{id}' () 't' '{}')", "x".repeat(will_bytes));
        let mut peer = Peer::open(broker.mqtt).await;
        assert_eq!(peer.connect(&connect).await, Some(code), "{id} {will_bytes}");
        peers.push(peer);
    }
    Peer::new(&broker).await;
}

/// Clients could fill the memory of all nodes through each of these.
#[tokio::test]
async fn the_tables_of_messages_and_subscriptions_have_a_bytes_max() {
    let broker = Broker::start("").await;
    for table in ["queue", "in_flight", "retained", "subscription"] {
        let info = broker.admin().await.table(&table.parse().unwrap()).await.unwrap();
        assert_eq!(info.def.options.bytes_max, Some(1 << 30), "{table}");
    }
}

#[tokio::test]
async fn a_full_table_disconnects_the_publisher_and_its_will_is_sent_without_being_retained() {
    let broker = Broker::start("").await;
    let (admin, table) = (broker.admin().await, "retained".parse().unwrap());
    admin.set_table_options(&table, vec![TableOption::BytesMax(Some(1))]).await.unwrap();
    let mut watcher = broker.client("watcher").await;
    watcher.subscribe("#", QoS::AtLeastOnce).await;
    let mut options = Options::transient("device").will("wills", 0);
    options.will.as_mut().unwrap().retain = true;
    let mut device = options.connect(&broker).await;
    device.send(Packet::Publish(Publish { pkid: 1, ..retained("state", "too much") })).await;
    assert_eq!(device.disconnect_code().await, 0x97);
    assert_eq!(watcher.receive().await.topic, "wills");
    broker.until_metric("disconnects/store_full", 1).await;
    assert_eq!(broker.metric("cluster_retained").await, 0);
}

/// Each write has the client id, so 1 MB of these would put 250 MB into the log.
#[tokio::test]
async fn a_filter_that_one_packet_repeats_counts_each_time() {
    let broker = Broker::start("").await;
    let mut peer = Peer::with(&broker, &durable(&"c".repeat(1_024))).await;
    let before = broker.metric("applied_index").await;
    let (filters, codes) = ("'a' 00".repeat(20_000), "00".repeat(1_000) + &"97".repeat(19_000));
    peer.ask(&format!("82(0001 () {filters})"), &format!("90(0001 () {codes})")).await;
    let entries = broker.metric("applied_index").await - before;
    assert!(entries < 10, "{entries} log entries");
    peer.ask("32('a' 0001 ())", "40(0001) 30('a' ())").await;
}

#[tokio::test]
async fn the_connack_states_the_limits_and_what_they_have_lowered() {
    let broker = Broker::start(
        "[limits]
         receive_maximum = 2
         packet_bytes_max = 256
         topic_aliases_max = 3
         keep_alive_s_max = 600
         session_expiry_s_max = 1",
    )
    .await;
    // The epoch, property 26, comes last.
    for (asked, lowered) in
        [("0258 (11 00000001)", ""), ("0000 ()", "13 0258"), ("0259 (11 00000002)", "13 0258 11 00000001")]
    {
        let mut peer = Peer::open(broker.mqtt).await;
        let connack = peer.say(&format!("10('MQTT' 05 02 {asked} 'c')")).await.next().await.unwrap();
        assert!(contains(&connack, &format!("21 0002 27 00000100 22 0003 {lowered} 26")), "{connack:02X?}");
    }
    Peer::with(&broker, &durable("d")).await.say("E0(00 (11 FFFFFFFF))").await.end().await;
    Peer::with(&broker, "10('MQTT' 04 00 0000 'e')").await;
    broker.until_metric("cluster_sessions", 0).await;
}

#[tokio::test]
async fn only_the_packet_ids_of_qos_2_in_version_5_are_held_to_the_receive_maximum_and_only_once() {
    let broker = Broker::start("limits.receive_maximum = 2").await;
    let connect = "10 ('MQTT' 05 02 0000 () 'gateway')";
    let mut peer = Peer::with(&broker, connect).await;
    peer.ask("34('a' 0001 ()) 34('a' 0002 ()) 3C('a' 0002 ()) 30('a' ())", "50(0001) 50(0002) 50(0002)")
        .await;
    peer.ask("62(0001) 34('a' 0003 ())", "70(0001) 50(0003)").await;
    peer.ask("32('a' 0004 ()) 32('a' 0005 ()) 32('a' 0006 ())", "40(0004) 40(0005) 40(0006)").await;
    assert_eq!(peer.say("34('a' 0007 ())").await.end().await, Some(0x93));
    assert_eq!(broker.metric("disconnects/receive_maximum").await, 1);

    let mut returned = Peer::with(&broker, connect).await;
    returned.ask("34('a' 0001 ()) 34('a' 0002 ()) 34('a' 0003 ())", "50(0001) 50(0002) 50(0003)").await;
    let (nameless, burst) =
        ("10 ('MQTT' 05 02 0000 () '')", "34('a' 0001 ()) 34('a' 0002 ()) 34('a' 0003 ())");
    let mut peer = Peer::with(&broker, nameless).await;
    peer.ask(burst, "50(0001) 50(0002)").await;
    assert_eq!(peer.end().await, Some(0x93));
    Peer::with(&broker, nameless).await.ask(burst, "50(0001) 50(0002) 50(0003)").await;
    let mut peer = Peer::with(&broker, CONNECT_3).await;
    peer.ask("34('a' 0001) 34('a' 0002) 34('a' 0003)", "50(0001) 50(0002) 50(0003)").await;
}

#[tokio::test]
async fn a_burst_of_qos_1_above_the_receive_maximum_is_answered_in_order() {
    let broker = Broker::start("").await;
    let burst: Vec<_> = (1..=1_000).map(|id| format!("33('point/{id}' {id:04X} () <on>)")).collect();
    let answers: Vec<_> = (1..=1_000).map(|id| format!("40({id:04X})")).collect();

    Peer::new(&broker).await.ask(&burst.join(" "), &answers.join(" ")).await;
    assert_eq!(broker.metric("cluster_retained").await, 1_000);
}

#[tokio::test]
async fn a_full_queue_refuses_messages_and_keeps_those_that_it_has() {
    let broker = Broker::start("limits = { queue_messages_max = 3, queue_bytes_max = 2000 }").await;
    let mut publisher = Peer::new(&broker).await;
    for (id, payload, room) in [("small", "x".to_owned(), 3), ("large", "x".repeat(1_000), 2)] {
        let mut peer = Peer::with(&broker, &durable(id)).await;
        peer.subscribe(id, 1).await;
        peer.say("E0()").await.end().await;
        for _ in 0..room {
            publisher.publish(id, &payload).await;
        }
        publisher.ask(&format!("32('{id}' 0001 ())"), "40(0001 97)").await;
        let mut peer = Peer::with(&broker, &durable(id)).await;
        for number in 1..=room {
            peer.hears(&format!("32('{id}' ~{number} () <{payload}>)")).await;
        }
        peer.hears_nothing().await;
        publisher.publish(id, "there is room again").await;
    }
    assert_eq!(broker.metric("messages_dropped/queue_full").await, 2);
}

#[tokio::test]
async fn a_publisher_waits_for_a_connected_client_with_a_full_queue_only_for_queue_wait_ms() {
    let broker =
        Broker::start("limits = { queue_messages_max = 1, in_flight_max = 1, queue_wait_ms = 300 }").await;
    let (mut publisher, mut peer) = (Peer::new(&broker).await, Peer::with(&broker, &durable("c")).await);
    peer.subscribe("a", 1).await;
    publisher.publish("a", "in flight").await;
    peer.hears("32('a' ~1 () <in flight>)").await;
    publisher.publish("a", "queued").await;
    let began = Instant::now();
    publisher.ask("32('a' 0001 ())", "40(0001 97)").await;
    assert!(began.elapsed() >= Duration::from_millis(300));
    peer.ask("40(~1)", "32('a' ~2 () <queued>)").await;
    publisher.publish("a", "there is room again").await;
}

#[tokio::test]
async fn a_client_that_publishes_into_its_own_full_queue_gets_as_much_room_again() {
    let broker =
        Broker::start("limits = { queue_messages_max = 1, in_flight_max = 1, queue_wait_ms = 600000 }").await;
    let (mut publisher, mut peer) = (Peer::new(&broker).await, Peer::with(&broker, &durable("c")).await);
    peer.subscribe("a", 1).await;
    publisher.publish("a", "in flight").await;
    peer.hears("32('a' ~1 () <in flight>)").await;
    publisher.publish("a", "queued").await;
    peer.publish("a", "own").await;
    peer.ask("32('a' 0001 ())", "40(0001 97)").await;
    // Other publishers still wait.
    publisher.say("32('a' 0001 () <last>)").await;
    broker.until_metric("messages_received", 5).await;
    for (number, payload) in (1..).zip(["queued", "own", "last"]) {
        peer.ask(&format!("40(~{number})"), &format!("32('a' ~{} () <{payload}>)", number + 1)).await;
    }
    publisher.hears("40(0001)").await;
}

#[tokio::test]
async fn a_publisher_over_its_rate_is_slowed_and_loses_nothing() {
    let broker = Broker::start("limits.messages_per_second_max = 20").await;
    let (mut peer, messages) = (Peer::new(&broker).await, "30('a' ())".repeat(30));
    peer.subscribe("a", 0).await;
    let began = Instant::now();
    Peer::new(&broker).await.say(&messages).await;
    peer.hears(&messages).await;
    assert!(began.elapsed() >= Duration::from_millis(500));
}

#[tokio::test]
async fn a_listener_refuses_connections_beyond_its_number_and_its_rate() {
    let broker = Broker::start(
        "listener = [{ address = '127.0.0.1:0', connections_max = 2 },
                     { address = '127.0.0.1:0', connects_per_second_max = 2 }]",
    )
    .await;
    for (listener, code, reason) in [(1, 0x97, "connection_limit"), (2, 0x9F, "connection_rate")] {
        // The broker finds all three at once, however slow this test is.
        broker.pause();
        let open = || Peer::open(broker.listener(listener));
        let mut peers = [open().await, open().await, open().await];
        broker.resume();
        for (peer, code) in peers.iter_mut().zip([0, 0, code]) {
            assert_eq!(peer.connect(CONNECT_5).await, Some(code));
        }
        assert_eq!(broker.metric(&format!("connects_refused/{reason}")).await, 1);
        drop(peers);
        broker.until("it accepts again", async || open().await.connect(CONNECT_5).await == Some(0)).await;
    }
}
