//! Clients of other projects live through the faults of a cluster, in both versions of MQTT.
//!
//! All [gateways](gateway) use the first broker, and reconnect as their libraries do by default. After each fault,
//! each gateway gets a [verdict](verdict). A gateway that has failed is stopped, and the other gateways go on.

mod gateway;
mod historian;
mod verdict;

use std::time::Instant;

use tempfile::TempDir;

use self::gateway::{Gateway, Library};
use self::historian::Historian;
use self::verdict::Expectation;
use crate::commands::shell::ctl;
use crate::harness::{Broker, Cluster, PATIENCE};

/// The queue is the historian's, which is away during each fault.
const SETTINGS: &str = "connect.when_unavailable = 'close-always'\nlimits.queue_messages_max = 100000";

#[tokio::test]
#[ignore = "`cargo xtask broker` installs the packages and runs it"]
async fn gateways_live_through_a_rolling_restart_a_kill_and_a_lost_quorum() {
    let mut trial = Trial::start().await;
    trial.judge("the start", Connection::IsNew).await;

    trial.drain(0).await;
    trial.until_turned_away().await;
    trial.stop_and_restart(0).await;
    trial.judge("the restart of its broker", Connection::IsNew).await;

    for other in [1, 2] {
        trial.drain(other).await;
        trial.stop_and_restart(other).await;
        trial.judge(&format!("the restart of {}", trial.cluster[other].name), Connection::Stays).await;
    }

    trial.cluster[0].kill();
    trial.cluster[0].restart().await;
    trial.judge("the kill of its broker", Connection::IsNew).await;

    trial.cluster[1..].iter_mut().for_each(Broker::kill);
    trial.until_turned_away().await;
    trial.cluster[1..].iter_mut().for_each(Broker::spawn);
    trial.judge("the lost quorum", Connection::IsNew).await;

    // A panic would show the output of the gateways that work.
    trial.gateways.clear();
    assert!(trial.failures.is_empty(), "\n{}", trial.failures.join("\n"));
}

/// What a fault does to the connections of the gateways.
#[derive(Clone, Copy, PartialEq)]
enum Connection {
    Stays,
    IsNew,
}

struct Trial {
    /// Those that have not failed.
    gateways: Vec<Gateway>,
    historian: Historian,
    cluster: Cluster,
    /// How many connections of each gateway the faults explain so far.
    connections: usize,
    fault_began: Instant,
    failures: Vec<String>,
    _dir: TempDir,
}

impl Trial {
    async fn start() -> Self {
        let (cluster, dir) = (Cluster::start(SETTINGS).await, TempDir::new().unwrap());
        gateway::compile(dir.path());

        // The historian subscribes before any gateway publishes.
        let historian = Historian::subscribe(&cluster[1]).await;
        let start =
            |library| ["311", "5"].map(|version| Gateway::start(library, version, &cluster[0], dir.path()));
        let gateways = Library::ALL.into_iter().flat_map(start).collect();

        let (fault_began, failures) = (Instant::now(), Vec::new());
        Self { gateways, historian, cluster, connections: 0, fault_began, failures, _dir: dir }
    }

    async fn drain(&self, node: usize) {
        ctl(&self.cluster[node], "store node drain").await.done();
    }

    async fn stop_and_restart(&mut self, node: usize) {
        self.cluster[node].stop().await;
        self.cluster[node].restart().await;
    }

    /// Lets the fault last until the gateways have lost their connections, and have tried again a few times.
    async fn until_turned_away(&self) {
        let broker = &self.cluster[0];
        broker.until_metric("connections", 0).await;

        let enough = broker.metric("connects_refused").await + 3 * self.gateways.len() as u64;
        broker
            .until("the gateways try again", async || broker.metric("connects_refused").await >= enough)
            .await;
    }

    /// Waits until the gateways have recovered from a fault, and stops those that do not recover.
    async fn judge(&mut self, fault: &str, connection: Connection) {
        self.cluster.ready().await;
        if connection == Connection::IsNew {
            self.connections += 1;
            self.historian.forget_points();
        }

        // Paho doubles its pause with each attempt, so the last pause can be as long as the fault.
        let deadline = Instant::now() + self.fault_began.elapsed() + 2 * PATIENCE;
        let expect = |gateway| Expectation::of(gateway, self.connections, fault);
        let expectations: Vec<_> = self.gateways.iter().map(expect).collect();
        let complaints = loop {
            self.historian.order_and_listen(&self.cluster[1], fault).await;
            let pairs = self.gateways.iter().zip(&expectations);
            let complaints: Vec<_> =
                pairs.map(|(gateway, expected)| expected.check(gateway, &self.historian).err()).collect();
            if complaints.iter().flatten().all(|complaint| complaint.is_final) || Instant::now() > deadline {
                break complaints;
            }
        };
        self.historian.leave();

        for (gateway, complaint) in std::mem::take(&mut self.gateways).into_iter().zip(complaints) {
            match complaint {
                Some(complaint) => self.fail(&gateway, fault, &complaint.text),
                None => self.gateways.push(gateway),
            }
        }
        println!("{} gateways work after {fault} ({:.1?})", self.gateways.len(), self.fault_began.elapsed());
        self.fault_began = Instant::now();
    }

    /// Prints the failure at once, because a later fault may end the test with a panic.
    fn fail(&mut self, gateway: &Gateway, fault: &str, complaint: &str) {
        let events = gateway.report().last_events;
        let failure = format!("{}, after {fault}: {complaint}; its last events: {events:?}", gateway.name);
        println!("{failure}");
        self.failures.push(failure);
    }
}
