//! A subscriber on a broker that stalls gets what was routed to it, or is disconnected.

use std::collections::BTreeSet;

use super::scale::{at_once, short_grace};
use super::store::leader;
use crate::harness::QoS::{AtLeastOnce, AtMostOnce, ExactlyOnce};
use crate::harness::packets::Publish;
use crate::harness::{Broker, Client, Cluster, Options, QoS, message, retained, text};

/// The first broker is a follower.
pub(super) async fn start(settings: &str) -> Cluster {
    let mut cluster = Cluster::start(settings).await;
    let follower = (leader(&cluster).await + 1) % 3;
    cluster.rotate_left(follower);
    cluster
}

/// Pauses the first broker, and returns when the other brokers have stopped waiting for it.
pub(super) async fn stall(cluster: &Cluster) {
    let _subscriber = subscriber(&cluster[0], Options::transient("stall"), "stall").await;
    cluster[0].pause();
    at_once(2, async |other| {
        let broker = &cluster[1 + other as usize];
        broker.client(&broker.name).await.publish(message("stall", AtLeastOnce, "")).await;
    })
    .await;
}

pub(super) async fn subscriber(broker: &Broker, options: Options, filter: &str) -> Client {
    let mut client = options.connect(broker).await;
    client.subscribe(filter, AtLeastOnce).await;
    client
}

async fn assert_learns_of_gap(subscriber: &mut Client) {
    let disconnect = subscriber.closed().await.expect("a DISCONNECT comes");
    let why = disconnect.properties.unwrap().reason_string.unwrap();
    assert!(why.contains("subscribe again"), "{why}");
}

async fn publish_numbers(publisher: &mut Client, topic: &str, qos: QoS, count: usize) -> Vec<String> {
    let numbers: Vec<_> = (0..count).map(|number| number.to_string()).collect();
    for number in &numbers {
        publisher.publish(message(topic, qos, number)).await;
    }
    publisher.ping().await;
    numbers
}

#[tokio::test]
async fn a_queued_message_does_not_overtake_the_unconfirmed_messages_of_its_publisher() {
    let cluster = start("").await;
    let mut far = subscriber(&cluster[0], Options::durable("far"), "feed").await;
    let mut publisher = cluster[1].client("publisher").await;
    for _ in 0..10 {
        let numbers = publish_numbers(&mut publisher, "feed", AtMostOnce, 500).await;
        publisher.publish(message("feed", AtLeastOnce, "end")).await;
        assert_eq!(far.payloads_until("end").await, numbers);
    }
}

#[tokio::test]
async fn the_wills_and_births_of_a_roaming_device_arrive_in_order_after_a_stall() {
    let cluster = start("").await;
    let screen = subscriber(&cluster[0], Options::transient("screen"), "state").await;
    let log = subscriber(&cluster[0], Options::durable("log"), "state").await;
    stall(&cluster).await;

    let mut expected = Vec::new();
    for connection in 0..6 {
        let [online, offline] = ["online", "offline"].map(|state| format!("{state} {connection}"));
        let options = Options::transient("device").retained_will("state", &offline);
        let mut device = options.connect(&cluster[1 + connection % 2]).await;
        device.publish(Publish { retain: connection < 3, ..message("state", AtMostOnce, &online) }).await;
        device.ping().await;
        expected.extend([online, offline]);
    }
    cluster[1].client("device").await.publish(retained("state", "end")).await;

    cluster[0].resume();
    for mut subscriber in [screen, log] {
        assert_eq!(subscriber.payloads_until("end").await, expected);
        subscriber.ping().await;
    }
}

#[tokio::test]
async fn a_backlog_that_exceeds_a_mailbox_reaches_a_reader_whole_and_disconnects_no_slow_consumer() {
    let cluster = start("limits = { mailbox_messages_max = 50, in_flight_max = 20 }").await;
    let mut reader = subscriber(&cluster[0], Options::transient("reader"), "data").await;
    let mut slow = subscriber(&cluster[0], Options::transient("slow"), "data").await;
    stall(&cluster).await;
    let mut source = cluster[1].client("source").await;
    let expected = publish_numbers(&mut source, "data", AtLeastOnce, 300).await;
    source.publish(message("data", AtLeastOnce, "end")).await;

    cluster[0].resume();
    assert_eq!(reader.payloads_until("end").await, expected);
    assert!(slow.payloads_until("end").await.len() <= 70);
    slow.ping().await;
}

#[tokio::test]
async fn the_only_members_of_a_group_get_its_jobs_after_a_stall() {
    let cluster = start("").await;
    let kinds = [(0, AtMostOnce), (0, AtLeastOnce), (0, ExactlyOnce), (60, AtMostOnce)];
    let mut workers = Vec::new();
    for (number, (expiry_s, _)) in kinds.into_iter().enumerate() {
        let options = Options::transient(&format!("worker{number}")).expiry_s(expiry_s);
        workers.push(subscriber(&cluster[0], options, &format!("$share/workers/{number}")).await);
    }
    stall(&cluster).await;
    let mut source = cluster[1].client("source").await;
    for (number, (_, qos)) in kinds.into_iter().enumerate() {
        publish_numbers(&mut source, &number.to_string(), qos, 20).await;
    }

    cluster[0].resume();
    for mut worker in workers {
        let mut jobs = BTreeSet::new();
        while jobs.len() < 20 {
            assert!(jobs.insert(text(&worker.receive().await.payload)));
        }
    }
    assert_eq!(cluster[1].metric("messages_dropped").await, 0);
}

#[tokio::test]
async fn a_backlog_that_overflows_disconnects_the_subscribers_and_no_other_client() {
    let cluster = start("").await;
    let screen = subscriber(&cluster[0], Options::transient("screen"), "video").await;
    let log = subscriber(&cluster[0], Options::durable("log"), "video").await;
    let mut sensor = cluster[0].client("sensor").await;
    stall(&cluster).await;
    let mut camera = cluster[1].client("camera").await;
    for _ in 0..40 {
        camera.publish(message("video", AtMostOnce, &"x".repeat(900_000))).await;
    }
    camera.ping().await;
    assert!(cluster[1].metric("messages_dropped/node_unreachable").await > 0);

    cluster[0].resume();
    for mut subscriber in [screen, log] {
        assert_learns_of_gap(&mut subscriber).await;
    }
    sensor.ping().await;
}

#[tokio::test]
#[ignore = "`cargo xtask broker` runs it"]
async fn a_broker_that_dies_disconnects_the_subscribers_of_another_broker_only_if_it_had_their_backlog() {
    for restarts_at_once in [true, false] {
        kill_broker_with_backlog(restarts_at_once).await;
    }
}

async fn kill_broker_with_backlog(restarts_at_once: bool) {
    let mut cluster = start("partition.after_ms = 60000").await;
    let mut screen = subscriber(&cluster[0], Options::transient("screen"), "door").await;
    let mut healthy = subscriber(&cluster[2], Options::transient("healthy"), "door").await;
    cluster[0].pause();
    let mut door = cluster[1].client("door").await;
    door.publish(retained("door", "open")).await;
    door.publish(retained("door", "closed")).await;
    cluster[1].kill();

    cluster[0].resume();
    if !restarts_at_once {
        assert_learns_of_gap(&mut screen).await;
    }
    cluster[1].restart().await;
    if restarts_at_once {
        assert_learns_of_gap(&mut screen).await;
    }

    cluster[1].client("door").await.publish(retained("door", "end")).await;
    assert_eq!(healthy.payloads_until("end").await, ["open", "closed"]);
    healthy.ping().await;
}

#[tokio::test]
#[ignore = "`cargo xtask broker` runs it"]
async fn a_stall_beyond_the_grace_period_disconnects_all_clients_under_both_policies() {
    for policy in ["refuse", "serve-local"] {
        let settings = format!("{}partition = {{ policy = '{policy}', after_ms = 60000 }}", short_grace());
        let cluster = start(&settings).await;
        let mut screen = subscriber(&cluster[0], Options::transient("screen"), "door").await;
        let mut sensor = cluster[0].client("sensor").await;
        cluster.until_metric("cluster_connections", 2).await;
        cluster[0].pause();
        cluster[1].until_metric("cluster_connections", 0).await;

        cluster[0].resume();
        for client in [&mut screen, &mut sensor] {
            assert_ne!(client.disconnect_code().await, 0x8E, "no other connection has the id");
        }
    }
}

#[tokio::test]
#[ignore = "`cargo xtask broker` runs it"]
async fn a_message_that_is_overtaken_behind_a_cut_link_disconnects_only_its_subscribers() {
    let Some(cluster) = Cluster::start_on_machines("").await else { return };
    let first = leader(&cluster).await;
    let [here, cut_off] = [1, 2].map(|after| (first + after) % 3);
    let mut screen = subscriber(&cluster[here], Options::transient("screen"), "door").await;
    let mut other = subscriber(&cluster[here], Options::transient("other"), "window").await;
    cluster.machines().cut(cut_off as u8, here as u8).unwrap();

    let mut sensor = cluster[cut_off].client("sensor").await;
    sensor.publish(retained("door", "old")).await;
    sensor.publish(retained("window", "open")).await;
    cluster[first].client("switch").await.publish(retained("door", "new")).await;
    assert_eq!(screen.receive().await.payload, "new");

    cluster.machines().restore_links().unwrap();
    assert_learns_of_gap(&mut screen).await;
    assert_eq!(other.receive().await.payload, "open");
    other.ping().await;
}

#[tokio::test]
#[ignore = "`cargo xtask broker` runs it"]
async fn a_kept_message_does_not_follow_the_newer_retained_message_of_a_later_subscription() {
    let Some(cluster) = Cluster::start_on_machines("").await else { return };
    let first = leader(&cluster).await;
    let [here, cut_off] = [1, 2].map(|after| (first + after) % 3);
    let former = subscriber(&cluster[here], Options::transient("former"), "door").await;
    let mut screen = subscriber(&cluster[here], Options::transient("screen"), "end").await;
    cluster.machines().cut(cut_off as u8, here as u8).unwrap();

    // The newer message finds no route.
    let mut sensor = cluster[cut_off].client("sensor").await;
    sensor.publish(retained("door", "old")).await;
    former.disconnect().await;
    cluster.until_metric("cluster_routes", 1).await;
    sensor.publish(retained("door", "new")).await;
    screen.subscribe("door", AtLeastOnce).await;

    cluster.machines().restore_links().unwrap();
    sensor.publish(message("end", AtLeastOnce, "end")).await;
    assert_eq!(screen.payloads_until("end").await, ["new"]);
}

#[tokio::test]
#[ignore = "`cargo xtask broker` runs it"]
async fn a_retained_message_whose_broker_has_missed_its_commit_still_reaches_the_subscribers() {
    let Some(cluster) = Cluster::start_on_machines("").await else { return };
    let first = leader(&cluster).await;
    let [other, deaf] = [1, 2].map(|after| (first + after) % 3);
    let mut screen = subscriber(&cluster[first], Options::transient("screen"), "door").await;
    let mut sensor = cluster[deaf].client("sensor").await;

    // The write still reaches the leader, unless the broker notices the cut first.
    for from in [other, first] {
        cluster.machines().cut(from as u8, deaf as u8).unwrap();
    }
    sensor.publish(Publish { retain: true, ..message("door", AtMostOnce, "open") }).await;
    sensor.closed().await;
    cluster.machines().restore_links().unwrap();
    cluster.until_metric("cluster_connections", 1).await;

    for stored in super::durability::replayed(&cluster[first], "door").await {
        assert_eq!(screen.receive().await.payload, stored);
    }
}
