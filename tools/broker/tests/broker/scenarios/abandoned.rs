//! A broker does not act for a connection that its client has given up.

use bytes::BytesMut;

use super::durability::replayed;
use super::stalls::{stall, start, subscriber};
use crate::harness::QoS::{AtLeastOnce, AtMostOnce};
use crate::harness::packets::{Packet, Publish};
use crate::harness::{Broker, Client, Options, message, retained};

const DISCONNECT: &[u8] = &[0xE0, 0];
const PINGREQ: &[u8] = &[0xC0, 0];

fn encoded(packet: Packet) -> Vec<u8> {
    let mut bytes = BytesMut::new();
    packet.write(&mut bytes, None).unwrap();
    bytes.into()
}

/// A retained message of QoS 0, and a DISCONNECT.
fn last_words(topic: &str, payload: &str) -> Vec<u8> {
    let publish = Publish { retain: true, ..message(topic, AtMostOnce, payload) };
    [&encoded(Packet::Publish(publish)), DISCONNECT].concat()
}

/// Sends a CONNECT with these bytes behind it, and closes the socket.
async fn connect_and_go(broker: &Broker, options: &Options, behind: &[u8]) {
    Client::open(broker.mqtt).await.send_bytes(&[&encoded(options.packet()), behind].concat()).await;
}

#[tokio::test]
async fn an_abandoned_connect_leaves_a_later_connection_and_its_session_alone() {
    let cluster = start("").await;
    stall(&cluster).await;

    let mut later = Vec::new();
    for number in 0..6 {
        let id = format!("meter{number}");
        let options = Options::transient(&id).expiry_s(3_600).retained_will(&id, "offline");
        let behind = [&[], PINGREQ, &last_words(&id, "old")][number % 3].to_vec();
        connect_and_go(&cluster[0], &options, &behind).await;

        let mut meter = subscriber(&cluster[1], options, "order").await;
        meter.publish(retained(&id, "online")).await;
        let mut connected = Some(meter);
        if let Some(meter) = connected.take_if(|_| number >= 3) {
            meter.disconnect().await;
        }
        later.push((id, connected));
    }
    cluster[1].client("sender").await.publish(message("order", AtLeastOnce, "unfinished")).await;

    cluster[0].resume();
    cluster[0].until_metric("connects_refused", 6).await;
    for (id, connected) in later {
        assert_eq!(replayed(&cluster[1], &id).await, ["online"]);
        let mut meter = match connected {
            Some(meter) => meter,
            None => Options::durable(&id).connect(&cluster[1]).await,
        };
        assert_eq!(meter.receive().await.payload, "unfinished");
        meter.ping().await;
    }
}

#[tokio::test]
async fn abandoned_connects_do_not_evict_the_attempt_that_waits_at_the_same_broker() {
    let cluster = start("").await;
    stall(&cluster).await;

    let options = Options::transient("meter");
    for behind in [&[], PINGREQ, DISCONNECT].repeat(5) {
        connect_and_go(&cluster[0], &options, behind).await;
    }
    let mut meter = Client::open(cluster[0].mqtt).await;
    meter.send(options.packet()).await;

    cluster[0].resume();
    assert!(matches!(meter.next().await, Packet::ConnAck(_)));
    // The subscriber of the stall has gone too.
    let have_ended =
        async || cluster[0].metric("connects_refused").await + cluster[0].metric("disconnects").await >= 16;
    cluster[0].until("the abandoned connections have ended", have_ended).await;
    meter.ping().await;
}

#[tokio::test]
async fn a_client_that_does_not_wait_for_its_connack_has_its_message_published() {
    let cluster = start("").await;
    // The SUBACK comes second, because it shows that every broker has applied this claim. Until then the claim counts as later.
    let _earlier = cluster[2].client("sensor").await;
    let mut screen = subscriber(&cluster[1], Options::transient("screen"), "level").await;
    for number in 0..12 {
        let options = Options::transient(["sensor", "button"][number % 2]).expiry_s(number as u32 / 6 * 60);
        connect_and_go(&cluster[number / 2 % 3], &options, &last_words("level", &number.to_string())).await;
        assert_eq!(screen.receive().await.payload, number.to_string());
    }

    stall(&cluster).await;
    let readings: Vec<_> = (0..10).map(|number| format!("late {number}")).collect();
    for reading in &readings {
        connect_and_go(&cluster[0], &Options::transient("other"), &last_words("level", reading)).await;
    }
    cluster[0].resume();
    for reading in readings {
        assert_eq!(screen.receive().await.payload, reading);
    }
}

#[tokio::test]
async fn the_messages_of_a_replaced_connection_do_not_follow_those_of_its_successor() {
    let cluster = start("").await;
    let mut lamp = subscriber(&cluster[1], Options::transient("lamp"), "set").await;
    let messages = [message("set", AtMostOnce, "old"), Publish { pkid: 1, ..retained("set", "old") }];
    let mut former = Vec::new();
    for number in 0..4 {
        former.push(cluster[0].client(&format!("switch{number}")).await);
    }
    stall(&cluster).await;

    let mut connected = Vec::new();
    for (number, former) in former.iter_mut().enumerate() {
        former.send(Packet::Publish(messages[number % 2].clone())).await;
        let mut successor = cluster[1].client(&format!("switch{number}")).await;
        successor.publish(retained("set", "new")).await;
        if number < 2 { connected.push(successor) } else { successor.disconnect().await }
    }

    cluster[0].resume();
    futures::future::join_all(former.iter_mut().map(Client::closed)).await;
    cluster[0].client("last").await.publish(message("set", AtLeastOnce, "end")).await;
    assert_eq!(lamp.payloads_until("end").await, ["new"; 4]);
    assert_eq!(replayed(&cluster[1], "set").await, ["new"]);
}

#[tokio::test]
async fn a_deletion_by_another_client_does_not_outdate_a_one_shot() {
    let cluster = start("").await;
    let mut consumer = subscriber(&cluster[1], Options::transient("consumer"), "command").await;
    stall(&cluster).await;

    connect_and_go(&cluster[0], &Options::transient("script"), &last_words("command", "end")).await;
    consumer.publish(retained("command", "")).await;
    cluster[0].resume();
    assert_eq!(consumer.payloads_until("end").await, [""]);
}
