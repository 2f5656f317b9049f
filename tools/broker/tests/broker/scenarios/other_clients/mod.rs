//! Clients of other projects hold one conversation across three nodes, in each version and on each transport.
//!
//! The scripts `client.*` take the options of `mosquitto_pub` and `mosquitto_sub`: with `-m` they publish, and
//! else they print QoS, retain flag and payload of each message.

mod gateways;

use std::path::Path;
use std::process::Stdio;

use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt as _, BufReader, Lines};
use tokio::process::{Child, ChildStdout, Command};
use tokio::time::timeout;

use crate::commands::shell::ctl;
use crate::harness::{Cluster, PATIENCE, QoS};

/// In the order of the listeners.
const SCHEMES: [&str; 4] = ["mqtt", "mqtts", "ws", "wss"];

#[tokio::test]
#[ignore = "`cargo xtask broker` runs it"]
async fn the_clients_of_mosquitto_work_across_nodes() {
    converse_on(&SCHEMES[..2], &["mosquitto_pub"], &["mosquitto_sub", "-F", "%q %r %p"]).await;
}

#[tokio::test]
#[ignore = "`cargo xtask broker` installs the package and runs it"]
async fn paho_for_python_works_across_nodes() {
    let program = ["python3", "-c", include_str!("client.py")];
    converse_on(&SCHEMES, &program, &program).await;
}

#[tokio::test]
#[ignore = "`cargo xtask broker` installs the package and runs it"]
async fn mqtt_for_javascript_works_across_nodes() {
    let program = ["node", "-e", include_str!("client.js"), "--"];
    converse_on(&SCHEMES, &program, &program).await;
}

#[tokio::test]
#[ignore = "`cargo xtask broker` installs the package and runs it"]
async fn clients_of_mqtt_for_javascript_all_return_after_a_rolling_restart() {
    let mut cluster = Cluster::start("").await;
    let urls = cluster.iter().map(|broker| format!("mqtt://{}", broker.mqtt));
    let _fleet = Command::new("node")
        .args(["-e", include_str!("fleet.js")])
        .args(urls)
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    cluster.until_metric("cluster_connections", 20).await;

    for broker in cluster.iter_mut() {
        let clients = broker.metric("connections").await;
        ctl(broker, "store node drain").await.done();
        broker
            .until("its clients have tried again", async || {
                broker.metric("connects_refused").await >= clients
            })
            .await;
        broker.stop().await;
        broker.restart().await;
        broker.until_metric("connections", clients).await;
    }
    cluster.until_metric("cluster_connections", 20).await;
}

async fn converse_on(schemes: &[&str], publisher: &[&str], subscriber: &[&str]) {
    let dir = TempDir::new().unwrap();
    let request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key -out certificate \
                   -subj /CN=broker -addext subjectAltName=IP:127.0.0.1";
    let made = Command::new("openssl").args(request.split(' ')).current_dir(&dir).output().await.unwrap();
    assert!(made.status.success(), "{made:?}");
    let certificate = &dir.path().join("certificate");
    let tls =
        format!("tls = {{ certificate_file = {certificate:?}, key_file = {:?} }}\n", dir.path().join("key"));
    let (listener, websocket) = ("[[listener]]\naddress = '127.0.0.1:0'\n", "websocket = true\n");
    let cluster =
        &Cluster::start(&[listener, &tls, listener, websocket, listener, websocket, &tls].concat()).await;
    for (listener, scheme) in schemes.iter().enumerate() {
        for version in ["311", "5"] {
            let id = format!("{scheme}-{version}");
            Conversation { cluster, publisher, subscriber, certificate, listener, version, id }.hold().await;
        }
    }
}

struct Conversation<'a> {
    cluster: &'a Cluster,
    publisher: &'a [&'a str],
    subscriber: &'a [&'a str],
    certificate: &'a Path,
    listener: usize,
    version: &'a str,
    /// Of the subscriber. It is also the topic.
    id: String,
}

impl Conversation<'_> {
    async fn hold(&self) {
        let (id, mut watcher) = (&self.id, self.cluster[2].client("watcher").await);
        watcher.subscribe(&format!("wills/{id}"), QoS::AtMostOnce).await;
        self.publish(0, "-q 1 -r -m kept").await;
        let (mut subscriber, mut lines) = self.subscribe(1, id);
        self.expect(&mut lines, "1 1 kept").await;
        for qos in 0..=2 {
            self.publish(2, &format!("-q {qos} -m live")).await;
            self.expect(&mut lines, &format!("{qos} 0 live")).await;
        }
        subscriber.kill().await.unwrap();
        assert_eq!(watcher.receive().await.payload, "gone", "{id}");

        self.publish(1, "-q 2 -m queued").await;
        let (_subscriber, mut lines) = self.subscribe(0, "another");
        self.expect(&mut lines, "2 0 queued").await;
    }

    /// Returns when the subscriber has printed the line and acknowledged the message.
    async fn expect(&self, lines: &mut Lines<BufReader<ChildStdout>>, expected: &str) {
        let line = timeout(PATIENCE, lines.next_line()).await.ok().and_then(Result::unwrap);
        assert_eq!(line.as_deref(), Some(expected), "{}", self.id);
        self.cluster.until_metric("cluster_in_flight", 0).await;
    }

    async fn publish(&self, node: usize, options: &str) {
        let status = timeout(PATIENCE, self.command(self.publisher, node, &self.id, options).status()).await;
        assert!(matches!(status, Ok(Ok(status)) if status.success()), "{} {options}: {status:?}", self.id);
    }

    fn subscribe(&self, node: usize, topic: &str) -> (Child, Lines<BufReader<ChildStdout>>) {
        let options = format!("-q 2 -c -i {0} --will-topic wills/{0} --will-payload gone", self.id);
        let mut child =
            self.command(self.subscriber, node, topic, &options).stdout(Stdio::piped()).spawn().unwrap();
        let lines = BufReader::new(child.stdout.take().unwrap()).lines();
        (child, lines)
    }

    fn command(&self, program: &[&str], node: usize, topic: &str, options: &str) -> Command {
        let (scheme, mut command) = (SCHEMES[self.listener], Command::new(program[0]));
        let url = format!("{scheme}://{}/{topic}", self.cluster[node].listener(self.listener));
        command
            .args(&program[1..])
            .args(["-L", &url, "-V", self.version])
            .args(options.split(' '))
            .kill_on_drop(true);
        if matches!(scheme, "mqtts" | "wss") {
            command.arg("--cafile").arg(self.certificate);
        }
        command
    }
}
