//! The kernel drops the packets between nodes, while clients reach all of them. No process is restarted.

use super::durability::replayed;
use super::scale::short_grace;
use super::store::{assert_equal_copies, leader, route, until_routes};
use super::traffic::{self, Traffic};
use crate::harness::QoS::{AtLeastOnce, AtMostOnce};
use crate::harness::packets::{ConnectReturnCode, Packet, PubAckReason, Publish};
use crate::harness::{Broker, Client, Cluster, Options, PATIENCE, message, retained};

const SERVE_LOCAL: &str = "partition.policy = 'serve-local'\n";

/// Afterwards it is the first broker.
async fn isolate_leader(cluster: &mut Cluster) {
    let leader = leader(cluster).await;
    cluster.machines().isolate(leader as u8).unwrap();
    cluster.rotate_left(leader);
}

fn isolate_all(cluster: &Cluster) {
    (0..2).for_each(|node| cluster.machines().isolate(node).unwrap());
}

async fn heal(cluster: &Cluster) {
    cluster.machines().restore_links().unwrap();
    cluster.ready().await;
}

/// It returns when the policy applies, since a CONNECT waits out what may be an election.
async fn assert_refuses(broker: &Broker, options: &Options) {
    broker.until("it is not ready", async || broker.readyz().await == Some(503)).await;
    let refusal = Client::open(broker.mqtt).await.try_handshake(options).await.unwrap();
    assert_eq!(refusal.code, ConnectReturnCode::ServerUnavailable);
    assert!(refusal.properties.unwrap().reason_string.unwrap().contains("quorum"));
}

async fn assert_refuses_all(broker: &Broker) {
    assert_refuses(broker, &Options::transient("new")).await;
    let (_client, mut events) = rumqttc::AsyncClient::new(
        rumqttc::MqttOptions::new("new", broker.mqtt.ip().to_string(), broker.mqtt.port()),
        1,
    );
    let refusal = events.poll().await;
    assert!(matches!(refusal, Err(rumqttc::ConnectionError::MqttState(_))), "{refusal:?}");
}

#[tokio::test]
#[ignore = "`cargo xtask broker` runs it"]
async fn with_refuse_the_clients_of_a_node_that_is_cut_off_continue_at_the_majority() {
    let Some(mut cluster) = Cluster::start_on_machines(traffic::SETTINGS).await else { return };
    let traffic = Traffic::start(&cluster, 20, PATIENCE).await;
    let mut old = cluster[leader(&cluster).await].client("twin").await;
    isolate_leader(&mut cluster).await;
    assert_eq!(old.disconnect_code().await, 0x9C, "a DISCONNECT has no code 0x88");
    assert_refuses_all(&cluster[0]).await;
    traffic.progress().await;
    let mut new = cluster[1].client("twin").await;

    heal(&cluster).await;
    new.subscribe("news", AtLeastOnce).await;
    cluster[0].client("publisher").await.publish(message("news", AtLeastOnce, "healed")).await;
    assert_eq!(new.receive().await.payload, "healed");
    drop(new);
    traffic.finish(&cluster).await;
}

#[tokio::test]
#[ignore = "`cargo xtask broker` runs it"]
async fn with_refuse_three_lone_nodes_serve_nobody_and_lose_nothing() {
    let Some(cluster) = Cluster::start_on_machines(traffic::SETTINGS).await else { return };
    let traffic = Traffic::start(&cluster, 20, PATIENCE).await;
    isolate_all(&cluster);
    for broker in cluster.iter() {
        assert_refuses_all(broker).await;
        broker.until_metric("connections", 0).await;
    }
    heal(&cluster).await;
    traffic.finish(&cluster).await;
}

/// Leaves a retained message, which is also queued for a session. Returns a subscriber of `news/#` on each node.
async fn populate(cluster: &Cluster) -> Vec<Client> {
    let mut away = Options::durable("away").connect(&cluster[0]).await;
    away.subscribe("state", AtLeastOnce).await;
    away.disconnect().await;
    cluster[0].client("writer").await.publish(retained("state", "before")).await;
    let mut residents = Vec::new();
    for broker in cluster.iter() {
        residents.push(broker.client(&broker.name).await);
        residents.last_mut().unwrap().subscribe("news/#", AtLeastOnce).await;
    }
    cluster.until_metric("cluster_connections", 3).await;
    residents
}

/// Returns a connection with the id `twin` that has begun without a quorum.
async fn assert_serves_locally(broker: &Broker, resident: &mut Client) -> Client {
    assert_refuses(broker, &Options::durable("away")).await;
    assert_eq!(replayed(broker, "state").await, ["before"]);
    let mut twin = broker.client("twin").await;
    resident.subscribe("meanwhile", AtLeastOnce).await;
    for topic in ["news/local", "meanwhile"] {
        twin.publish(message(topic, AtMostOnce, "local")).await;
        assert_eq!(resident.receive().await.topic, topic);
    }
    for needs_store in [retained("other", "refused"), message("state", AtLeastOnce, "refused")] {
        let answer = twin.try_request(Packet::Publish(Publish { pkid: 1, ..needs_store })).await.unwrap();
        assert!(
            matches!(&answer, Packet::PubAck(ack) if ack.reason == PubAckReason::UnspecifiedError),
            "{answer:?}"
        );
    }
    twin
}

async fn assert_whole(cluster: &Cluster, residents: &mut [Client], acknowledged: &[&str]) {
    for publisher in 0..3 {
        residents[publisher].publish(message("news/all", AtLeastOnce, "healed")).await;
        for resident in &mut *residents {
            assert_eq!(resident.receive().await.payload, "healed");
        }
    }
    assert_eq!(replayed(&cluster[0], "#").await, acknowledged[acknowledged.len() - 1..]);
    residents[0].publish(message("state", AtLeastOnce, "end")).await;
    assert_eq!(Options::durable("away").connect(&cluster[0]).await.payloads_until("end").await, acknowledged);
    assert_equal_copies(cluster).await;
}

fn routes_of(filter: &str, brokers: &[Broker]) -> Vec<(String, String)> {
    brokers.iter().map(|broker| route(filter, broker)).collect()
}

#[tokio::test]
#[ignore = "`cargo xtask broker` runs it"]
async fn with_serve_local_a_node_that_was_purged_while_cut_off_asserts_its_rows_again() {
    let Some(cluster) = Cluster::start_on_machines(&(short_grace() + SERVE_LOCAL)).await else { return };
    let mut residents = populate(&cluster).await;
    cluster.machines().isolate(0).unwrap();
    let mut minority_twin = assert_serves_locally(&cluster[0], &mut residents[0]).await;
    until_routes(&cluster[1..], routes_of("news/#", &cluster[1..])).await;
    cluster[1].until_metric("cluster_connections", 2).await;
    let mut majority_twin = cluster[1].client("twin").await;
    majority_twin.publish(retained("state", "during")).await;

    heal(&cluster).await;
    assert_eq!(minority_twin.disconnect_code().await, 0x8E);
    until_routes(&cluster, [routes_of("news/#", &cluster), routes_of("meanwhile", &cluster[..1])].concat())
        .await;
    cluster.until_metric("cluster_connections", 4).await;
    assert_whole(&cluster, &mut residents, &["before", "during"]).await;
    majority_twin.ping().await;
}

#[tokio::test]
#[ignore = "`cargo xtask broker` runs it"]
async fn with_serve_local_three_lone_nodes_serve_their_own_and_settle_a_duplicate_id_afterwards() {
    let Some(cluster) = Cluster::start_on_machines(SERVE_LOCAL).await else { return };
    let (mut residents, mut twins) = (populate(&cluster).await, Vec::new());
    isolate_all(&cluster);
    for (broker, resident) in cluster.iter().zip(&mut residents) {
        twins.push(assert_serves_locally(broker, resident).await);
    }

    heal(&cluster).await;
    while twins.len() > 1 {
        let (code, loser, _) =
            futures::future::select_all(twins.iter_mut().map(|twin| Box::pin(twin.disconnect_code()))).await;
        assert_eq!(code, 0x8E);
        twins.remove(loser);
    }
    until_routes(&cluster, [routes_of("news/#", &cluster), routes_of("meanwhile", &cluster)].concat()).await;
    cluster.until_metric("cluster_connections", 4).await;
    assert_whole(&cluster, &mut residents, &["before"]).await;
    twins[0].ping().await;
}

/// The release of its client id is sent before the loss of the quorum is known, and commits afterwards.
#[tokio::test]
async fn the_will_of_a_client_that_goes_without_a_quorum_is_published_when_the_quorum_returns() {
    let mut cluster = Cluster::start(&format!("{SERVE_LOCAL}partition.after_ms = 500")).await;
    let first = leader(&cluster).await;
    cluster.rotate_left(first);
    let mut watcher = cluster[0].client("watcher").await;
    watcher.subscribe("wills", AtLeastOnce).await;
    let device = Options::transient("device").will("wills", 0).connect(&cluster[0]).await;
    cluster[1..].iter().for_each(Broker::pause);
    drop(device);
    assert_refuses(&cluster[0], &Options::durable("durable")).await;
    cluster[1..].iter().for_each(Broker::resume);
    assert_eq!(watcher.receive().await.payload, "device");
    cluster.until_metric("cluster_sessions", 0).await;
    assert_eq!(cluster[0].metric("wills_published").await, 1);
}
