//! The packets with which a bridge of mosquitto connects by default.

use super::peer::Peer;
use crate::harness::Broker;

const STATE: &str = "$SYS/broker/connection/edge/state";

fn connect() -> String {
    format!("10('MQTT' 84 2C 003C 'edge' '{STATE}' '0')")
}

#[tokio::test]
async fn a_bridge_gets_the_retain_flag_and_not_its_own_messages() {
    let broker = Broker::start("").await;
    let (mut bridge, mut other) = (Peer::with(&broker, &connect()).await, Peer::new(&broker).await);
    bridge.ask("82(0001 'home/#' 01)", "90(0001 01)").await;
    bridge.ask("32('home/a' 0002 <own>)", "40(0002)").await;
    other.ask("33('home/b' 0001 () <kept>)", "40(0001)").await;
    bridge.hears("33('home/b' ~1 <kept>)").await;
    bridge.hears_nothing().await;
}

#[tokio::test]
async fn a_bridge_reports_its_own_state_and_no_other() {
    let broker = Broker::start("").await;
    let (mut bridge, mut operator) = (Peer::with(&broker, &connect()).await, Peer::new(&broker).await);
    operator.subscribe("$SYS/broker/connection/#", 0).await;
    operator.ask(&format!("32('{STATE}' 0001 () <forged>)"), "40(0001 87)").await;
    bridge.ask(&format!("33('{STATE}' 0001 <1>)"), "40(0001)").await;
    drop(bridge);
    operator.hears(&format!("30('{STATE}' () <1>) 30('{STATE}' () <0>)")).await;
}

#[tokio::test]
async fn a_bridge_that_may_not_report_its_state_connects_without_that_will() {
    let broker = Broker::start("acl.default = 'deny'").await;
    drop(Peer::with(&broker, &connect()).await);
    broker.until_metric("cluster_connections", 0).await;
    assert_eq!(broker.metric("wills_published").await, 0);
}
