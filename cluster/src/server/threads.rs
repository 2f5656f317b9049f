//! Starts the threads of a node.

use std::sync::Arc;

use tabularaft_engine::base::runtimes::Runtimes;

use super::builder::NodeBuilder;
use super::contained::Contained;

const WORKER_THREADS_MAX: usize = 256;

impl NodeBuilder {
    /// Starts the node's threads, and keeps the code of the application off them.
    pub(super) fn start_runtimes(&mut self) -> Result<Runtimes, String> {
        tabularaft_engine::base::text::in_range(
            "worker_threads",
            self.worker_threads.unwrap_or(0),
            0,
            WORKER_THREADS_MAX,
        )?;
        if tokio::runtime::Handle::try_current().is_err() {
            return Err(
                "a node is started on a tokio runtime; create one, and call its `block_on`".to_owned()
            );
        }
        let runtimes = Runtimes::start(self.worker_threads).map_err(|error| {
            format!("the threads of the node cannot be started: {error}; raise the limits of the process")
        })?;
        let application = || runtimes.application.clone();
        self.discovery =
            self.discovery.take().map(|inner| Arc::new(Contained { inner, application: application() }) as _);
        self.lease =
            self.lease.take().map(|inner| Arc::new(Contained { inner, application: application() }) as _);
        self.lifecycle.application = application();
        self.transport.runtimes = runtimes.clone();
        Ok(runtimes)
    }
}
