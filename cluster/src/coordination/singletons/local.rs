//! The singletons of this node.

use std::collections::BTreeMap;
use std::time::Instant;

use parking_lot::Mutex;
use tokio::sync::watch;

#[derive(Default)]
pub(crate) struct LocalSingletons {
    /// Those that have a supervisor here, and since when, in milliseconds since 1970.
    pub(super) names: Mutex<BTreeMap<String, u64>>,
    /// Each one that holds its lock has a receiver.
    pub(super) running: watch::Sender<()>,
    pub(super) clock: tokio::sync::Mutex<Option<ClockComparison>>,
}

/// The last comparison of this node's clock with those of the voters.
#[derive(Clone, Copy)]
pub(super) struct ClockComparison {
    pub(super) at: Instant,
    /// What this node's clock showed then.
    pub(super) own_unix_ms: u64,
    pub(super) correction_ms: i64,
}

impl LocalSingletons {
    /// Waits until all have released their locks. They begin to stop with the node's services.
    pub(crate) fn stopped(&self) -> impl Future<Output = Result<(), String>> + use<> {
        let running = self.running.clone();
        async move {
            running.closed().await;
            Ok(())
        }
    }
}
