//! What an operator sees: why a broker does not start, `$SYS` and `/metrics`.

use super::peer::{Peer, bytes};
use crate::harness::Broker;

/// The start must fail with this text, before it has created any data.
pub(super) async fn assert_refused(settings: &str, text: &str) {
    let mut broker = Broker::new(1, None);
    broker.configure(settings);
    broker.spawn();
    assert_eq!(broker.exited().await.code(), Some(1), "{settings}");
    assert!(broker.log().contains(text), "{settings} does not say {text}");
    assert!(!broker.dir.path().join("data").try_exists().unwrap(), "{settings}");
}

#[tokio::test]
async fn an_unknown_key_in_any_section_is_named() {
    for section in
        ["", "[node]", "[store]", "[store.discovery]", "[partition]", "[limits]", "[auth]", "[acl]"]
            .into_iter()
            .chain(["[metrics]", "[[acl.rule]]", "[[listener]]", "[[listener]]\n[listener.tls]"])
    {
        assert_refused(&format!("{section}\ncolour = 1"), "unknown field `colour`").await;
    }
}

#[tokio::test]
async fn a_setting_that_cannot_work_is_explained() {
    for (settings, text) in [
        ("limits.receive_maximum = 0", "limits.receive_maximum is 0, it must be at least 1"),
        ("limits.client_id_bytes_max = 22", "at least 23"),
        ("limits.packet_bytes_max = 100000000", "store.record_bytes_max"),
        ("limits.slow_consumer = 'wait'", "drop-oldest"),
        ("acl.rule = [{ permission = 'deny', topics = ['a/#/b'] }]", "whole levels"),
        ("auth.users_file = 'missing'", "missing: No such file"),
        ("auth.users_file = 'broker.toml'", "line 1 is not NAME:HASH"),
    ] {
        assert_refused(settings, text).await;
    }
}

#[tokio::test]
async fn a_port_in_use_is_named() {
    let socket = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = socket.local_addr().unwrap();
    for key in ["[[listener]]\naddress", "metrics.listen"] {
        assert_refused(&format!("{key} = '{address}'"), &format!("cannot listen on {address}")).await;
    }
}

#[tokio::test]
async fn sys_topics_follow_the_counters_and_no_client_writes_them() {
    let broker = Broker::start("metrics.sys_interval_ms = 50").await;
    let topic = "$SYS/broker/n1@localhost/messages_dropped/not_authorized";
    let (mut operator, mut other) = (Peer::new(&broker).await, Peer::new(&broker).await);
    operator.subscribe("$SYS/broker/+/messages_dropped/#", 0).await;
    other.ask("82(0001 () '#' 00 '+/broker/#' 00)", "90(0001 () 00 00)").await;
    other.ask(&format!("32('{topic}' 0001 () <forged>)"), "40(0001 87)").await;
    operator.hears(&format!("30('{topic}' () <1>)").repeat(2)).await;
    other.hears_nothing().await;
}

#[tokio::test]
async fn the_metrics_count_what_has_happened() {
    let broker = Broker::start("").await;
    let mut peer = Peer::open(broker.mqtt).await;
    let said = "10('MQTT' 04 02 0000 'c') 33('a' 0001 <x>) 30('b') 82(0002 'a' 00 'c/+' 00)";
    let heard = "20(0000) 40(0001) 90(0002 00 00) 31('a' <x>)";
    peer.ask(said, heard).await;
    broker.until_metric("bytes_received", bytes(said).len() as u64).await;
    broker.until_metric("bytes_sent", bytes(heard).len() as u64).await;
    Peer::open(broker.mqtt).await.say("C0()").await.end().await;
    let (status, body) = broker.try_get("/metrics").await.unwrap();
    assert!(status == 200 && body.ends_with("# EOF\n"), "{body}");
    for line in [
        "# TYPE broker_connections gauge\nbroker_connections 1",
        "# TYPE broker_connects counter\nbroker_connects_total 1",
        "broker_subscriptions 2",
        "broker_cluster_routes 2",
        "broker_cluster_retained 1",
        "broker_messages_received_total 2",
        "broker_messages_sent_total 1",
        "broker_connects_refused_total{reason=\"protocol_error\"} 1",
    ] {
        assert!(body.contains(&format!("\n{line}\n")), "{line} is not in {body}");
    }
    assert_eq!(broker.try_get("/").await.unwrap().0, 404);
}

#[tokio::test]
async fn the_section_http_serves_the_store_and_leaves_the_port_of_the_metrics_as_it_is() {
    assert_refused("http.listen = '0.0.0.0:0'", "unencrypted").await;
    let mut broker = Broker::start("http = { listen = '127.0.0.1:0', require_token = true }").await;
    assert!(broker.try_get("/metrics").await.unwrap().1.contains("broker_connections"));
    assert_eq!(broker.try_get("/console/").await.unwrap().0, 404);
    let url = broker.urls().pop().unwrap();
    broker.http = url.strip_prefix("console=http://").unwrap().trim_end_matches("/console/").parse().unwrap();
    for (path, status) in [("/console/", 200), ("/livez", 200), ("/api/v1/tables", 401)] {
        assert_eq!(broker.try_get(path).await.unwrap().0, status, "{path}");
    }
}

#[tokio::test]
async fn a_setting_chooses_which_versions_get_a_connack_from_a_broker_that_cannot_serve() {
    for (choice, answers) in [
        (None, [None, Some(0x97)]),
        (Some("close"), [None, None]),
        (Some("close-always"), [None, None]),
        (Some("connack"), [Some(3), Some(0x97)]),
    ] {
        let setting =
            choice.map(|choice| format!("connect.when_unavailable = '{choice}'")).unwrap_or_default();
        let broker = Broker::start(&format!("limits.sessions_max = 0\n{setting}")).await;

        for (connect, answer) in ["10 ('MQTT' 04 00 0000 'c')", "10 ('MQTT' 05 00 0000 (11 0000003C) 'c')"]
            .into_iter()
            .zip(answers)
        {
            assert_eq!(Peer::open(broker.mqtt).await.connect(connect).await, answer, "{choice:?}");
        }
    }
}

#[tokio::test]
async fn close_always_sends_no_disconnect_to_a_client_that_should_return() {
    for (choice, at_stop) in [("close", Some(0x8B)), ("close-always", None)] {
        let mut broker = Broker::start(&format!("connect.when_unavailable = '{choice}'")).await;
        let connect = "10 ('MQTT' 05 02 0000 () 'device')";
        let mut replaced = Peer::with(&broker, connect).await;
        let mut device = Peer::with(&broker, connect).await;

        assert_eq!(replaced.end().await, Some(0x8E), "{choice}");
        assert_eq!(Peer::new(&broker).await.say("30('a/#' ())").await.end().await, Some(0x90), "{choice}");
        broker.stop().await;
        assert_eq!(device.end().await, at_stop, "{choice}");
    }
}
