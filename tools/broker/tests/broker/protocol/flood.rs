//! Three brokers under hostile load. `BROKER_SCALE=full` runs it at full size.

use std::net::SocketAddr;
use std::time::Duration;

use futures::future::join_all;
use tokio::net::TcpSocket;
use tokio::task::JoinSet;
use tokio::time::{Instant, interval_at};

use super::peer::{CONNECT_3, CONNECT_5, Peer, bytes};
use crate::harness::{Broker, Client, Cluster};
use crate::scenarios::scale::{OVERLOADED, at_once, size};

/// The most memory that each broker has had.
fn peaks_mib(cluster: &[Broker]) -> Vec<u64> {
    let peak = |broker: &Broker| {
        let status = std::fs::read_to_string(format!("/proc/{}/status", broker.pid())).unwrap();
        status.split_once("VmHWM:").unwrap().1.split_whitespace().next().unwrap().parse::<u64>().unwrap()
            >> 10
    };
    cluster.iter().map(peak).collect()
}

fn assert_bounded(cluster: &[Broker], before: &[u64], growth_mib_max: u64) {
    let after = peaks_mib(cluster);
    println!("peak memory in MiB: {before:?} before, {after:?} after");
    assert!(after.iter().zip(before).all(|(after, before)| *after <= before + growth_mib_max));
}

async fn sum(cluster: &Cluster, metric: &str) -> u64 {
    join_all(cluster.iter().map(|broker| broker.metric(metric))).await.into_iter().sum()
}

#[tokio::test]
async fn clients_that_subscribe_to_all_and_never_read_cost_bounded_memory_and_hold_up_no_other() {
    const MESSAGES: u64 = 500;
    let (clients, payload) = (size(200, 2_000), "x".repeat(256 << 10));
    let cluster = Cluster::start(&format!(
        "{OVERLOADED}limits.mailbox_bytes_max = 1000000\nlimits.packet_timeout_ms = 600000"
    ))
    .await;
    let before = peaks_mib(&cluster);
    // With QoS 1 the window fills, and with QoS 0 the socket.
    let deaf = join_all((0..clients).map(async |number| {
        let mut peer = Peer::with(&cluster[number % 3], "10('MQTT' 05 02 0000 (21 0001) '')").await;
        peer.subscribe("#", (number >= 9).into()).await;
        peer
    }))
    .await;
    let (mut publisher, mut reader) = (Peer::new(&cluster[0]).await, Peer::new(&cluster[1]).await);
    publisher.publish("a", "").await;
    reader.subscribe("#", 0).await;
    assert_eq!(cluster[1].metric("cluster_routes").await, 3);
    for number in 0..MESSAGES {
        publisher.publish(&number.to_string(), &payload).await;
        reader.hears(&format!("30('{number}' () <{payload}>)")).await;
    }
    assert!(sum(&cluster, "messages_dropped/slow_consumer").await > clients as u64 * MESSAGES * 9 / 10);
    // Half of what each broker has received.
    assert_bounded(&cluster, &before, 62);
    drop((deaf, reader));
    cluster.until_metric("cluster_routes", 0).await;
}

#[tokio::test]
async fn a_burst_for_many_durable_sessions_is_routed_in_parts() {
    let broker = [Broker::start(&format!("{OVERLOADED}limits.queue_messages_max = 1")).await];
    // Each match of a message has a copy of the client id.
    at_once(200, async |number| {
        let mut peer = Peer::with(&broker[0], &format!("10('MQTT' 04 00 0000 '{number:01000}')")).await;
        peer.ask("82(0001 '#' 01)", "90(0001 01)").await;
        peer.say("E0()").await.end().await;
    })
    .await;
    broker[0].until_metric("cluster_connections", 0).await;
    let (mut publisher, before) = (Peer::with(&broker[0], CONNECT_3).await, peaks_mib(&broker));
    publisher.ask(&"32('a' 0001)".repeat(256), &"40(0001)".repeat(256)).await;
    assert_eq!(broker[0].metric("cluster_queued").await, 200);
    assert_eq!(broker[0].metric("messages_dropped/queue_full").await, 255 * 200);
    // All matches together have 60 MiB.
    assert_bounded(&broker, &before, 40);
}

#[tokio::test]
async fn a_megabyte_of_properties_is_not_parsed_for_each_subscriber() {
    let broker = Broker::start("").await;
    let user_ticks = || {
        let stat = std::fs::read_to_string(format!("/proc/{}/stat", broker.pid())).unwrap();
        stat.split(' ').nth(13).unwrap().parse::<u64>().unwrap()
    };
    let cost = async |packet: Vec<u8>| {
        let mut peers = join_all((0..100).map(|_| Peer::new(&broker))).await;
        join_all(peers.iter_mut().map(|peer| peer.subscribe("a", 0))).await;
        let before = user_ticks();
        peers[0].client.send_bytes(&packet).await;
        for peer in &mut peers {
            assert!(peer.next().await.unwrap() == packet);
        }
        user_ticks() - before
    };
    let pairs = "\x26\0\0\0\0".repeat(198_000);
    let as_payload = cost(bytes(&format!("30('a' () <{pairs}>)"))).await;
    let as_properties = cost(bytes(&format!("30('a' (<{pairs}>))"))).await;
    println!("processor ticks: {as_payload} as a payload, {as_properties} as properties");
    // Parsing them once takes about 10 ticks.
    assert!(as_properties < 4 * as_payload + 100);
}

/// What a visitor sends last, and how that is counted.
const ENDS: [(&str, &str); 4] = [
    ("E0()", "normal"),
    ("00()", "malformed_packet"),
    ("30 FFFFFF7F", "packet_too_large"),
    ("30 7F 00", "connection_lost"),
];

const SECOND: Duration = Duration::from_secs(1);

/// Connects once a second, but not before its last CONNECT is answered. Returns how long each answer took.
async fn visit(broker: SocketAddr, number: usize, first_at: Instant, seconds: u32) -> Vec<Duration> {
    let (mut pace, mut waits) = (interval_at(first_at, SECOND), Vec::new());
    while waits.is_empty() || (waits.len() < seconds as usize && first_at.elapsed() < SECOND * seconds) {
        pace.tick().await;
        let (began, socket) = (Instant::now(), TcpSocket::new_v4().expect("`ulimit -n` is high enough"));
        // One address would run out of ports.
        socket.bind(([127, 0, 1, 1 + (number % 250) as u8], 0).into()).unwrap();
        let mut peer = Peer::from(Client::over(socket.connect(broker).await.unwrap()));
        // All other visitors may be served first.
        peer.patience *= 10;
        assert_eq!(peer.connect(CONNECT_5).await, Some(0));
        waits.push(began.elapsed());
        peer.say(ENDS[number % ENDS.len()].0).await;
    }
    waits
}

#[tokio::test]
async fn a_storm_of_connects_and_bad_packets_is_counted_and_leaves_nothing_behind() {
    let ((clients, seconds), cluster) = (size((200, 1), (10_000, 10)), Cluster::start(OVERLOADED).await);
    let (mut publisher, mut reader) = (Peer::new(&cluster[0]).await, Peer::new(&cluster[1]).await);
    reader.subscribe("#", 0).await;
    let (before, began, mut visitors) = (peaks_mib(&cluster), Instant::now(), JoinSet::new());
    for number in 0..clients {
        let visits =
            visit(cluster[number % 3].mqtt, number, began + SECOND / 10_000 * number as u32, seconds);
        visitors.spawn(async move { (number % ENDS.len(), visits.await) });
    }
    let (mut waits, mut ends) = (Vec::new(), [0; ENDS.len()]);
    while !visitors.is_empty() {
        publisher.publish("a", "others are served meanwhile").await;
        reader.hears("30('a' () <others are served meanwhile>)").await;
        while let Some((end, more)) = visitors.try_join_next().map(Result::unwrap) {
            ends[end] += more.len() as u64;
            waits.extend(more);
        }
    }
    waits.sort();
    let (count, time) = (waits.len(), began.elapsed());
    let (rate, median, longest) = (count as f64 / time.as_secs_f64(), waits[count / 2], waits[count - 1]);
    println!("{clients} clients offer one connect a second each: {count} served in {time:.1?}, {rate:.0}/s");
    println!("CONNACK after {median:.1?} in the median, {longest:.1?} at most");
    cluster.until_metric("cluster_connections", 2).await;
    for ((_, reason), count) in ENDS.into_iter().zip(ends) {
        assert_eq!(sum(&cluster, &format!("disconnects/{reason}")).await, count, "{reason}");
    }
    assert_bounded(&cluster, &before, size(64, 512));
}
