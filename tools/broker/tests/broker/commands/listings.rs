//! What `ctl` shows of clients and messages, and how it removes them.

use serde_json::json;

use super::shell::{ctl, fits};
use crate::harness::{Cluster, Options, QoS, retained};

#[tokio::test]
async fn any_broker_lists_the_whole_cluster_within_a_limit_and_names_a_node_that_hangs() {
    let cluster = Cluster::start("").await;
    let [n1, n2, n3] = &*cluster else { unreachable!() };
    let (mut ann, mut bob) = (n1.client("ann").await, n2.client("bob").await);
    let mut cat = Options::durable("cat").connect(n3).await;
    ann.subscribe("a/b", QoS::AtMostOnce).await;
    bob.subscribe("a/b", QoS::AtLeastOnce).await;
    bob.subscribe("$share/g/jobs/+", QoS::AtLeastOnce).await;
    cat.subscribe("a/#", QoS::ExactlyOnce).await;

    ctl(n1, "status").await.lists(&[
        "n1@localhost ready … … 1 0",
        "n2@localhost ready … … 1 0",
        "n3@localhost ready … … 1 0",
    ]);
    assert_eq!(ctl(n1, "broker --json").await.json()["brokers"][&n2.name]["figures"]["subscriptions"], 2);
    let figures = ctl(n1, "broker").await;
    assert!(figures.done().lines().any(|line| line.split_whitespace().eq(["subscriptions", "1", "2", "0"])));
    let clients = ["ann n1@localhost - … 5 … 0", "bob n2@localhost - … 5 … 0", "cat n3@localhost - … 5 … 0"];
    ctl(n2, "clients").await.lists(&clients);
    ctl(n1, "clients --timeout 30 --filter n3@ list --limit 1").await.lists(&clients[2..]);
    ctl(n1, "listeners --filter n2@").await.lists(&[&format!("n2@localhost mqtt://{} 1 …", n2.mqtt)]);
    ctl(n1, "sessions").await.lists(&["cat n3@localhost - 86400 - 1 0 0 no"]);
    let subscriptions = [
        "a/# - cat n3@localhost 2 yes",
        "a/b - ann n1@localhost 0 no",
        "a/b - bob n2@localhost 1 no",
        "jobs/+ g bob n2@localhost 1 no",
    ];
    ctl(n1, "subscriptions").await.lists(&subscriptions);
    ctl(n3, "subscriptions --topic a/b").await.lists(&subscriptions[..3]);
    ctl(n3, "routes").await.lists(&[
        "a/b n1@localhost - -",
        "a/b n2@localhost - -",
        "jobs/+ n2@localhost g bob",
    ]);
    ctl(n3, "topics").await.lists(&["a/# 0 1", "a/b 2 0", "jobs/+ 1 0"]);

    let cut = ctl(n3, "clients --limit 2").await;
    cut.lists(&clients[..2]);
    assert!(cut.stderr.contains("more rows than these 2"), "{cut:?}");
    assert_eq!(ctl(n3, "clients --limit 3").await.stderr, "");
    let first = json!([{ "topic": "a/#", "routes": 0, "durable_subscriptions": 1 }]);
    assert_eq!(
        ctl(n2, "--json topics --limit 1").await.json(),
        json!({ "rows": first, "cut": true, "stale": false, "unanswered": {} })
    );
    ctl(n1, "clients --topic a").await.fails(2, "use --filter");
    ctl(n1, "routes --topic a/#/b").await.fails(2, "whole levels");

    n3.pause();
    let partial = ctl(n1, "clients").await;
    partial.lists(&clients[..2]);
    assert!(partial.stderr.contains("warning: n3@localhost did not answer"), "{partial:?}");
}

#[tokio::test]
async fn a_kick_keeps_the_session_a_discard_ends_it_and_retained_messages_are_shown_and_deleted() {
    let cluster = Cluster::start("").await;
    let [n1, n2, n3] = &*cluster else { unreachable!() };
    let options = Options::durable("cat").will("wills", 3_600);
    let (mut ann, mut cat) = (n2.client("ann").await, options.connect(n3).await);
    ann.subscribe("wills", QoS::AtLeastOnce).await;
    cat.subscribe("a/#", QoS::AtLeastOnce).await;

    assert_eq!(ctl(n1, "kick cat").await.done(), "kicked cat from n3@localhost\n");
    assert_eq!(cat.disconnect_code().await, 0x98);
    ctl(n1, "kick cat").await.fails(1, "is not connected");
    ann.publish(retained("a/1", "one\n")).await;
    ann.publish(retained("b/2", "two")).await;
    ctl(n1, "sessions").await.lists(&["cat - - 86400 … 1 1 0 yes"]);

    let mut cat = options.connect(n3).await;
    assert!(cat.connack().session_present);
    ctl(n1, "sessions discard cat").await.done();
    assert_eq!(cat.disconnect_code().await, 0x98);
    assert_eq!(ann.receive().await.payload, "cat", "the end of a session ends the delay of its will");
    ctl(n2, "subscriptions --filter cat").await.lists(&[]);
    ctl(n2, "sessions discard cat").await.fails(1, "has no session");
    assert!(!options.connect(n2).await.connack().session_present);

    ctl(n3, "retained --topic +/1").await.lists(&["a/1 1 4 ann -"]);
    assert_eq!(ctl(n3, "retained show a/1").await.done(), "one\n");
    assert_eq!(ctl(n3, "retained show b/2 --json").await.json()["payload"], "two");
    ctl(n3, "retained delete a/1").await.done();
    ctl(n1, "retained").await.lists(&["b/2 1 3 ann -"]);
    for line in ["retained show a/1", "retained delete a/1"] {
        ctl(n1, line).await.fails(1, "has no retained message");
    }
}

#[tokio::test]
async fn show_prints_the_connection_the_session_and_the_subscriptions_of_exactly_one_client() {
    let cluster = Cluster::start("").await;
    let [n1, n2, n3] = &*cluster else { unreachable!() };
    // The first id is a part of the second, and of the name of a node.
    let (mut one, mut eleven) = (n2.client("1").await, Options::durable("11").connect(n3).await);
    one.subscribe("a", QoS::AtMostOnce).await;
    eleven.subscribe("$share/g/b", QoS::AtLeastOnce).await;
    let shown = ctl(n1, "clients show 1").await;
    let lines = [
        "connection:",
        "CLIENT NODE USER ADDRESS MQTT CONNECTED_S MAILBOX",
        "1 n2@localhost - … 5 … 0",
        "",
        "session: none",
        "",
        "subscriptions:",
        "TOPIC GROUP CLIENT NODE QOS DURABLE",
        "a - 1 n2@localhost 0 no",
    ];
    assert!(fits(&lines, shown.done()), "{shown:?}");
    ctl(n1, "sessions show 1").await.fails(1, "has no session");

    eleven.disconnect().await;
    cluster.until_metric("cluster_connections", 1).await;
    one.publish(retained("b", "job")).await;
    let shown = ctl(n1, "sessions show 11 --json").await.json();
    assert_eq!((&shown["connections"], &shown["session"]["queued"]), (&json!([]), &json!(1)));
    let subscription =
        json!({ "topic": "b", "group": "g", "client": "11", "node": null, "qos": 1, "durable": true });
    assert_eq!(shown["subscriptions"], json!([subscription]));
    ctl(n1, "clients show 11").await.fails(1, "`broker ctl sessions show`");
    ctl(n1, "clients show 111").await.fails(1, "is not connected");
}
