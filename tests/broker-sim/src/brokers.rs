//! The simulated machines, each with a node and its broker.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tabularaft::{Node, NodeConfig, Record, SubscribeError};
use tabularaft_broker::simulation::SimulatedBroker;
use tabularaft_testing::sim::network::Host;
use tabularaft_testing::sim::world::World;

use crate::history::{Message, MessageId};

const START_MS_MAX: u64 = 30_000;

/// The stored layout of the broker's table.
#[derive(Record, Serialize, Deserialize)]
#[record(table = "retained", kind = "ordered-set", copy = "disc", bytes_max = 1073741824)]
struct Retained {
    #[key]
    topic: String,
    message: Bytes,
    #[index]
    expires_at_ms: Option<u64>,
}

type RetainedChanges = Arc<Mutex<Vec<(u64, MessageId)>>>;

pub(crate) struct Brokers {
    pub(crate) world: World,
    /// What any node has applied, with the version of each record.
    pub(crate) retained_changes: RetainedChanges,
    settings: String,
    starting: BTreeMap<Host, SimulatedBroker>,
}

pub(crate) fn mqtt_address(host: Host) -> SocketAddr {
    SocketAddr::from(([127, 0, 0, host as u8 + 1], 1883))
}

impl Brokers {
    /// `settings` has the lines that differ from the defaults.
    pub(crate) fn form(seed: u64, count: usize, settings: String) -> Self {
        let world = World::new(seed, count, NodeConfig::default());
        let mut brokers =
            Self { world, retained_changes: Arc::default(), settings, starting: BTreeMap::new() };

        for host in 0..count {
            brokers.world.network.wires().add_machine(host, mqtt_address(host));
            brokers.start(host);
            while !brokers.starting.is_empty() {
                assert!(brokers.world.now_ms() < START_MS_MAX, "broker {host} does not start");
                brokers.tick();
            }
        }
        brokers
    }

    pub(crate) fn start(&mut self, host: Host) {
        let settings = format!(
            "node = {{ name = 'any@localhost', data_dir = '', listen = '' }}
            listener = [{{ address = '{}' }}]
            auth.allow_anonymous = true
            {}",
            mqtt_address(host),
            self.settings
        );
        let broker = SimulatedBroker::new(&settings).expect("the settings are valid");

        let founder = self.world.machine(0).address.to_string();
        let machine = self.world.machine(host);
        let joins = host > 0 && machine.starts == 0;
        machine
            .start(u64::MAX, |builder| broker.prepare(if joins { builder.join(founder) } else { builder }));
        self.starting.insert(host, broker);
    }

    pub(crate) fn tick(&mut self) {
        self.world.tick();

        for machine in self.world.machines() {
            assert_eq!(machine.start_error(), None);
            if machine.node().is_some()
                && let Some(broker) = self.starting.remove(&machine.number)
            {
                let network = machine.network();
                machine
                    .spawn(async |node| panic!("a broker has ended: {:?}", broker.run(node, network).await));
                machine.spawn(|node| follow_retained(node, Arc::clone(&self.retained_changes)));
            }
        }
    }
}

async fn follow_retained(node: Node, seen: RetainedChanges) {
    loop {
        let ended = note_changes(&node, &seen).await;
        tracing::debug!(?ended, "the retained messages are followed again");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

/// One commit can exceed the history of changes, and end the subscriptions on all nodes. The next subscription finds
/// the result of that commit only among its first records.
async fn note_changes(node: &Node, seen: &RetainedChanges) -> Result<(), SubscribeError> {
    let note = |version: u64, row: &Retained| {
        if let Some(message) = Message::id_in(&row.message) {
            tracing::debug!("m{message} is stored with version {version}");
            seen.lock().push((version, message));
        }
    };

    let table = node.table::<Retained>()?;
    let (first_records, mut changes) = table.subscribe()?;
    for row in first_records {
        if let Some(stored) = table.get_versioned(&row?.topic)? {
            note(stored.version, &stored.record);
        }
    }

    while let Some(change) = changes.next().await? {
        if let Some(row) = &change.new {
            note(change.version, row);
        }
    }
    Ok(())
}
