//! Restores into running brokers, and brokers that are founded from a backup.

use std::cell::Cell;
use std::fs;

use futures::future::join_all;
use tabularaft_processes::S3Server;
use tabularaft_tests::retry;

use super::scale::size;
use super::store::assert_equal_copies;
use crate::commands::shell::ctl;
use crate::harness::QoS::{AtLeastOnce, ExactlyOnce};
use crate::harness::packets::Publish;
use crate::harness::{Broker, Client, Cluster, Options, PATIENCE, message};

const ADMINISTRATIVE_ACTION: u8 = 0x98;
const LOCATION: &str = "s3://backups/broker";

/// A durable session that subscribes to the topic of its own name.
async fn subscriber(broker: &Broker, id: &str) -> Client {
    let mut client = Options::durable(id).connect(broker).await;
    client.subscribe(id, AtLeastOnce).await;
    client
}

async fn publish(broker: &Broker, topic: &str, payloads: &[String]) {
    let mut publisher = broker.client(&format!("to {topic}")).await;
    for payload in payloads {
        publisher.publish(message(topic, AtLeastOnce, payload)).await;
    }
}

fn numbers(count: usize) -> Vec<String> {
    (0..count).map(|number| number.to_string()).collect()
}

/// A broker whose log is longer than that of a new one, with `numbers(50)` in the queue of the session `lock`.
async fn broker_with_queue() -> Broker {
    let broker = Broker::start("").await;
    subscriber(&broker, "lock").await.disconnect().await;
    publish(&broker, "lock", &numbers(50)).await;
    broker
}

/// Returns the path of the backup.
pub(super) async fn back_up(broker: &Broker) -> String {
    ctl(broker, "store backup saved").await.done();
    broker.dir.path().join("saved").display().to_string()
}

async fn assert_queue_precedes_new_messages(broker: &Broker) {
    publish(broker, "lock", &["new".to_owned()]).await;
    let mut lock = Options::durable("lock").connect(broker).await;
    assert!(lock.connack().session_present);
    assert_eq!(lock.payloads_until("new").await, numbers(50));
}

#[tokio::test]
async fn a_restore_disconnects_the_clients_with_sessions_and_new_messages_follow_the_restored_ones() {
    let lost = broker_with_queue().await;
    let backup = back_up(&lost).await;
    let broker = Broker::start("").await;
    let mut transient = broker.client("transient").await;
    transient.subscribe("news", AtLeastOnce).await;
    let with_sessions = [
        subscriber(&broker, "lock").await,
        subscriber(&broker, "newer").await,
        Options::transient("with a will").will("gone", 0).connect(&broker).await,
    ];

    ctl(&broker, &format!("store restore {backup} --replace")).await.done();
    for mut client in with_sessions {
        assert_eq!(client.disconnect_code().await, ADMINISTRATIVE_ACTION);
    }
    assert!(!Options::durable("newer").connect(&broker).await.connack().session_present);
    assert_queue_precedes_new_messages(&broker).await;
    transient.publish(message("news", AtLeastOnce, "still here")).await;
    assert_eq!(transient.receive().await.payload, "still here");
}

#[tokio::test]
async fn an_acknowledgement_from_before_a_restore_deletes_no_restored_message() {
    let broker = Broker::start("").await;
    let mut lock = subscriber(&broker, "lock").await;
    publish(&broker, "lock", &["open".to_owned()]).await;
    let in_flight = lock.receive_unacknowledged().await;
    let backup = back_up(&broker).await;

    ctl(&broker, &format!("store restore {backup} --replace")).await.done();
    lock.acknowledge(&in_flight).await;
    lock.closed().await;
    let mut lock = Options::durable("lock").connect(&broker).await;
    assert_eq!(lock.receive().await.payload, "open");
}

#[tokio::test]
async fn a_packet_id_that_was_released_after_the_backup_does_not_swallow_a_new_message() {
    let broker = Broker::start("").await;
    let with_id_1 = |payload| Publish { pkid: 1, ..message("lock", ExactlyOnce, payload) };
    subscriber(&broker, "lock").await.disconnect().await;
    let mut publisher = Options::durable("publisher").connect(&broker).await;
    publisher.try_hand_over(with_id_1("open")).await.unwrap();
    let backup = back_up(&broker).await;
    publisher.try_release(1).await.unwrap();

    ctl(&broker, &format!("store restore {backup} --replace")).await.done();
    publisher.closed().await;
    let mut publisher = Options::durable("publisher").connect(&broker).await;
    publisher.try_hand_over(with_id_1("close")).await.unwrap();
    publisher.try_release(1).await.unwrap();
    publisher.publish(message("lock", AtLeastOnce, "end")).await;
    let mut lock = Options::durable("lock").connect(&broker).await;
    assert_eq!(lock.payloads_until("end").await, ["open", "close"]);
}

#[tokio::test]
async fn new_messages_follow_those_of_a_dump() {
    let lost = broker_with_queue().await;
    ctl(&lost, "store dump --all dump").await.done();
    let broker = Broker::start("").await;

    let dump = lost.dir.path().join("dump");
    ctl(&broker, &format!("store load --all {}", dump.display())).await.done();
    assert_queue_precedes_new_messages(&broker).await;
}

#[tokio::test]
async fn the_tables_of_the_sessions_are_neither_merged_nor_replaced_one_by_one() {
    let broker = broker_with_queue().await;
    let backup = back_up(&broker).await;

    ctl(&broker, &format!("store restore {backup} --merge")).await.fails(1, "merge");
    ctl(&broker, &format!("store restore {backup} --replace --table queue")).await.fails(1, "together");
    ctl(&broker, &format!("store restore {backup} --merge --table retained")).await.done();
    assert_queue_precedes_new_messages(&broker).await;
}

/// Waits until the backup that a restore would choose has this many queued messages.
async fn until_backed_up(broker: &Broker, queued: usize) {
    let dry_run = format!("store restore {LOCATION} --table queue --into queue=copy --dry-run --json");
    let has_all = async || {
        let ran = ctl(broker, &dry_run).await;
        ran.code == Some(0) && ran.json()["tables"][0]["records"] == queued
    };
    broker.until("a backup has all queued messages", has_all).await;
}

/// Connects again and again, as a device does, until a broker accepts the client.
async fn reconnect(broker: &Broker, options: &Options, is_restore_begun: &Cell<bool>) -> Client {
    let client =
        retry("a broker accepts the client", 4 * PATIENCE, || Client::try_connect(broker.mqtt, options))
            .await;
    assert!(is_restore_begun.get(), "{} was accepted by an empty cluster", options.id);
    client
}

/// The publisher sends a new message as soon as it can. Returns what the subscriber has got before that message.
async fn reconnect_pair(brokers: &[Broker], number: usize, is_restore_begun: &Cell<bool>) -> Vec<String> {
    let id = format!("device{number}");
    let publisher = async {
        let options = Options::transient(&format!("to {id}"));
        let mut client = reconnect(&brokers[number % 3], &options, is_restore_begun).await;
        client.publish(message(&id, AtLeastOnce, "new")).await;
    };
    let subscriber = async {
        let mut client = reconnect(&brokers[number / 3 % 3], &Options::durable(&id), is_restore_begun).await;
        assert!(client.connack().session_present, "{id} has come before its session");
        client.payloads_until("new").await
    };
    tokio::join!(publisher, subscriber).1
}

#[tokio::test]
#[ignore = "`cargo xtask broker` runs it"]
async fn three_brokers_that_lose_all_disks_are_founded_from_s3_and_deliver_the_queued_messages_in_order() {
    let Some(server) = S3Server::start() else { return };
    let schedule = format!("backup = {{ to = '{LOCATION}', every = '2s', guard_forming = true }}");
    let mut cluster = Cluster::start_with_s3(&server, &schedule).await;
    let devices = size(9, 90);
    let queued = numbers(size(40, 400));
    join_all((0..devices).map(async |number| {
        let id = format!("device{number}");
        subscriber(&cluster[number % 3], &id).await.disconnect().await;
        publish(&cluster[number / 3 % 3], &id, &queued).await;
    }))
    .await;
    until_backed_up(&cluster[0], devices * queued.len()).await;

    cluster.iter_mut().for_each(Broker::kill);
    for broker in cluster.iter_mut() {
        fs::remove_dir_all(broker.dir.path().join("data")).unwrap();
    }
    // The first broker would form a cluster by its rule, and only the guard holds it back.
    for broker in &mut cluster[1..] {
        broker.configure("store.discovery.form = 'never'");
    }
    cluster.iter_mut().for_each(Broker::spawn);

    let is_restore_begun = Cell::new(false);
    let operator = async {
        for broker in cluster.iter() {
            broker
                .until("its ctl answers", async || ctl(broker, "cluster status").await.code == Some(0))
                .await;
            ctl(broker, "status").await.fails(1, "waits for its cluster");
            assert_eq!(broker.readyz().await, Some(503));
        }
        is_restore_begun.set(true);
        ctl(&cluster[0], &format!("cluster form --from {LOCATION}")).await.done();
    };
    let clients = join_all((0..devices).map(|number| reconnect_pair(&cluster, number, &is_restore_begun)));
    for received in tokio::join!(operator, clients).1 {
        assert_eq!(received, queued);
    }
    cluster.ready().await;
    assert_equal_copies(&cluster).await;
}

#[tokio::test]
async fn a_broker_that_never_forms_a_cluster_by_itself_is_founded_from_a_file() {
    let lost = broker_with_queue().await;
    let backup = back_up(&lost).await;
    let mut broker = Broker::new(1, None);
    broker.configure("store.discovery.form = 'never'\nbackup.to = 'backups'");
    broker.spawn();
    broker.until("its ctl answers", async || ctl(&broker, "cluster status").await.code == Some(0)).await;
    assert!(Client::try_open(broker.mqtt).await.is_err(), "it listens without a cluster");

    ctl(&broker, &format!("store cluster form --from {backup}")).await.done();
    broker.ready().await;
    assert_queue_precedes_new_messages(&broker).await;
}
