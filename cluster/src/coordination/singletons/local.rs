//! The singletons of this node.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use tokio::sync::watch;

#[derive(Default)]
pub(crate) struct LocalSingletons {
    /// Those that have a supervisor here, and since when, in milliseconds since 1970.
    pub(super) names: Mutex<BTreeMap<String, u64>>,
    /// Each one that holds its lock has a receiver.
    pub(super) running: watch::Sender<()>,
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
