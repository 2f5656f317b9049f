//! Starts the clients, and ends them with all checks.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use tabularaft_tests::wait_for;
use tokio::task::JoinSet;

use super::clients::{self, RETAINERS, Shared, TOPICS};
use super::departures;
use super::history::{History, PUBLISHERS, SUBSCRIBERS};
use crate::harness::{Cluster, Options, PATIENCE, QoS};
use crate::scenarios::scale::{at_once, report};
use crate::scenarios::store::{assert_equal_copies, until_no_clients};

/// The checker allows no refusal for a full queue.
pub(crate) const SETTINGS: &str = "limits.queue_messages_max = 100000\n";

pub(crate) struct Traffic {
    shared: Arc<Shared>,
    writers: JoinSet<()>,
    subscribers: JoinSet<()>,
    began: Instant,
}

impl Traffic {
    /// Returns when messages flow. After `patience` without an answer a client tries another broker.
    pub(crate) async fn start(cluster: &Cluster, messages_per_second: u32, patience: Duration) -> Self {
        let (is_ending, history) = Default::default();
        let brokers = cluster.iter().map(|broker| broker.mqtt).collect();
        let shared = Arc::new(Shared { brokers, patience, is_ending, history });
        let (mut writers, mut subscribers) = (JoinSet::new(), JoinSet::new());
        for subscriber in 0..SUBSCRIBERS {
            let options = Options::durable(&format!("subscriber{subscriber}"));
            shared.connect(&options, &mut 0).await.subscribe("load/#", QoS::ExactlyOnce).await;
            subscribers.spawn(clients::receive(
                Arc::clone(&shared),
                subscriber,
                options,
                move |history, message| {
                    let (publisher, number) = clients::origin(message);
                    history.delivered[subscriber][publisher].push(number);
                },
            ));
        }
        let interval = Duration::from_secs(PUBLISHERS as u64) / messages_per_second;
        for publisher in 0..PUBLISHERS {
            writers.spawn(clients::publish(Arc::clone(&shared), publisher, interval));
        }
        writers.spawn(clients::visit(Arc::clone(&shared)));
        let traffic = Self { shared, writers, subscribers, began: Instant::now() };
        traffic.progress().await;
        traffic
    }

    /// Adds clients whose wills and jobs are checked.
    pub(crate) async fn add_departures(&mut self) {
        departures::start(&self.shared, &mut self.writers, &mut self.subscribers).await;
    }

    /// To be called when a broker has been killed.
    pub(crate) fn excuse_jobs_in_memory(&self) {
        let History { ledger, acknowledged, .. } = &mut *self.shared.history.lock();
        ledger.excuse_open_jobs(*acknowledged);
    }

    /// Waits until each subscriber has a message that each publisher has sent after this call.
    pub(crate) async fn progress(&self) {
        let before = self.shared.history.lock().acknowledged;
        wait_for("messages flow", PATIENCE, || {
            let History { acknowledged, delivered, interruptions, .. } = &*self.shared.history.lock();
            let last =
                delivered.each_ref().map(|streams| streams.each_ref().map(|numbers| numbers.last().copied()));
            match last
                .iter()
                .flat_map(|last| last.iter().zip(before))
                .all(|(last, before)| *last > Some(before))
            {
                true => Ok(()),
                false => Err(format!("{last:?} of {acknowledged:?} came; {:?}", interruptions.last())),
            }
        })
        .await;
    }

    /// Checks the history, that no row of a client stays, and that all copies are equal. No other client may be left.
    pub(crate) async fn finish(mut self, cluster: &Cluster) -> History {
        self.progress().await;
        self.shared.is_ending.store(true, Ordering::Relaxed);
        tokio::time::timeout(PATIENCE, self.writers.join_all()).await.expect("the publishers end");
        let (time, acknowledged) = (self.began.elapsed(), self.shared.history.lock().acknowledged);
        for (publisher, count) in acknowledged.into_iter().enumerate().take(RETAINERS) {
            at_once(count.min(TOPICS), async |age| {
                let mut reader = cluster[age as usize % cluster.len()].client(&format!("reader{age}")).await;
                self.shared.read_retained(&mut reader, publisher, count - 1 - age).await.unwrap();
            })
            .await;
        }
        wait_for("all wills and jobs come", PATIENCE, || {
            self.shared.history.lock().ledger.check(acknowledged)
        })
        .await;
        cluster.until_metric("cluster_queued", 0).await;
        cluster.until_metric("cluster_in_flight", 0).await;
        self.subscribers.shutdown().await;

        let history = std::mem::take(&mut *self.shared.history.lock());
        history.check().unwrap();
        for id in history.connections.keys() {
            cluster[0].client(id).await.disconnect().await;
        }
        until_no_clients(cluster).await;
        assert_equal_copies(cluster).await;
        report(&format!("in {time:.1?}: {}", history.summary()));
        history
    }
}
