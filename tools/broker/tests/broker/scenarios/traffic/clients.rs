//! Durable publishers and subscribers that reconnect as the specification asks, and transient visitors.

use std::collections::BTreeSet;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::history::{History, has_qos_2};
use crate::harness::QoS::{AtLeastOnce, AtMostOnce, ExactlyOnce};
use crate::harness::packets::{Packet, PingReq, PubComp, Publish};
use crate::harness::{Client, Options, message, text};

/// This many of the publishers retain their messages.
pub(super) const RETAINERS: usize = 2;
/// A publisher uses this many topics in turn, so a wrong retained message stays long enough to be read.
pub(super) const TOPICS: u64 = 16;
const PAUSE: Duration = Duration::from_millis(100);

pub(super) struct Shared {
    pub(super) brokers: Vec<SocketAddr>,
    /// How long a client waits for an answer before it tries another broker.
    pub(super) patience: Duration,
    pub(super) is_ending: AtomicBool,
    pub(super) history: Mutex<History>,
}

impl Shared {
    pub(super) async fn attempt<T>(&self, exchange: impl Future<Output = io::Result<T>>) -> Option<T> {
        let outcome = timeout(self.patience, exchange).await.unwrap_or_else(|elapsed| Err(elapsed.into()));
        outcome.map_err(|why| self.history.lock().interruptions.push(why.to_string())).ok()
    }

    /// Tries the brokers after `node` in turn.
    pub(super) async fn connect(&self, options: &Options, node: &mut usize) -> Client {
        loop {
            *node += 1;
            let address = self.brokers[*node % self.brokers.len()];
            if let Some(client) = self.attempt(Client::try_connect(address, options)).await {
                if !options.clean_start {
                    let connection = (client.epoch(), client.connack().session_present);
                    self.history.lock().connections.entry(options.id.clone()).or_default().push(connection);
                }
                return client;
            }
            sleep(PAUSE).await;
        }
    }

    pub(super) fn is_running(&self) -> bool {
        !self.is_ending.load(Ordering::Relaxed)
    }

    /// Reads the topic of an acknowledged message. A message of its own follows, so it also sees that none is retained.
    pub(super) async fn read_retained(
        &self,
        client: &mut Client,
        publisher: usize,
        number: u64,
    ) -> io::Result<()> {
        let end = format!("end/{}", client.epoch());
        client.try_subscribe(&topic(publisher, number), AtMostOnce).await?;
        client.try_subscribe(&format!("{end}/#"), AtMostOnce).await?;
        client.try_publish(message(&end, AtMostOnce, "")).await?;
        let read = match client.try_next().await? {
            Packet::Publish(first) => first.retain.then(|| origin(&first).1),
            other => return Err(io::Error::other(format!("{other:?}"))),
        };
        self.history.lock().retained_reads.push((number, read));
        Ok(())
    }
}

fn topic(publisher: usize, number: u64) -> String {
    format!("load/{publisher}/{}", number % TOPICS)
}

pub(super) fn origin(message: &Publish) -> (usize, u64) {
    serde_json::from_str(&text(&message.payload)).unwrap()
}

pub(super) async fn publish(shared: Arc<Shared>, publisher: usize, interval: Duration) {
    let (options, mut node) = (Options::durable(&format!("publisher{publisher}")), publisher);
    let qos = if has_qos_2(publisher) { ExactlyOnce } else { AtLeastOnce };
    let (mut client, mut due) = (shared.connect(&options, &mut node).await, Instant::now());
    for number in (0..).take_while(|_| shared.is_running()) {
        // Few packet ids, so one that the broker wrongly keeps swallows a message.
        let (pkid, payload) = (1 + (number % 4) as u16, format!("[{publisher},{number}]"));
        let mut next = Publish {
            pkid,
            retain: publisher < RETAINERS,
            ..message(&topic(publisher, number), qos, &payload)
        };
        while shared.attempt(client.try_hand_over(next.clone())).await.is_none() {
            (client, next.dup) = (shared.connect(&options, &mut node).await, true);
        }
        shared.history.lock().acknowledged[publisher] += 1;
        while qos == ExactlyOnce && shared.attempt(client.try_release(pkid)).await.is_none() {
            client = shared.connect(&options, &mut node).await;
        }
        due = Instant::now().max(due + interval);
        sleep_until(due).await;
    }
}

/// The session has its subscription, and never subscribes again.
pub(super) async fn receive(
    shared: Arc<Shared>,
    mut node: usize,
    options: Options,
    note: impl Fn(&mut History, &Publish),
) {
    let mut unreleased = BTreeSet::new();
    loop {
        let mut client = shared.connect(&options, &mut node).await;
        while let Some(packet) = shared.attempt(next_or_pong(&mut client)).await {
            match packet {
                Packet::Publish(message) => {
                    if message.qos != ExactlyOnce || unreleased.insert(message.pkid) {
                        note(&mut shared.history.lock(), &message);
                    }
                    client.acknowledge(&message).await;
                }
                Packet::PubRel(release) => {
                    unreleased.remove(&release.pkid);
                    client.send(Packet::PubComp(PubComp::new(release.pkid, None))).await;
                }
                Packet::PingResp(_) | Packet::Disconnect(_) => {}
                other => panic!("a subscriber has got {other:?}"),
            }
        }
    }
}

/// Mere silence is no reason to reconnect: that would hide a broker that forgets a queue.
async fn next_or_pong(client: &mut Client) -> io::Result<Packet> {
    if let Ok(packet) = timeout(Duration::from_secs(1), client.try_next()).await {
        return packet;
    }
    client.send(Packet::PingReq(PingReq)).await;
    client.try_next().await
}

/// Each visitor has a will and two routes, reads a retained message, and vanishes.
pub(super) async fn visit(shared: Arc<Shared>) {
    let mut node = 0;
    for visitor in (0..).take_while(|_| shared.is_running()) {
        let options = Options::transient(&format!("visitor{visitor}")).will("wills", 0);
        let (mut client, publisher) = (shared.connect(&options, &mut node).await, visitor % RETAINERS);
        let acknowledged = shared.history.lock().acknowledged[publisher];
        if let Some(number) = acknowledged.checked_sub(rand::random_range(1..=TOPICS)) {
            shared.attempt(shared.read_retained(&mut client, publisher, number)).await;
        }
        sleep(PAUSE).await;
    }
}
