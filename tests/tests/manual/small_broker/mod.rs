//! The small broker of "Embed it in your broker", on three simulated nodes.

#[expect(unreachable_pub, reason = "the page prints the file as a library")]
mod broker;

use std::sync::Arc;
use std::time::Duration;

use tabularaft::NodeConfig;
use tabularaft_testing::Cluster;
use tokio::task::JoinHandle;

use self::broker::{Broker, Claim, Connection, Route};

const GRACE: Duration = Duration::from_secs(10);

struct ThreeBrokers {
    brokers: Vec<Arc<Broker>>,
    cluster: Cluster,
}

impl ThreeBrokers {
    fn start(seed: u64) -> Self {
        let config = NodeConfig { owner_grace_ms: GRACE.as_millis() as u64, ..NodeConfig::default() };
        let mut cluster = Cluster::with_config(3, seed, config);
        let brokers = (0..3).map(|at| cluster.run(at, Broker::open).unwrap()).collect();
        Self { brokers, cluster }
    }

    fn connect(&mut self, at: usize, client: &'static str, topic: &'static str) -> Connection {
        let broker = Arc::clone(&self.brokers[at]);
        self.cluster.run(at, async move |_| {
            let connection = broker.connect(client).await.unwrap();
            broker.subscribe(&connection, topic).await.unwrap();
            connection
        })
    }

    /// The task returns the connection if all messages are acknowledged.
    fn publish(
        &self,
        at: usize,
        mut connection: Connection,
        texts: &'static [&str],
    ) -> JoinHandle<Option<Connection>> {
        let broker = Arc::clone(&self.brokers[at]);
        let publishing = async move {
            for text in texts {
                broker.publish(&mut connection, "lamp", text).await.ok()?;
            }
            Some(connection)
        };
        self.cluster.with_node(at, |_| tokio::spawn(publishing))
    }

    fn finish(&mut self, at: usize, task: JoinHandle<Option<Connection>>) -> Option<Connection> {
        self.cluster.run(at, |_| task).unwrap()
    }

    fn disconnect(&mut self, at: usize, connection: Connection) {
        let broker = Arc::clone(&self.brokers[at]);
        self.cluster.run(at, async move |_| broker.disconnect(&connection).await.unwrap());
    }

    fn routes_and_claims(&self, at: usize) -> [u64; 2] {
        let view = self.cluster.with_node(at, |node| node.view().unwrap());
        [view.table::<Route>().unwrap().count().unwrap(), view.table::<Claim>().unwrap().count().unwrap()]
    }
}

fn received(connection: &mut Connection) -> Vec<String> {
    std::iter::from_fn(|| connection.mailbox.try_recv().ok()).map(|message| message.text).collect()
}

#[test]
fn the_page_prints_the_tested_code() {
    assert!(include_str!("../../../../docs/guide/broker.md").contains(include_str!("broker.rs")));
}

#[test]
fn each_message_arrives_once_and_in_order_through_a_stall_and_a_kill() {
    for near in 0..3 {
        let [stalled, killed] = [1, 2].map(|step| (near + step) % 3);
        let mut site = ThreeBrokers::start(near as u64);
        let switch = site.connect(near, "switch", "other");
        let _doomed = site.connect(killed, "doomed", "lamp");
        let mut lamp = site.connect(stalled, "lamp", "lamp");

        // The first message follows the SUBACK at once.
        site.cluster.pause(stalled);
        let task = site.publish(near, switch, &["1", "2"]);
        site.cluster.advance(Duration::from_secs(4));
        site.cluster.resume(stalled);
        let switch = site.finish(near, task).unwrap();

        site.cluster.kill(killed);
        let task = site.publish(near, switch, &["3", "4"]);
        let switch = site.finish(near, task).unwrap();
        assert_eq!(received(&mut lamp), ["1", "2", "3", "4"]);
        assert!(!lamp.mailbox.is_closed());

        site.disconnect(stalled, lamp);
        site.disconnect(near, switch);
        assert_eq!(site.routes_and_claims(near), [0, 0]);
    }
}

#[test]
fn a_broker_that_missed_a_subscription_catches_up_before_it_publishes() {
    let mut site = ThreeBrokers::start(3);
    let switch = site.connect(2, "switch", "other");

    site.cluster.partition(&[2]);
    let mut lamp = site.connect(0, "lamp", "lamp");
    let task = site.publish(2, switch, &["on"]);
    site.cluster.advance(Duration::from_millis(100));
    site.cluster.heal();

    assert!(site.finish(2, task).is_some());
    assert_eq!(received(&mut lamp), ["on"]);
}

#[test]
fn a_client_connects_while_its_former_connection_releases_the_claim() {
    let mut site = ThreeBrokers::start(5);
    let broker = Arc::clone(&site.brokers[1]);
    site.cluster.run(1, async move |_| {
        let former = broker.connect("script").await.unwrap();
        tokio::try_join!(broker.disconnect(&former), broker.connect("script")).unwrap();
    });
    assert_eq!(site.routes_and_claims(1), [0, 1]);
}

#[test]
fn a_take_over_and_a_purge_close_the_connection_and_leave_the_later_claim() {
    let mut site = ThreeBrokers::start(4);
    let former = site.connect(1, "lamp", "lamp");
    let purged = site.connect(2, "lamp", "lamp");
    site.cluster.wait_until("the former connection is closed", |_| former.mailbox.is_closed());
    site.disconnect(1, former);
    assert_eq!(site.routes_and_claims(1), [1, 1]);

    site.cluster.pause(2);
    site.cluster.advance(2 * GRACE);
    site.cluster.resume(2);
    site.cluster.wait_until("the purged connection is closed", |_| purged.mailbox.is_closed());
    let task = site.publish(2, purged, &["late"]);
    assert!(site.finish(2, task).is_none());
}
