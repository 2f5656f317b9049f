//! A broker that cannot serve takes no clients, under both partition policies.

use tabularaft::LocalData;

use crate::commands::shell::ctl;
use crate::harness::QoS::AtLeastOnce;
use crate::harness::packets::ConnectReturnCode;
use crate::harness::{Broker, Client, Cluster, Options, message};

const SERVE_LOCAL: &str = "partition = { policy = 'serve-local', after_ms = 1000 }";

async fn assert_refuses(broker: &Broker, code: ConnectReturnCode, why: &str) {
    let says_why = async || {
        broker.try_get("/readyz").await.is_ok_and(|(status, body)| status == 503 && body.contains(why))
    };
    broker.until(why, says_why).await;
    let refusal = Client::open(broker.mqtt).await.try_handshake(&Options::transient("late")).await.unwrap();
    assert_eq!(refusal.code, code);
}

async fn assert_serves(broker: &Broker, other: &Broker) {
    broker.ready().await;
    let mut subscriber = broker.client("subscriber").await;
    subscriber.subscribe("news", AtLeastOnce).await;
    other.client("publisher").await.publish(message("news", AtLeastOnce, "back")).await;
    assert_eq!(subscriber.receive().await.payload, "back");
}

#[tokio::test]
async fn a_broker_that_prepares_its_stop_is_not_ready_while_it_still_takes_clients() {
    let broker = Broker::start("").await;
    let probing = async {
        broker.until("it is not ready", async || broker.readyz().await == Some(503)).await;
        broker.client("late").await.publish(message("news", AtLeastOnce, "still served")).await;
    };

    tokio::select! {
        biased;
        _ = ctl(&broker, "store node prepare-stop --serve-for 600") => panic!("the command has ended"),
        () = probing => {}
    }
}

#[tokio::test]
async fn a_broker_that_has_left_takes_no_clients_after_a_restart_until_it_joins() {
    let mut cluster = Cluster::start(SERVE_LOCAL).await;
    ctl(&cluster[2], "cluster leave").await.done();
    cluster[2].stop().await;
    cluster[2].spawn();
    assert_refuses(&cluster[2], ConnectReturnCode::ServerMoved, "has left its cluster").await;
    ctl(&cluster[2], "status").await.fails(1, "has left its cluster");

    ctl(&cluster[2], &format!("cluster join {}", cluster[0].store)).await.done();
    assert_serves(&cluster[2], &cluster[0]).await;
}

#[tokio::test]
async fn a_broker_without_a_discovery_serves_alone_after_a_leave_only_once_a_cluster_is_formed_there() {
    let first = Broker::start("").await;
    let mut second = Broker::new(2, None);
    second.forget_discovery();
    second.restart().await;
    ctl(&second, &format!("cluster join {}", first.store)).await.done();
    ctl(&second, "cluster leave").await.done();
    assert_refuses(&second, ConnectReturnCode::ServerMoved, "has left its cluster").await;

    ctl(&second, "cluster form").await.done();
    assert_serves(&second, &second).await;
}

#[tokio::test]
async fn a_removed_broker_sends_its_clients_away_until_it_joins() {
    let cluster = Cluster::start(SERVE_LOCAL).await;
    let mut device = cluster[2].client("device").await;
    ctl(&cluster[0], &format!("cluster force-leave {}", cluster[2].name)).await.done();
    // A removal has several steps, and the broker may lose its claims on client ids before it learns of the last step.
    let code = device.disconnect_code().await;
    assert!(matches!(code, 0x9C | 0x9D), "{code:#x}");
    cluster[2]
        .until("it knows of its removal", async || {
            ctl(&cluster[2], "cluster status").await.stdout.contains("this node was removed")
        })
        .await;
    assert_refuses(&cluster[2], ConnectReturnCode::ServerMoved, "was removed").await;

    let peer = cluster[0].store.to_string();
    let has_joined = async || {
        let health = ctl(&cluster[2], "cluster status").await;
        health.stdout.contains("this node was removed")
            && cluster[2].admin().await.join(&peer, LocalData::Discard, |_| {}).await.is_ok()
    };
    cluster[2].until("it has joined", has_joined).await;
    assert_serves(&cluster[2], &cluster[0]).await;
}

#[tokio::test]
async fn a_broker_without_one_of_its_tables_names_it_and_serves_when_it_is_back() {
    let mut cluster = Cluster::start(SERVE_LOCAL).await;
    cluster.add().configure("store.voter = false");
    cluster[3].restart().await;
    let learner = &cluster[3];
    for table in ["retained", "channel"] {
        let mut device = learner.client("device").await;
        ctl(&cluster[0], &format!("store del-copy {table} --on {}", learner.name)).await.done();
        device.closed().await;
        assert_refuses(learner, ConnectReturnCode::ServerUnavailable, &format!("no copy of table {table}"))
            .await;
        ctl(learner, "status").await.fails(1, "lacks one of the broker's tables");

        ctl(&cluster[0], &format!("store copy-table {table} --to {} --copy ram", learner.name)).await.done();
        assert_serves(learner, &cluster[0]).await;
    }
}
