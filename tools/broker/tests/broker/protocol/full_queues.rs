//! What keeps a queue full, and what that costs publishers.

use std::time::Duration;

use super::peer::Peer;
use crate::harness::QoS::AtLeastOnce;
use crate::harness::{Broker, Options, message};

#[tokio::test]
async fn publishers_stop_waiting_for_a_client_that_keeps_taking_messages_too_slowly() {
    let broker =
        Broker::start("limits = { queue_messages_max = 2, in_flight_max = 1, queue_wait_ms = 1500 }").await;
    let (mut slow, mut publisher) =
        (Options::durable("slow").connect(&broker).await, broker.client("publisher").await);
    slow.subscribe("readings", AtLeastOnce).await;
    // No single message waits for `queue_wait_ms`.
    let mut pace = tokio::time::interval(Duration::from_millis(300));
    let take = async {
        loop {
            pace.tick().await;
            slow.receive().await;
        }
    };
    let is_refused = async || publisher.try_publish(message("readings", AtLeastOnce, "")).await.is_err();
    tokio::select! {
        () = broker.until("a message is refused", is_refused) => {}
        () = take => {}
    }
    assert_eq!(broker.metric("messages_dropped/queue_full").await, 1);
}

#[tokio::test]
async fn expired_messages_behind_a_living_one_make_room_in_a_queue() {
    let broker = Broker::start("limits.queue_messages_max = 3").await;
    let (mut car, mut cloud) = (Options::durable("car").connect(&broker).await, Peer::new(&broker).await);
    car.subscribe("car", AtLeastOnce).await;
    car.disconnect().await;
    broker.until_metric("cluster_connections", 1).await;
    cloud.publish("car", "update").await;
    cloud.ask(&"32('car' 0001 (02 00000002) <traffic>)".repeat(2), "40(0001) 40(0001)").await;
    let is_taken = async || cloud.client.try_publish(message("car", AtLeastOnce, "unlock")).await.is_ok();
    broker.until("the queue takes a message", is_taken).await;
    let payloads = Options::durable("car").connect(&broker).await.payloads_until("unlock").await;
    assert!(payloads[0] == "update" && payloads.len() < 3, "{payloads:?}");
    assert_eq!(broker.metric("messages_dropped/expired").await + payloads.len() as u64, 3);
}

#[tokio::test]
async fn expired_messages_behind_a_living_one_make_room_in_a_mailbox() {
    let broker = Broker::start("limits = { mailbox_messages_max = 2, in_flight_max = 1 }").await;
    let (mut car, mut cloud) = (broker.client("car").await, Peer::new(&broker).await);
    car.subscribe("car", AtLeastOnce).await;
    cloud.publish("car", "in flight").await;
    let first = car.receive_unacknowledged().await;
    cloud.publish("car", "update").await;
    cloud.ask("32('car' 0001 (02 00000000) <traffic>)", "40(0001)").await;
    let published = std::time::Instant::now();
    broker.until("it has expired", async || published.elapsed() > Duration::from_millis(2)).await;
    cloud.publish("car", "unlock").await;
    car.acknowledge(&first).await;
    assert_eq!(car.payloads_until("unlock").await, ["update"]);
    assert_eq!(broker.metric("messages_dropped/expired").await, 1);
}
