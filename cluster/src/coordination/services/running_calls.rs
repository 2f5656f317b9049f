//! A set of calls that end together: those of a node, or of one instance of a singleton.

use std::time::Duration;

use parking_lot::Mutex;
use tabularaft_engine::base::runtime;
use tokio::sync::watch;

/// How long calls may take to finish. It is less than the deadline of a shutdown hook.
const FINISH_TIMEOUT: Duration = Duration::from_secs(4);

/// Each call has a receiver, and ends when the sender is dropped.
#[derive(Debug, Default)]
pub(crate) struct RunningCalls(Mutex<watch::Sender<()>>);

impl RunningCalls {
    pub(super) fn begin(&self) -> watch::Receiver<()> {
        self.0.lock().subscribe()
    }

    /// Waits for the calls that are in flight now. Those that take too long end, as all do if the future is dropped.
    pub(crate) fn finish(&self) -> impl Future<Output = ()> + use<> {
        let calls = std::mem::take(&mut *self.0.lock());
        async move {
            if runtime::within(FINISH_TIMEOUT, calls.closed()).await.is_none() {
                tracing::warn!("calls have not finished in time, and are ended");
            }
        }
    }
}
