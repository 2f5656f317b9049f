//! Clients that keep vanishing: devices with wills, and members of shared subscriptions that leave their jobs undone.

use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::sleep;

use super::clients::{Shared, origin, receive};
use super::history::History;
use super::ledger::{Group, Presence};
use crate::harness::QoS::{AtLeastOnce, ExactlyOnce};
use crate::harness::packets::Publish;
use crate::harness::{Client, Options, QoS, message};

const DEVICES: usize = 3;
/// Clients stay for up to this time, so faults find them connected.
const STAY_MS_MAX: u64 = 1_500;

/// The `writers` end with the traffic.
pub(super) async fn start(shared: &Arc<Shared>, writers: &mut JoinSet<()>, subscribers: &mut JoinSet<()>) {
    let monitor = subscribed(shared, "monitor", "presence/#", ExactlyOnce).await;
    subscribers.spawn(receive(Arc::clone(shared), 0, monitor, note_presence));
    let members = [
        (Group::Steady, ExactlyOnce),
        (Group::Steady, ExactlyOnce),
        (Group::Expiring, AtLeastOnce),
        (Group::Transient, AtLeastOnce),
    ];
    for (number, (group, qos)) in members.into_iter().enumerate() {
        let worker = subscribed(shared, &format!("worker{number}"), &filter(group), qos).await;
        let note = move |history: &mut History, job: &Publish| {
            let (publisher, number) = origin(job);
            *history.ledger.done.entry((group, publisher, number)).or_default() += 1;
        };
        subscribers.spawn(receive(Arc::clone(shared), number, worker, note));
    }
    let mut history = shared.history.lock();
    history.ledger.first_jobs = Some(history.acknowledged.map(|count| count + 1));
    for device in 0..DEVICES {
        writers.spawn(come_and_go(Arc::clone(shared), device));
    }
    for group in [Group::Expiring, Group::Transient] {
        writers.spawn(take_jobs_and_go(Arc::clone(shared), group));
    }
}

fn filter(group: Group) -> String {
    format!("$share/{group:?}/load/#")
}

async fn subscribed(shared: &Shared, id: &str, filter: &str, qos: QoS) -> Options {
    let options = Options::durable(id);
    shared.connect(&options, &mut 0).await.subscribe(filter, qos).await;
    options
}

fn note_presence(history: &mut History, message: &Publish) {
    let presence = if message.topic.ends_with(b"will") { Presence::Will } else { Presence::Online };
    let (device, connection) = origin(message);
    history.ledger.seen.entry(device).or_default().push((presence, connection));
}

async fn stay() {
    sleep(Duration::from_millis(rand::random_range(0..STAY_MS_MAX))).await;
}

/// Each attempt to connect has a will of its own. Every other connection is still open when the next one begins.
async fn come_and_go(shared: Arc<Shared>, device: usize) {
    let mut _before = None;
    for connection in (1..).take_while(|_| shared.is_running()) {
        let payload = format!("[{device},{connection}]");
        let mut options = Options::transient(&format!("device{device}")).will("presence/will", 0);
        let will = options.will.as_mut().unwrap();
        (will.message, will.qos, will.retain) = (payload.clone().into(), ExactlyOnce, device == 0);
        let address = shared.brokers[rand::random_range(0..shared.brokers.len())];
        let mut client = shared.attempt(Client::try_connect(address, &options)).await;
        if let Some(client) = &mut client {
            shared.history.lock().ledger.accepted.entry(device).or_default().insert(connection);
            shared.attempt(client.try_publish(message("presence/online", AtLeastOnce, &payload))).await;
        }
        stay().await;
        _before = client.filter(|_| connection % 2 == 0);
    }
}

async fn take_jobs_and_go(shared: Arc<Shared>, group: Group) {
    let mut node = 0;
    for number in (0..).take_while(|_| shared.is_running()) {
        // Some sessions last long enough for their jobs to be taken from them.
        let expiry_s = if group == Group::Expiring { rand::random_range(1..=4) } else { 0 };
        let options = Options::transient(&format!("{group:?}{number}")).expiry_s(expiry_s);
        let mut client = shared.connect(&options, &mut node).await;
        shared.attempt(client.try_subscribe(&filter(group), AtLeastOnce)).await;
        stay().await;
    }
}
