//! Starts the work on the system tables when a node first uses them.

use std::sync::Arc;
use std::time::Duration;

use tabularaft_engine::base::executor::Executor;
use tabularaft_engine::base::runtime;
use tabularaft_schema::Record;

use super::owned::OwnedRecord;
use super::{changes, registrar};
use crate::coordination::error::RegisterError;
use crate::node::shared::NodeShared;

const NUDGE_EVERY: Duration = Duration::from_millis(500);

/// Starts the tasks for the system tables. A node that never uses them has no such tasks.
pub(crate) fn use_system_tables(node: &Arc<NodeShared>) {
    node.coordination.started.call_once(|| {
        node.coordination.tasks.spawn("system tables", changes::run(Arc::clone(node)));
        node.coordination.tasks.spawn("registrar", registrar::run(Arc::clone(node)));
        if node.runtimes().has_threads() {
            node.coordination.tasks.spawn("nudge", nudge(node.runtimes().application.clone()));
        }
    });
}

/// One worker of a tokio runtime waits for sockets and timers, and the others sleep until there is a task. If a handler blocks
/// that one, all calls stop. An empty task wakes another worker, which takes its place.
async fn nudge(application: Executor) {
    loop {
        runtime::sleep(NUDGE_EVERY).await;
        let _ = application.spawn(async {}).await;
        // A timer that is due before all others of its runtime costs a system call. This one spares the timers of calls that.
        application.spawn(async { runtime::sleep(NUDGE_EVERY).await });
    }
}

/// Keeps the record in its table for as long as the handle lives.
pub(crate) fn own(node: &Arc<NodeShared>, record: &impl Record) -> Result<OwnedRecord, RegisterError> {
    if node.coordination.is_closed() {
        return Err(RegisterError::Stopped);
    }
    use_system_tables(node);
    node.coordination.owned.insert(record)
}
