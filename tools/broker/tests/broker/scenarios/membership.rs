//! Nodes come and go while the cluster serves.

use tabularaft::admin::NodeRole;
use tabularaft::admin::protocol::ControlRequest;
use tabularaft::{LocalData, RemoveOptions};
use tabularaft_tests::retry;

use super::durability::replayed;
use super::scale::size;
use super::store::{leader, route, routes, until_no_clients, until_routes};
use super::traffic::{self, Traffic};
use crate::harness::QoS::{AtLeastOnce, AtMostOnce};
use crate::harness::packets::ConnectReturnCode;
use crate::harness::{Broker, Client, Cluster, Options, PATIENCE, message, retained};

async fn subscriber(broker: &Broker, options: Options) -> Client {
    let mut client = options.connect(broker).await;
    client.subscribe("news/#", AtLeastOnce).await;
    // The replay follows the SUBACK. A message that is retained before its end comes both replayed and live.
    client.ping().await;
    client
}

async fn assert_moved(client: &mut Client, others: &[Broker]) {
    let disconnect = client.closed().await.unwrap();
    assert_eq!(disconnect.reason_code as u8, 0x9D);
    let reference = disconnect.properties.unwrap().server_reference.unwrap();
    assert!(
        others.iter().any(|other| reference == format!("localhost:{}", other.mqtt.port())),
        "{reference}"
    );
}

/// The grace period is longer than a test waits, so it is not what deletes the rows.
#[tokio::test]
async fn a_node_that_drains_leaves_or_stops_tells_its_clients_and_takes_its_rows_along() {
    let mut cluster = Cluster::start("").await;
    let (admin, options) = (cluster[0].admin().await, Options::transient("device"));

    let mut client = subscriber(&cluster[0], options.clone()).await;
    admin.control(ControlRequest::Drain).await.unwrap();
    assert_eq!(routes(&cluster[1]).await, []);
    assert_moved(&mut client, &cluster[1..]).await;
    until_no_clients(&cluster).await;
    assert_eq!(cluster[0].readyz().await, Some(503));
    let refusal = Client::open(cluster[0].mqtt).await.try_handshake(&options).await.unwrap();
    assert_eq!(refusal.code, ConnectReturnCode::ServerMoved);
    admin.control(ControlRequest::Undrain).await.unwrap();
    cluster[0].ready().await;

    let mut client = subscriber(&cluster[0], options.clone()).await;
    admin.leave(|_| {}).await.unwrap();
    assert_eq!(routes(&cluster[1]).await, []);
    assert_moved(&mut client, &cluster[1..]).await;
    until_no_clients(&cluster[1..]).await;
    admin.join(&cluster[1].store.to_string(), LocalData::Discard, |_| {}).await.unwrap();
    cluster.ready().await;

    let mut client = subscriber(&cluster[0], options).await;
    cluster[1].client("publisher").await.publish(message("news", AtLeastOnce, "back")).await;
    assert_eq!(client.receive().await.payload, "back");
    cluster[0].stop().await;
    assert_eq!(client.disconnect_code().await, 0x8B);
    until_no_clients(&cluster[1..]).await;
}

/// The node registers the broker again in the background. Until then no other broker forwards to it, or waits for it.
#[tokio::test]
async fn a_broker_that_has_joined_again_serves_only_when_the_others_know_it() {
    let cluster = Cluster::start("").await;
    let (admin, peer) = (cluster[0].admin().await, cluster[1].store.to_string());
    let mut publisher = cluster[1].client("publisher").await;
    for round in 0..5 {
        admin.leave(|_| {}).await.unwrap();
        admin.join(&peer, LocalData::Discard, |_| {}).await.unwrap();
        let mut client = subscriber(&cluster[0], Options::transient("device")).await;
        for payload in [&round.to_string(), "end"] {
            publisher.publish(message("news", AtLeastOnce, payload)).await;
        }
        assert_eq!(cluster[1].metric("messages_dropped").await, 0);
        assert_eq!(client.payloads_until("end").await, [round.to_string()]);
    }
}

#[tokio::test]
async fn a_broker_that_has_left_takes_no_clients_after_an_undrain() {
    let cluster = Cluster::start("").await;
    let admin = cluster[0].admin().await;
    admin.control(ControlRequest::Drain).await.unwrap();
    admin.leave(|_| {}).await.unwrap();
    admin.control(ControlRequest::Undrain).await.unwrap();
    let has_warned = async || cluster[0].log().contains("this broker has left its cluster");
    cluster[0].until("its reboot hook has run", has_warned).await;
    let refusal = Client::open(cluster[0].mqtt).await.try_handshake(&Options::transient("c")).await.unwrap();
    assert_eq!(refusal.code, ConnectReturnCode::ServerMoved);
}

/// The grace period is longer than a test waits, so the routes stay until the removal.
#[tokio::test]
async fn messages_for_a_dead_node_are_kept_until_its_removal_and_then_counted_as_dropped() {
    let mut cluster = Cluster::start("").await;
    let (mut living, mut dying) = (cluster[1].client("living").await, cluster[2].client("dying").await);
    living.subscribe("$share/workers/jobs", AtLeastOnce).await;
    for filter in ["jobs", "+", "$share/workers/jobs", "$share/alone/news"] {
        dying.subscribe(filter, AtLeastOnce).await;
    }
    cluster[2].kill();
    let (broker, mut publisher) = (&cluster[0], cluster[0].client("publisher").await);
    // The first job may have left before the broker counted as unreachable.
    for _ in 0..2 {
        publisher.publish(message("news", AtMostOnce, "")).await;
        publisher.ping().await;
    }
    assert_eq!(broker.metric("messages_dropped").await, 0);

    let (admin, name) = (broker.admin().await, cluster[2].name.parse().unwrap());
    retry("the removal", PATIENCE, || admin.remove(&name, RemoveOptions::default(), |_| {})).await;
    // The routes of the removed node may still be there.
    for job in (0..20).map(|job| job.to_string()) {
        publisher.publish(message("jobs", AtLeastOnce, &job)).await;
        assert_eq!(living.receive().await.payload, job);
    }
    until_routes(&cluster[..2], vec![route("jobs", &cluster[1])]).await;
    for reason in ["messages_dropped/node_unreachable", "messages_dropped/no_member"] {
        broker.until(reason, async || broker.metric(reason).await > 0).await;
    }
}

/// What has arrived at the machine of a broker.
fn received_bytes(broker: &Broker) -> u64 {
    let links = std::fs::read_to_string(format!("/proc/{}/net/dev", broker.pid())).unwrap();
    links.split_once("eth0:").unwrap().1.split_whitespace().next().unwrap().parse().unwrap()
}

#[tokio::test]
#[ignore = "`cargo xtask broker` runs it"]
async fn no_client_notices_a_fourth_node_that_is_killed_while_it_copies_and_then_joins() {
    let Some(mut cluster) = Cluster::start_on_machines(traffic::SETTINGS).await else { return };
    let mut writer = cluster[0].client("writer").await;
    // The narrow link needs 5 s for these.
    for number in 0..12 {
        let mut ballast = retained(&format!("ballast/{number}"), "");
        ballast.payload = rand::random_iter::<u128>().take(32_000).flat_map(u128::to_le_bytes).collect();
        writer.publish(ballast).await;
    }
    drop(writer);
    let traffic = Traffic::start(&cluster, size(40, 200), PATIENCE).await;

    cluster.machines().narrow(3, true).unwrap();
    let fourth = cluster.add();
    fourth.spawn();
    // With its data directory the process is on its machine. A request would wait in the narrow link.
    let has_started = || fourth.dir.path().join("data").try_exists().unwrap();
    fourth.until("it copies", async || has_started() && received_bytes(fourth) > 1_000_000).await;
    assert!(received_bytes(fourth) < 6_000_000, "the copy is over");
    fourth.kill();
    traffic.progress().await;

    cluster.machines().narrow(3, false).unwrap();
    cluster[3].restart().await;
    assert_eq!(replayed(&cluster[3], "ballast/#").await.len(), 12);
    assert_eq!(traffic.finish(&cluster).await.interruptions, [""; 0]);
}

#[tokio::test]
#[ignore = "`cargo xtask broker` runs it"]
async fn no_message_is_lost_when_the_leader_is_restarted_again_and_again() {
    let mut cluster = Cluster::start(traffic::SETTINGS).await;
    let traffic = Traffic::start(&cluster, size(40, 200), PATIENCE).await;
    for node in 0..3 {
        if leader(&cluster).await != node {
            let transfer = || ControlRequest::TransferLeader(Some(cluster[node].name.parse().unwrap()));
            let admin = cluster[node].admin().await;
            retry("it leads", PATIENCE, || admin.control(transfer())).await;
        }
        cluster[node].stop().await;
        traffic.progress().await;
        cluster[node].restart().await;
        traffic.progress().await;
    }
    assert!(!traffic.finish(&cluster).await.interruptions.is_empty());
}

#[tokio::test]
async fn a_broker_on_a_learner_works_like_any_other() {
    let mut cluster = Cluster::start("").await;
    let mut on_voter = subscriber(&cluster[0], Options::durable("durable")).await;
    on_voter.publish(retained("news/state", "before")).await;
    cluster.add().configure("store.voter = false");
    cluster[3].restart().await;

    let mut durable = Options::durable("durable").connect(&cluster[3]).await;
    assert_eq!(on_voter.disconnect_code().await, 0x8E);
    let mut transient = subscriber(&cluster[3], Options::transient("transient")).await;
    assert_eq!(routes(&cluster[1]).await, [route("news/#", &cluster[3])]);
    let mut other = subscriber(&cluster[1], Options::transient("other")).await;
    other.publish(message("news", AtLeastOnce, "to the learner")).await;
    transient.publish(retained("news/state", "from the learner")).await;
    assert_eq!(cluster[3].admin().await.status().await.unwrap().nodes[3].role, NodeRole::Learner);
    for client in [&mut transient, &mut other] {
        assert_eq!(client.payloads_until("from the learner").await, ["before", "to the learner"]);
    }
    // The queue keeps the order of each publisher only.
    let mut queued =
        [durable.receive().await, durable.receive().await, durable.receive().await].map(|one| one.payload);
    queued.sort();
    assert_eq!(queued, ["before", "from the learner", "to the learner"]);
    cluster[3].kill();
    assert_eq!(replayed(&cluster[2], "#").await, ["from the learner"]);
}
