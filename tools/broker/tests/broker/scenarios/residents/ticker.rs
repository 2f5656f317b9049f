//! A steady publisher of numbered messages at QoS 0, in which a subscriber sees each gap.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::time::{sleep, timeout};

use crate::harness::QoS::AtMostOnce;
use crate::harness::{Client, Options, message};

pub(super) const TICK_TOPIC: &str = "resident/tick";
const INTERVAL: Duration = Duration::from_millis(100);

#[derive(Serialize, Deserialize)]
struct Tick {
    /// When the publisher's connection began.
    connection: u64,
    number: u64,
    sent_at: u64,
}

/// Orders the events of this test program.
fn now() -> u64 {
    static CLOCK: AtomicU64 = AtomicU64::new(0);
    CLOCK.fetch_add(1, Ordering::SeqCst)
}

pub(super) async fn publish_ticks(broker: SocketAddr) {
    let options = Options::transient(&format!("ticker{}", now()));
    loop {
        sleep(INTERVAL).await;
        let Ok(mut client) = Client::try_connect(broker, &options).await else { continue };

        let connection = now();
        for number in 0.. {
            let tick = serde_json::to_string(&Tick { connection, number, sent_at: now() }).unwrap();
            client.publish(message(TICK_TOPIC, AtMostOnce, &tick)).await;
            if timeout(INTERVAL, client.closed()).await.is_ok() {
                break;
            }
        }
    }
}

/// The ticks of one connection of a subscriber, from its SUBACK on.
pub(super) struct SeenTicks {
    subscribed_at: u64,
    /// By the connection of the publisher.
    last: BTreeMap<u64, u64>,
    pub(super) gap: Option<String>,
}

impl SeenTicks {
    pub(super) fn from_now() -> Self {
        Self { subscribed_at: now(), last: BTreeMap::new(), gap: None }
    }

    pub(super) fn note(&mut self, payload: &[u8]) {
        let Tick { connection, number, sent_at } = serde_json::from_slice(payload).unwrap();
        if sent_at > self.subscribed_at
            && let Some(last) = self.last.insert(connection, number)
            && number != last + 1
        {
            self.gap = Some(format!("tick {number} came after tick {last}"));
        }
    }
}
