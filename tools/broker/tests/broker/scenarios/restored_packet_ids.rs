//! The packet ids of QoS 2 across restores.

use std::collections::BTreeSet;

use super::restores::back_up;
use crate::commands::shell::ctl;
use crate::harness::QoS::{AtLeastOnce, ExactlyOnce};
use crate::harness::packets::{Packet, PubComp, Publish};
use crate::harness::{Broker, Client, Options, message, retained};

async fn subscribe(broker: &Broker) -> Client {
    let mut lock = Options::durable("lock").connect(broker).await;
    lock.subscribe("lock", ExactlyOnce).await;
    lock
}

async fn resume(broker: &Broker) -> Client {
    let lock = Options::durable("lock").connect(broker).await;
    assert!(lock.connack().session_present);
    lock
}

async fn publish(broker: &Broker, payload: &str) {
    broker.client("publisher").await.publish(message("lock", ExactlyOnce, payload)).await;
}

/// Returns the backup of a broker with the session `lock`.
async fn back_up_subscriber(broker: &Broker) -> String {
    subscribe(broker).await.disconnect().await;
    back_up(broker).await
}

async fn restore(broker: &Broker, backup: &str) {
    ctl(broker, &format!("store restore {backup} --replace")).await.done();
}

/// The client may hold any id, so a message is safe only under an id that this connection has released.
async fn assert_sent_under_released_ids(lock: &mut Client, payloads: &[&str]) {
    let mut released = BTreeSet::new();
    for payload in payloads {
        let sent = loop {
            match lock.next().await {
                Packet::PubRel(release) => {
                    released.insert(release.pkid);
                    lock.send(Packet::PubComp(PubComp::new(release.pkid, None))).await;
                }
                Packet::Publish(sent) => break sent,
                other => panic!("{other:?} came in place of a message"),
            }
        };
        assert_eq!(sent.payload, *payload);
        assert!(released.remove(&sent.pkid), "{payload} came under the unreleased id {}", sent.pkid);
    }
}

async fn assert_comes_without_release(lock: &mut Client, payload: &str) {
    let packet = lock.next().await;
    assert!(matches!(&packet, Packet::Publish(sent) if sent.payload == payload), "{packet:?}");
}

#[tokio::test]
async fn each_restore_releases_the_ids_of_a_subscriber_once_before_their_next_use() {
    let broker = Broker::start("").await;
    let backup = back_up_subscriber(&broker).await;
    publish(&broker, "held").await;
    let mut lock = resume(&broker).await;
    assert_comes_without_release(&mut lock, "held").await;
    lock.disconnect().await;

    restore(&broker, &backup).await;
    publish(&broker, "1").await;
    publish(&broker, "2").await;
    let mut lock = resume(&broker).await;
    assert_sent_under_released_ids(&mut lock, &["1", "2"]).await;
    lock.disconnect().await;

    publish(&broker, "3").await;
    let mut lock = resume(&broker).await;
    for payload in ["1", "2", "3"] {
        assert_comes_without_release(&mut lock, payload).await;
    }
    lock.disconnect().await;
    assert_eq!(broker.metric("cluster_in_flight").await, 3);

    // This backup has the session's mark, which must not count after the restore.
    ctl(&broker, "store backup marked").await.done();
    restore(&broker, &broker.dir.path().join("marked").display().to_string()).await;
    publish(&broker, "4").await;
    let mut lock = resume(&broker).await;
    for payload in ["1", "2", "3"] {
        assert_comes_without_release(&mut lock, payload).await;
    }
    assert_sent_under_released_ids(&mut lock, &["4"]).await;
}

#[tokio::test]
async fn a_founded_cluster_releases_the_ids_before_a_retained_message() {
    let lost = Broker::start("").await;
    let backup = back_up_subscriber(&lost).await;
    let mut broker = Broker::new(1, None);
    broker.configure("store.discovery.form = 'never'");
    broker.spawn();
    broker.until("its ctl answers", async || ctl(&broker, "cluster status").await.code == Some(0)).await;
    ctl(&broker, &format!("store cluster form --from {backup}")).await.done();
    broker.ready().await;

    broker.client("publisher").await.publish(Publish { qos: ExactlyOnce, ..retained("state", "shut") }).await;
    let mut lock = resume(&broker).await;
    lock.subscribe("state", ExactlyOnce).await;
    assert_sent_under_released_ids(&mut lock, &["shut"]).await;
}

#[tokio::test]
async fn neither_qos_1_nor_a_session_that_began_after_the_restore_needs_a_release() {
    let broker = Broker::start("").await;
    restore(&broker, &back_up_subscriber(&broker).await).await;
    broker.client("publisher").await.publish(message("lock", AtLeastOnce, "at least once")).await;
    assert_comes_without_release(&mut resume(&broker).await, "at least once").await;

    let mut newer = Options::durable("newer").connect(&broker).await;
    newer.subscribe("lock", ExactlyOnce).await;
    newer.disconnect().await;
    publish(&broker, "open").await;
    assert_comes_without_release(&mut Options::durable("newer").connect(&broker).await, "open").await;
}

#[tokio::test]
async fn a_client_that_disconnects_at_an_unknown_pubrel_gets_its_messages_on_the_fourth_connection() {
    let broker = Broker::start("").await;
    restore(&broker, &back_up_subscriber(&broker).await).await;
    publish(&broker, "open").await;

    for _ in 0..3 {
        let mut lock = resume(&broker).await;
        assert!(matches!(lock.next().await, Packet::PubRel(_)));
        lock.disconnect().await;
    }
    assert_comes_without_release(&mut resume(&broker).await, "open").await;
    broker.until_logged(&["does not answer PUBREL", "lock"]).await;
}

#[tokio::test]
async fn a_table_from_another_cluster_leaves_the_packet_ids_of_a_publisher_valid() {
    let other = Broker::start("").await;
    let backup = back_up(&other).await;
    let broker = Broker::start("").await;
    let payment = Publish { pkid: 1, ..message("lock", ExactlyOnce, "pay") };
    subscribe(&broker).await.disconnect().await;
    let mut publisher = Options::durable("publisher").connect(&broker).await;
    publisher.try_hand_over(payment.clone()).await.unwrap();
    publisher.disconnect().await;

    // This raises the epoch.
    ctl(&broker, &format!("store restore {backup} --replace --table banned")).await.done();
    let mut publisher = Options::durable("publisher").connect(&broker).await;
    publisher.try_hand_over(Publish { dup: true, ..payment }).await.unwrap();
    publisher.try_release(1).await.unwrap();
    publisher.publish(message("lock", AtLeastOnce, "end")).await;
    assert_eq!(resume(&broker).await.payloads_until("end").await, ["pay"]);
}
