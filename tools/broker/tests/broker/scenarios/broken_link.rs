//! Two followers cannot reach each other, and both reach the leader.

use super::stalls::subscriber;
use super::store::leader;
use crate::commands::shell::ctl;
use crate::harness::packets::ConnectReturnCode;
use crate::harness::{Client, Cluster, Options, retained};

#[tokio::test]
#[ignore = "`cargo xtask broker` runs it"]
async fn a_broker_that_misses_the_messages_of_another_takes_no_clients_until_the_link_is_repaired() {
    let Some(cluster) = Cluster::start_on_machines("").await else { return };
    let first = leader(&cluster).await;
    let [near, far] = [1, 2].map(|step| (first + step) % 3);
    let mut deaf = subscriber(&cluster[far], Options::transient("deaf"), "door").await;
    let mut served = subscriber(&cluster[first], Options::transient("served"), "door").await;
    let mut sensor = cluster[near].client("sensor").await;

    cluster.machines().part(near as u8, far as u8).unwrap();
    sensor.publish(retained("door", "open")).await;
    assert_eq!(served.receive().await.payload, "open");
    assert_eq!(deaf.disconnect_code().await, 0x9C);

    let answer = Client::open(cluster[far].mqtt).await.try_handshake(&Options::transient("deaf")).await;
    assert_eq!(answer.unwrap().code, ConnectReturnCode::ServerUnavailable);
    let (status, why) = cluster[far].try_get("/readyz").await.unwrap();
    assert!(status == 503 && why.contains(&cluster[near].name), "{status} {why}");
    ctl(&cluster[far], "status").await.fails(1, "does not get the messages of another broker");
    sensor.ping().await;

    cluster.machines().restore_links().unwrap();
    cluster.ready().await;
    let mut returned = subscriber(&cluster[far], Options::transient("deaf"), "door").await;
    assert_eq!(returned.receive().await.payload, "open");
}
