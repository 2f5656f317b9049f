//! `ctl trace`

use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::Child;
use tokio::time::timeout;

use super::access::login;
use super::shell::{command, ctl, fits};
use crate::harness::packets::{Publish, PublishProperties};
use crate::harness::{Broker, Cluster, PATIENCE, QoS, message, text};

async fn start(broker: &Broker, line: &str) -> Child {
    let mut child =
        command(Broker::program(), &format!("ctl trace {line} --node {}", broker.store)).spawn().unwrap();
    let mut notes = BufReader::new(child.stderr.as_mut().unwrap()).lines();
    for _ in 0..3 {
        let note = timeout(PATIENCE, notes.next_line()).await.unwrap().unwrap().unwrap();
        assert!(note.starts_with("tracing on "), "{note}");
    }
    child
}

#[tokio::test]
async fn a_trace_shows_packets_of_other_brokers_as_they_pass_without_the_password_and_ends_with_its_command()
{
    let cluster = Cluster::start("").await;
    let [n1, n2, n3] = &*cluster else { unreachable!() };
    let (of_client, mut of_topic) =
        (start(n1, "client phone --limit 6").await, start(n1, "topic a/+ --json").await);
    ctl(n1, "status").await.lists(&["… ready … … 0 2"; 3]);
    let (mut other, mut phone) = (n3.client("other").await, login("ann", "hunter2").connect(n2).await);
    phone.subscribe("b", QoS::AtMostOnce).await;
    other.publish(message("b", QoS::AtLeastOnce, "\x1b")).await;
    phone.receive().await;
    drop(phone);

    let output = timeout(PATIENCE, of_client.wait_with_output()).await.unwrap().unwrap();
    let lines = [
        r#"… n2@localhost phone in CONNECT … clean_start=true keep_alive_s=0 expiry_s=0 user="ann""#,
        "… n2@localhost phone out CONNACK session_present=false",
        r#"… n2@localhost phone in SUBSCRIBE id=1 "b" qos=0"#,
        "… n2@localhost phone out SUBACK id=1 codes=[00]",
        r#"… n2@localhost phone out PUBLISH id=0 "b" qos=0 retain=false bytes=1 "\x1b""#,
        "… n2@localhost phone end the connection has ended without a DISCONNECT",
    ];
    assert!(output.status.success() && fits(&lines, &text(&output.stdout)), "{output:?}");

    let mut events = BufReader::new(of_topic.stdout.take().unwrap()).lines();
    for topic in ["a/1", ""] {
        let properties = Some(PublishProperties { topic_alias: Some(1), ..PublishProperties::default() });
        other.publish(Publish { properties, ..message(topic, QoS::AtMostOnce, &"x".repeat(999)) }).await;
        let event: serde_json::Value =
            timeout(PATIENCE, events.next_line()).await.unwrap().unwrap().unwrap().parse().unwrap();
        assert_eq!(
            event["packet"],
            format!(r#"PUBLISH id=0 "a/1" qos=0 retain=false bytes=999 "{}""#, "x".repeat(64))
        );
    }
    of_topic.kill().await.unwrap();
    n1.until("no broker traces", async || ctl(n1, "status").await.done().matches(" 0\n").count() == 3).await;
}
