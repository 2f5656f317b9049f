//! Nodes, processes and waiting.

use std::fmt::Debug;
use std::io::{BufRead as _, BufReader};
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};

use tabularaft_discovery::{Discovery, DiscoveryConfig, DiscoveryError, LocalNode};

pub(crate) fn config(flag: &str, settings: &str) -> DiscoveryConfig {
    let mut config: DiscoveryConfig = toml::from_str(settings).unwrap();
    config.set_strategy(flag).unwrap();
    config
}

pub(crate) fn open(flag: &str, settings: &str) -> Arc<dyn Discovery> {
    config(flag, settings).open().unwrap().unwrap()
}

pub(crate) fn node(cluster: &str, address: &str) -> LocalNode {
    LocalNode {
        cluster_name: cluster.into(),
        name: format!("n@{address}"),
        address: address.into(),
        key: [7; 32],
    }
}

/// Asks as a node of the cluster `red` with the port 7000.
pub(crate) async fn discover(discovery: &Arc<dyn Discovery>) -> Result<Vec<String>, DiscoveryError> {
    discovery.discover(&node("red", "127.0.0.1:7000")).await
}

#[track_caller]
pub(crate) fn assert_fails<T: Debug>(result: Result<T, DiscoveryError>, text: &str) {
    let error = result.expect_err(text).0;
    assert!(error.contains(text) && !error.contains('\n') && error.len() < 600, "expected {text}: {error}");
}

pub(crate) async fn wait_until(reason: &str, mut holds: impl AsyncFnMut() -> bool) {
    let started = Instant::now();
    while !holds().await {
        assert!(started.elapsed() < Duration::from_secs(60), "timed out: {reason}");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

pub(crate) async fn wait_for_list(discovery: &Arc<dyn Discovery>, expected: &[&str]) {
    wait_until(&format!("the list is {expected:?}"), async || {
        let result = discover(discovery).await;
        println!("{result:?}");
        result.is_ok_and(|list| list == expected)
    })
    .await;
}

/// A free port on a random loopback address, so that no other test takes it while its server is down.
pub(crate) fn free_address() -> std::net::SocketAddr {
    let ip = std::net::Ipv4Addr::new(127, rand::random_range(1..255), rand::random(), 1);

    // The socket does not listen: a child process of another test may keep a copy of the socket until its `exec`.
    let socket = tokio::net::TcpSocket::new_v4().unwrap();
    socket.set_reuseaddr(true).unwrap();
    socket.bind((ip, 0).into()).or_else(|_| socket.bind(([127, 0, 0, 1], 0).into())).unwrap();
    socket.local_addr().unwrap()
}

/// A command from words without quotes.
pub(crate) fn command(line: &str) -> Command {
    let mut words = line.split_whitespace();
    let mut command = Command::new(words.next().unwrap());
    command.args(words);
    command
}

/// It is killed when it is dropped.
pub(crate) struct Process(pub(crate) Child);

impl Process {
    /// Runs [`a_child_process_acts_as_a_node`] through `launcher`, with a flag, settings, a cluster and an address.
    pub(crate) fn node(launcher: &str, arguments: [&str; 4]) -> Self {
        let mut command = command(launcher);
        command.arg(std::env::current_exe().unwrap()).args(["a_child_process_acts_as_a_node", "--nocapture"]);
        Self(command.env("CHILD_NODE", arguments.join("|")).stdout(Stdio::piped()).spawn().unwrap())
    }

    pub(crate) fn wait_for_list(&mut self, expected: &[&str]) {
        let lines = BufReader::new(self.0.stdout.as_mut().unwrap()).lines().map(Result::unwrap);
        let expected = format!("Ok({expected:?})");
        assert!(lines.inspect(|line| println!("{line}")).any(|line| line.ends_with(&expected)), "{expected}");
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// In a child it takes the lock, registers, and prints its lists. In a normal run it does nothing.
#[tokio::test]
async fn a_child_process_acts_as_a_node() {
    let Ok(arguments) = std::env::var("CHILD_NODE") else { return };
    let arguments: Vec<&str> = arguments.split('|').collect();
    let (discovery, node) = (open(arguments[0], arguments[1]), node(arguments[2], arguments[3]));
    wait_until("the parent kills this process", async || {
        if discovery.lock(&node).await.is_ok() && discovery.register(&node).await.is_ok() {
            println!("{:?}", discovery.discover(&node).await);
        }
        false
    })
    .await;
}
