//! The other end of the gateways: a durable session that records their messages, and gives orders.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::time::Duration;

use tokio::time::{Instant, sleep_until, timeout_at};

use crate::harness::packets::{Packet, Publish};
use crate::harness::{Broker, Client, Options, QoS, message, text};

const ID: &str = "historian";
const ROUND: Duration = Duration::from_millis(400);

#[derive(Default)]
pub(super) struct Historian {
    client: Option<Client>,
    /// By the name of the gateway.
    records: BTreeMap<String, Record>,
}

/// What has arrived from one gateway.
#[derive(Clone, Default)]
pub(super) struct Record {
    pub(super) points: BTreeSet<u64>,
    pub(super) readings: BTreeSet<u64>,
}

impl Historian {
    pub(super) async fn subscribe(broker: &Broker) -> Self {
        let mut client = Options::durable(ID).connect(broker).await;
        client.subscribe("up/#", QoS::AtLeastOnce).await;
        Self { client: Some(client), ..Self::default() }
    }

    pub(super) fn record(&self, gateway: &str) -> Record {
        self.records.get(gateway).cloned().unwrap_or_default()
    }

    /// The next burst has to bring each point again.
    pub(super) fn forget_points(&mut self) {
        self.records.values_mut().for_each(|record| record.points.clear());
    }

    /// Its session collects the messages until the next round.
    pub(super) fn leave(&mut self) {
        self.client = None;
    }

    /// One short round. If the connection fails, the next round has a new connection.
    pub(super) async fn order_and_listen(&mut self, broker: &Broker, order: &str) {
        if let Err(why) = self.try_round(broker, order).await {
            println!("the historian connects again: {why}");
            sleep_until(Instant::now() + ROUND).await;
        }
    }

    async fn try_round(&mut self, broker: &Broker, order: &str) -> io::Result<()> {
        let mut client = match self.client.take() {
            Some(client) => client,
            None => Client::try_connect(broker.mqtt, &Options::durable(ID)).await?,
        };
        client.try_publish(message("orders", QoS::AtLeastOnce, order)).await?;

        let end = Instant::now() + ROUND;
        while let Ok(packet) = timeout_at(end, client.try_next()).await {
            match packet? {
                Packet::Publish(message) => {
                    self.note(&message);
                    client.acknowledge(&message).await;
                }
                other => return Err(io::Error::other(format!("the broker has sent {other:?}"))),
            }
        }

        self.client = Some(client);
        Ok(())
    }

    fn note(&mut self, message: &Publish) {
        let topic = text(&message.topic);
        let levels: Vec<_> = topic.split('/').collect();
        let record = self.records.entry(levels[1].to_owned()).or_default();
        match levels[2..] {
            ["point", number] => record.points.insert(number.parse().unwrap()),
            ["reading"] => record.readings.insert(text(&message.payload).parse().unwrap()),
            _ => panic!("no gateway publishes to {topic}"),
        };
    }
}
