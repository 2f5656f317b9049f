//! What a broker counts while it runs. The fields of the snapshot say what each one means.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::mqtt::reason::Reason;

#[derive(Default)]
pub(crate) struct Counters {
    pub(crate) connects: Counter,
    pub(crate) messages_received: Counter,
    pub(crate) messages_sent: Counter,
    pub(crate) messages_forwarded: Counter,
    pub(crate) forward_calls: Counter,
    pub(crate) wills_published: Counter,
    pub(crate) bytes_received: Counter,
    pub(crate) bytes_sent: Counter,
    pub(crate) connects_refused: ByReason,
    pub(crate) disconnects: ByReason,
    pub(crate) subscribes_refused: ByReason,
    pub(crate) messages_dropped: ByReason,
}

#[derive(Default)]
pub(crate) struct Counter(AtomicU64);

impl Counter {
    pub(crate) fn add(&self, count: usize) {
        self.0.fetch_add(count as u64, Ordering::Relaxed);
    }

    pub(crate) fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

pub(crate) struct ByReason([Counter; Reason::ALL.len()]);

impl Default for ByReason {
    fn default() -> Self {
        Self(std::array::from_fn(|_| Counter::default()))
    }
}

impl ByReason {
    pub(crate) fn add(&self, reason: Reason, count: usize) {
        self.0.get(reason as usize).expect("each reason has a counter").add(count);
    }

    /// The reasons that have occurred.
    pub(crate) fn get(&self) -> BTreeMap<String, u64> {
        let counted = Reason::ALL.iter().zip(&self.0).filter(|(_, counter)| counter.get() > 0);
        counted.map(|(reason, counter)| (reason.name().to_owned(), counter.get())).collect()
    }
}
