//! The traces of one broker. A trace begins with its first poll, and ends when the polls stop.

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::mqtt::topic;

const LEASE: Duration = Duration::from_secs(3);
const TRACES_MAX: usize = 16;
/// What a trace keeps between two polls. Further packets are only counted.
const BYTES_MAX: usize = 256 << 10;

#[derive(Default)]
pub(crate) struct Tracer {
    /// Written only under the lock of `traces`.
    is_on: AtomicBool,
    traces: Mutex<HashMap<u64, Trace>>,
}

struct Trace {
    selector: Selector,
    polled_at: Instant,
    captured: Captured,
    bytes: usize,
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) enum Selector {
    Client(String),
    Topic(String),
}

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Captured {
    /// The trace has begun with this poll.
    pub(crate) is_new: bool,
    pub(crate) events: Vec<Event>,
    pub(crate) skipped: u64,
}

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Event {
    pub(crate) at_ms: u64,
    pub(crate) client: String,
    pub(crate) direction: String,
    pub(crate) packet: String,
}

impl Tracer {
    pub(super) fn is_on(&self) -> bool {
        self.is_on.load(Ordering::Relaxed)
    }

    /// Takes what the trace has captured since the last poll.
    pub(crate) fn poll(&self, id: u64, selector: Selector) -> Result<Captured, String> {
        let mut traces = self.unexpired();
        if traces.len() >= TRACES_MAX && !traces.contains_key(&id) {
            return Err(format!("{TRACES_MAX} traces run already; end one of them"));
        }
        self.is_on.store(true, Ordering::Relaxed);
        let next = Trace { selector, polled_at: Instant::now(), captured: Captured::default(), bytes: 0 };
        Ok(traces
            .insert(id, next)
            .map_or(Captured { is_new: true, ..Captured::default() }, |last| last.captured))
    }

    pub(crate) fn count(&self) -> usize {
        self.unexpired().len()
    }

    /// `topics` are the topics or filters that the packet names.
    pub(super) fn record(&self, client: &str, topics: &[&str], event: impl Fn() -> Event) {
        for trace in self.unexpired().values_mut() {
            let is_wanted = match &trace.selector {
                Selector::Client(wanted) => wanted == client,
                Selector::Topic(wanted) => topics.iter().any(|topic| topic::is_related(wanted, topic)),
            };
            if is_wanted && trace.bytes < BYTES_MAX {
                let event = event();
                trace.bytes += size_of::<Event>() + event.client.len() + event.packet.len();
                trace.captured.events.push(event);
            } else if is_wanted {
                trace.captured.skipped += 1;
            }
        }
    }

    fn unexpired(&self) -> MutexGuard<'_, HashMap<u64, Trace>> {
        let mut traces = self.traces.lock();
        traces.retain(|_, trace| trace.polled_at.elapsed() < LEASE);
        self.is_on.store(!traces.is_empty(), Ordering::Relaxed);
        traces
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn traces_are_bounded_in_bytes_and_in_number_and_the_first_packet_after_their_lease_ends_them() {
        let tracer = Tracer::default();
        let poll = |id| tracer.poll(id, Selector::Client("c".into()));
        assert!((0..TRACES_MAX as u64).all(|id| poll(id).unwrap().is_new) && poll(99).is_err());
        (0..10).for_each(|_| {
            tracer.record("c", &[], || Event { packet: "x".repeat(BYTES_MAX / 4), ..Event::default() })
        });
        let captured = poll(0).unwrap();
        assert_eq!((captured.is_new, captured.events.len(), captured.skipped), (false, 4, 6));

        tracer.traces.lock().values_mut().for_each(|trace| trace.polled_at -= LEASE);
        assert!(tracer.is_on());
        tracer.record("other", &[], Event::default);
        assert!(!tracer.is_on());
    }
}
