//! Many clients come or go at once.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::process::Stdio;
use std::time::{Duration, Instant};

use tokio::process::{Child, Command};

use super::durability::replayed;
use super::scale::{OVERLOADED, at_once, grace, is_full, report, short_grace, size};
use super::store::{assert_equal_copies, route, until_no_clients, until_routes};
use crate::harness::QoS::AtLeastOnce;
use crate::harness::{Broker, Client, Cluster, Options, message, retained, text};

/// What some work has cost.
struct Cost {
    time: Duration,
    entries: u64,
}

async fn measure<T>(broker: &Broker, work: impl Future<Output = T>) -> (T, Cost) {
    let (index, began) = (broker.metric("applied_index").await, Instant::now());
    (work.await, Cost { time: began.elapsed(), entries: broker.metric("applied_index").await - index })
}

/// It has subscribed to a topic of its own.
async fn device(address: SocketAddr, options: Options) -> Client {
    let mut client = Client::try_connect(address, &options).await.unwrap();
    client.subscribe(&format!("to/{}", options.id), AtLeastOnce).await;
    client
}

#[tokio::test]
async fn the_rows_of_a_killed_node_go_in_few_entries_and_each_will_is_published_once() {
    let (mut cluster, count) = (Cluster::start(&(short_grace() + OVERLOADED)).await, size(200, 5_000));
    let _clients = at_once(count, async |number| {
        let mut client =
            device(cluster[0].mqtt, Options::transient(&number.to_string()).will("wills", 0)).await;
        if number < 20 {
            client.subscribe("$share/workers/jobs", AtLeastOnce).await;
        }
        client
    })
    .await;
    let (mut watcher, mut worker) = (cluster[1].client("watcher").await, cluster[2].client("worker").await);
    watcher.subscribe("wills", AtLeastOnce).await;
    worker.subscribe("$share/workers/jobs", AtLeastOnce).await;

    cluster[0].kill();
    let ((), rows) = measure(&cluster[1], async {
        for job in (0..10).map(|job| job.to_string()) {
            watcher.publish(message("jobs", AtLeastOnce, &job)).await;
            assert_eq!(worker.receive().await.payload, job);
        }
        cluster[1].until_metric("cluster_routes", 2).await;
        cluster[1].until_metric("cluster_connections", 2).await;
    })
    .await;
    let ((), wills) = measure(&cluster[1], async {
        let mut wills = BTreeSet::new();
        for _ in 0..count {
            assert!(wills.insert(text(&watcher.receive().await.payload)), "a will came twice");
        }
    })
    .await;
    report(&format!(
        "SIGKILL with {count} clients, grace {:?}: rows gone after {:.1?} in {} entries, all wills {:.1?} later in {} more",
        grace(),
        rows.time,
        rows.entries,
        wills.time,
        wills.entries
    ));
    assert!(rows.entries + wills.entries < count / 4);
    assert!(rows.time < 3 * grace(), "an election and the grace period are over");

    cluster[0].restart().await;
    until_routes(&cluster, vec![route("wills", &cluster[1]), route("jobs", &cluster[2])]).await;
    cluster.until_metric("cluster_connections", 2).await;
    cluster.until_metric("cluster_sessions", 0).await;
    assert_equal_copies(&cluster).await;
    cluster[0].client("publisher").await.publish(message("wills", AtLeastOnce, "end")).await;
    assert_eq!(watcher.receive().await.payload, "end");
}

#[tokio::test]
async fn the_clients_of_a_killed_node_find_their_sessions_and_messages_on_the_others() {
    let (mut cluster, count) = (Cluster::start(&(short_grace() + OVERLOADED)).await, size(200, 5_000));
    // Only the transient ones have routes.
    let is_durable = |number| number % 5 != 0;
    let options = |number: u64| {
        let mut options =
            if is_durable(number) { Options::durable } else { Options::transient }(&number.to_string());
        options.properties.receive_maximum = Some(1);
        options
    };
    let _before = at_once(count, async |number| {
        let (mut client, topic) = (device(cluster[0].mqtt, options(number)).await, format!("to/{number}"));
        client.publish(message(&topic, AtLeastOnce, "in flight")).await;
        client.publish(retained(&topic, "queued")).await;
        client
    })
    .await;

    cluster[0].kill();
    let reconnect =
        at_once(count, async |number| options(number).connect(&cluster[1 + number as usize % 2]).await);
    let (mut clients, back) = measure(&cluster[1], reconnect).await;
    let receive = (0..).zip(&mut clients).map(async |(number, client)| {
        assert_eq!(client.connack().session_present, is_durable(number));
        if is_durable(number) {
            assert_eq!(client.payloads_until("queued").await, ["in flight"]);
        }
    });
    let (_, served) = measure(&cluster[1], futures::future::join_all(receive)).await;
    report(&format!(
        "SIGKILL with {count} clients that reconnect: the last is back after {:.2?} and {} entries, and has its messages {:.2?} later",
        back.time, back.entries, served.time
    ));
    assert_eq!(replayed(&cluster[2], "to/#").await.len() as u64, count);
    for broker in &cluster[1..] {
        broker.until_metric("cluster_routes", 0).await;
        broker.until_metric("cluster_connections", count).await;
        broker.until_metric("cluster_subscriptions", count / 5 * 4).await;
    }
}

#[tokio::test]
async fn clients_that_connect_and_subscribe_at_once_share_log_entries() {
    let (cluster, count) = (Cluster::start(OVERLOADED).await, size(200, 2_000));
    let connect =
        at_once(count, async |number| cluster[number as usize % 3].client(&number.to_string()).await);
    let (mut clients, connects) = measure(&cluster[0], connect).await;
    let subscribe = (0..).zip(&mut clients).map(async |(number, client): (u64, _)| {
        client.subscribe(&format!("to/{number}/#"), AtLeastOnce).await;
    });
    let (_, subscribes) = measure(&cluster[0], futures::future::join_all(subscribe)).await;
    report(&format!(
        "{count} clients at once: connected in {:.2?} and {} entries, subscribed in {:.2?} and {} entries",
        connects.time, connects.entries, subscribes.time, subscribes.entries
    ));
    cluster.until_metric("cluster_routes", count).await;
    assert!(connects.entries < count / 2 && subscribes.entries < count / 5);
}

/// In the environment of a process that holds connections: the address of its listener.
const CROWD_AT: &str = "BROKER_CROWD_AT";

/// One process may not have 50,000 sockets, so the running test starts itself again for each listener.
fn spawn_crowd(address: SocketAddr) -> Child {
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.args(["--exact", "--nocapture", std::thread::current().name().unwrap()]);
    command.env(CROWD_AT, address.to_string()).stdin(Stdio::piped()).stdout(Stdio::null());
    command.kill_on_drop(true).spawn().unwrap()
}

/// Holds connections until the test ends this process. Each tenth has a session on disc, which expires at once.
async fn be_crowd(address: SocketAddr, count: u64) {
    let options = |number| {
        Options::transient(&format!("{}-{number}", address.port())).expiry_s((number % 10 == 0).into())
    };
    let _clients = at_once(count, async |number| device(address, options(number)).await).await;
    let _ = std::io::stdin().read_line(&mut String::new());
}

/// The sorted latencies of retained messages, one after the other.
async fn probe(writer: &mut Client, is_done: impl Fn(usize) -> bool) -> Vec<Duration> {
    let (mut latencies, mut pace) = (Vec::new(), tokio::time::interval(Duration::from_millis(20)));
    pace.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    while latencies.is_empty() || !is_done(latencies.len()) {
        pace.tick().await;
        let began = Instant::now();
        writer.publish(retained("probe", "value")).await;
        latencies.push(began.elapsed());
    }
    latencies.sort();
    latencies
}

fn summary(sorted: &[Duration]) -> String {
    format!(
        "median {:.1?}, longest {:.1?} of {}",
        sorted[sorted.len() / 2],
        sorted.last().unwrap(),
        sorted.len()
    )
}

#[tokio::test]
async fn sessions_that_end_at_once_share_log_entries_and_let_other_writes_pass() {
    let each = size(40, 8_340);
    if let Ok(address) = std::env::var(CROWD_AT) {
        return be_crowd(address.parse().unwrap(), each).await;
    }
    // Beyond 14,000 connections to one address, Linux needs milliseconds to find a free port.
    let cluster = Cluster::start(&format!("{OVERLOADED}[[listener]]\naddress = '127.0.0.1:0'")).await;
    let (mut crowds, count) = (Vec::new(), 6 * each);
    for listener in 0..2 {
        crowds.extend(cluster.iter().map(|broker| spawn_crowd(broker.listener(listener))));
        cluster.until_metric("cluster_connections", crowds.len() as u64 * each).await;
    }
    cluster.until_metric("cluster_routes", count - count / 10).await;
    cluster.until_metric("cluster_subscriptions", count / 10).await;
    let mut writer = cluster[1].client("writer").await;
    let before = probe(&mut writer, |writes| writes == size(10, 150)).await;

    let are_gone = Cell::new(false);
    let end = measure(&cluster[0], async {
        drop(crowds);
        cluster.until_metric("cluster_connections", 1).await;
        cluster.until_metric("cluster_routes", 0).await;
        cluster.until_metric("cluster_subscriptions", 0).await;
        are_gone.set(true);
    });
    let (((), cost), during) = tokio::join!(end, probe(&mut writer, |_| are_gone.get()));
    report(&format!(
        "{count} sessions end in {:.1?}, {} entries per 1,000 with those of the other writes; these before: {}; during: {}",
        cost.time,
        cost.entries * 1_000 / count,
        summary(&before),
        summary(&during)
    ));
    assert!(cost.entries < count / size(2, 10) + during.len() as u64);
    // A few sessions end faster than a busy machine switches between processes.
    assert!(!is_full() || *during.last().unwrap() < cost.time / 2, "a write has waited for the crowd");
    drop(writer);
    until_no_clients(&cluster).await;
}
