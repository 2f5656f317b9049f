//! What a client was refused is in the log, in few lines.

use super::peer::Peer;
use crate::harness::Broker;

#[tokio::test]
async fn each_kind_of_refusal_is_logged_with_client_address_and_reason() {
    let broker = Broker::start(
        "limits = { packet_bytes_max = 100, queue_messages_max = 1 }
         acl.rule = [{ permission = 'deny', topics = ['secret'] }]",
    )
    .await;
    let mut away = Peer::with(&broker, "10('MQTT' 04 00 0000 'away')").await;
    away.ask("82(0001 'a' 01)", "90(0001 01)").await;
    away.say("E0()").await.end().await;
    broker.until_metric("cluster_connections", 0).await;
    Peer::open(broker.mqtt).await.connect("10('MQTT' 04 06 0000 'willing' 'secret' '')").await;
    let mut peer = Peer::with(&broker, "10('MQTT' 04 02 0000 'a\"b\u{202e}')").await;
    peer.ask("82(0001 'secret' 00) 32('secret' 0002)", "90(0001 80) 40(0002)").await;
    peer.ask("32('a' 0003) 32('a' 0004)", "40(0003) 40(0004)").await;
    peer.say(&format!("30('a' <{}>)", "x".repeat(100))).await.end().await;
    let odd = r#"client="a\"b\u{202e}""#;
    for parts in [
        ["a connection is refused", "client=\"willing\"", "reason=not_authorized"],
        ["a subscription is refused", odd, "reason=not_authorized"],
        ["a message is refused", odd, "reason=not_authorized"],
        ["is dropped", "client=\"away\"", "reason=queue_full"],
        ["a client is disconnected", odd, "reason=packet_too_large"],
    ] {
        broker.until_logged(&[&parts[..], &["address=127.0.0.1:"]].concat()).await;
    }
}

#[tokio::test]
async fn a_client_that_keeps_trying_has_one_line_and_hides_no_other() {
    let broker = Broker::start("auth.allow_anonymous = false").await;
    for id in [["insistent"; 50].as_slice(), &["other"]].concat() {
        Peer::open(broker.mqtt).await.say(&format!("10('MQTT' 04 02 0000 '{id}')")).await.end().await;
    }
    broker.until_logged(&["client=\"other\"", "left_out="]).await;
    // Its period may have ended once.
    assert!((1..=2).contains(&broker.log().matches("insistent").count()), "{}", broker.log());
}
