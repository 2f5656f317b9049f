//! Keeps the broker's [clock](crate::clock) at the time of the voters' majority.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::monitor::POLL_INTERVAL;
use crate::broker::Broker;
use crate::clock::{OwnClockReading, TOLERANCE_MS};
use crate::runtime;

const READING_INTERVAL: Duration = Duration::from_secs(1);

/// Nothing may be stamped or expired before this returns.
pub(super) async fn read_first(broker: &Broker) {
    while !read(broker).await {
        sleep(POLL_INTERVAL).await;
    }
}

pub(super) async fn follow(broker: Arc<Broker>) {
    let mut was_wrong = false;
    loop {
        let ahead_ms = runtime::own_unix_ms().wrapping_sub(broker.clock.now().earliest_ms) as i64;
        let is_wrong = ahead_ms.unsigned_abs() >= TOLERANCE_MS;
        if is_wrong && !was_wrong {
            tracing::warn!(
                ahead_ms,
                "this machine's clock differs from the voters' time, by which sessions expire; check NTP"
            );
        }
        was_wrong = is_wrong;

        let own = OwnClockReading::now();
        let due_at = Instant::now() + READING_INTERVAL;
        while Instant::now() < due_at && !own.is_set_since() {
            sleep(runtime::until_multiple_of(POLL_INTERVAL)).await;
        }
        read(&broker).await;
    }
}

/// Returns whether a majority has answered.
async fn read(broker: &Broker) -> bool {
    let own = OwnClockReading::now();
    let time = broker.node.majority_time().await;
    time.map(|time| broker.clock.adjust(time.earliest_unix_ms, time.latest_unix_ms, own)).is_ok()
}
