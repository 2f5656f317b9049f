//! A broker restarts, and its subscribers come back before the routes of its former incarnation are deleted.

use super::store::leader;
use crate::harness::QoS::AtLeastOnce;
use crate::harness::{Broker, Cluster, message};

/// Kills a follower a few times and starts it again. Each time, a client subscribes again to its
/// topic, and must get what another broker publishes once the former incarnation's routes are gone.
#[tokio::test]
async fn a_client_that_subscribes_again_right_after_a_restart_keeps_its_route() {
    let mut cluster = Cluster::start("").await;
    let here = (leader(&cluster).await + 1) % 3;
    let there = (here + 1) % 3;

    for round in 0..3 {
        let topic = format!("lamp/{round}");
        let mut former = cluster[here].client("lamp").await;
        former.subscribe(&topic, AtLeastOnce).await;
        former.subscribe("left/behind", AtLeastOnce).await;
        cluster[here].kill();
        cluster[here].restart().await;

        let mut lamp = cluster[here].client("lamp").await;
        lamp.subscribe(&topic, AtLeastOnce).await;
        lamp.subscribe("end/#", AtLeastOnce).await;
        until_no_route(&cluster[there], "left/behind").await;

        let mut switch = cluster[there].client("switch").await;
        switch.publish(message(&topic, AtLeastOnce, "on")).await;
        switch.publish(message("end/now", AtLeastOnce, "end")).await;
        assert_eq!(lamp.payloads_until("end").await, ["on"], "after restart {round}");
    }
}

async fn until_no_route(broker: &Broker, filter: &str) {
    let is_gone = async || super::store::routes(broker).await.iter().all(|(routed, _)| routed != filter);
    broker.until("the former incarnation's routes are deleted", is_gone).await;
}
