//! A client id has one connection in the cluster, and its session follows it.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::durability::replayed;
use super::epochs::{self, Holder};
use super::scale::{report, short_grace, size};
use super::store::{leader, until_no_clients};
use crate::harness::QoS::{AtLeastOnce, ExactlyOnce};
use crate::harness::packets::{Packet, PubComp, PubRel, Publish};
use crate::harness::{Client, Cluster, Options, PATIENCE, message, retained};

#[tokio::test]
async fn a_take_over_on_another_node_resends_what_was_in_flight_and_then_the_queue() {
    let (cluster, mut options) = (Cluster::start("").await, Options::durable("device"));
    options.properties.receive_maximum = Some(1);
    let (mut first, mut publisher) =
        (options.connect(&cluster[0]).await, cluster[2].client("publisher").await);
    first.subscribe("orders", ExactlyOnce).await;
    for payload in ["1", "2", "3"] {
        publisher.publish(message("orders", AtLeastOnce, payload)).await;
    }
    let in_flight = first.receive_unacknowledged().await;
    assert!(in_flight.payload == "1" && !in_flight.dup);

    let mut second = options.connect(&cluster[1]).await;
    assert_eq!(first.disconnect_code().await, 0x8E);
    assert!(second.connack().session_present && second.epoch() > first.epoch());
    assert_eq!(second.receive().await, Publish { dup: true, ..in_flight });
    for payload in ["2", "3"] {
        let queued = second.receive().await;
        assert!(queued.payload == payload && !queued.dup, "{queued:?}");
    }

    // The next take-over comes between PUBREC and PUBCOMP.
    publisher.publish(message("orders", ExactlyOnce, "4")).await;
    let pkid = second.receive().await.pkid;
    assert_eq!(second.next().await, Packet::PubRel(PubRel::new(pkid, None)));
    let mut third = options.connect(&cluster[2]).await;
    assert_eq!(second.disconnect_code().await, 0x8E);
    assert_eq!(third.next().await, Packet::PubRel(PubRel::new(pkid, None)));
    third.send(Packet::PubComp(PubComp::new(pkid, None))).await;
    publisher.publish(message("orders", AtLeastOnce, "5")).await;
    assert_eq!(third.receive().await.payload, "5");
    cluster.until_metric("cluster_in_flight", 0).await;
}

/// Connects, and writes until it has lost the client id. `latest` has the last write of all contenders.
async fn contend(
    address: SocketAddr,
    options: Options,
    latest: watch::Sender<Option<Holder>>,
) -> Option<Holder> {
    let began = Instant::now();
    let mut client = Client::try_connect(address, &options).await.ok()?;
    let mut holder = Holder { epoch: client.epoch(), began, accepted: Instant::now(), wrote: began };
    loop {
        let sent = Instant::now();
        if client.try_publish(retained("holder", "me")).await.is_err() {
            return Some(holder);
        }
        holder.wrote = sent;
        latest.send_replace(Some(holder));
    }
}

#[tokio::test]
async fn of_100_simultaneous_connections_with_one_id_one_is_left_and_never_two_hold_it() {
    let (cluster, waves) = (Cluster::start("").await, size(8, 60));
    let ((latest, mut writes), mut contenders, mut history) =
        (watch::channel(None), JoinSet::new(), Vec::new());
    for wave in 0..waves {
        let options = if wave % 4 < 2 { Options::durable("same") } else { Options::transient("same") };
        for number in 0..100 {
            contenders.spawn(contend(cluster[number % 3].mqtt, options.clone(), latest.clone()));
        }
        while contenders.len() > 1 {
            history.extend(
                timeout(PATIENCE, contenders.join_next()).await.expect("all but one end").unwrap().unwrap(),
            );
        }
        let alone_since = Instant::now();
        let write = writes.wait_for(|holder| holder.is_some_and(|holder| holder.wrote > alone_since));
        let survivor = timeout(PATIENCE, write).await.expect("one is left").unwrap().unwrap();
        epochs::check(&[&history[..], &[survivor]].concat()).unwrap();
        assert!(history.len() >= wave, "each wave takes the id from the one before");
    }
    cluster.until_metric("cluster_connections", 1).await;
    let are_losers_counted = async || {
        let mut counted = 0;
        for broker in cluster.iter() {
            counted += broker.metric("disconnects").await + broker.metric("connects_refused").await;
        }
        counted == 100 * waves as u64 - 1
    };
    cluster[0].until("each loser is counted with a reason", are_losers_counted).await;
    report(&format!("{waves} waves of 100 CONNECTs with one id: {} epochs", history.len() + 1));
}

#[tokio::test]
async fn a_message_that_waited_on_a_hung_node_does_not_overwrite_that_of_a_newer_connection() {
    let mut cluster = Cluster::start("").await;
    let first = leader(&cluster).await;
    cluster.rotate_left(first);
    let mut watcher = cluster[0].client("watcher").await;
    watcher.subscribe("state", AtLeastOnce).await;
    for (options, retain) in
        [(Options::durable("a"), true), (Options::transient("b"), true), (Options::durable("c"), false)]
    {
        let mut old = options.connect(&cluster[1]).await;
        cluster[1].pause();
        old.send(Packet::Publish(Publish { pkid: 1, retain, ..retained("state", "old") })).await;
        let mut new = options.connect(&cluster[2]).await;
        new.publish(retained("state", "new")).await;
        cluster[1].resume();
        assert_eq!(old.disconnect_code().await, 0x8E);
        assert_eq!(replayed(&cluster[0], "state").await, ["new"], "{}", options.id);
        new.publish(message("state", AtLeastOnce, "end")).await;
        assert_eq!(watcher.payloads_until("end").await, ["new"], "{}", options.id);
    }
}

#[tokio::test]
async fn a_will_waits_for_its_delay_or_the_end_of_its_session_also_when_its_node_dies() {
    let mut cluster = Cluster::start(&short_grace()).await;
    let mut watcher = cluster[1].client("watcher").await;
    watcher.subscribe("wills", AtLeastOnce).await;
    let mut expiring =
        Options::durable("expiring").expiry_s(1).will("wills", 3_600).connect(&cluster[0]).await;
    expiring.subscribe("orders", AtLeastOnce).await;
    let delayed = Options::durable("delayed").will("wills", 1).connect(&cluster[0]).await;
    let _returning = Options::durable("returning").will("wills", 1).connect(&cluster[0]).await;
    let _absent = Options::durable("absent").will("wills", 2).connect(&cluster[0]).await;
    watcher.publish(message("orders", AtLeastOnce, "never acknowledged")).await;

    for (client, id) in [(expiring, "expiring"), (delayed, "delayed")] {
        let lost = Instant::now();
        drop(client);
        assert_eq!(watcher.receive().await.payload, id);
        // The broker counts whole milliseconds.
        assert!(lost.elapsed() >= Duration::from_millis(999), "{id} after {:?}", lost.elapsed());
    }
    cluster[0].kill();
    let returned = Options::durable("returning").expiry_s(0).connect(&cluster[2]).await;
    assert_eq!(watcher.receive().await.payload, "absent");

    for (id, is_present) in [("expiring", false), ("delayed", true), ("absent", true)] {
        let client = Options::durable(id).expiry_s(0).connect(&cluster[2]).await;
        assert_eq!(client.connack().session_present, is_present, "{id}");
    }
    drop((returned, watcher));
    until_no_clients(&cluster[1..]).await;
    assert_eq!(cluster[1].metric("wills_published").await + cluster[2].metric("wills_published").await, 1);
}
