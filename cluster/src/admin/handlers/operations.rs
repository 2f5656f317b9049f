//! Work that takes longer than a request: it runs in the background, and the client polls its progress.

use std::sync::Arc;

use litemap::LiteMap;
use parking_lot::Mutex;
use tabularaft_engine::base::progress::Progress;
use tabularaft_engine::base::runtime;
use tabularaft_schema::TableName;

use crate::admin::protocol::error::AdminError;
use crate::admin::protocol::operation_status::{OperationId, OperationStatus, Outcome};

/// Operations that are kept; the oldest finished ones are dropped first.
const REMEMBERED_MAX: usize = 256;

#[derive(Default)]
pub(crate) struct Operations {
    state: Arc<Mutex<State>>,
}

struct State {
    /// Starts at a random number, so that a client of an earlier incarnation does not poll an unrelated operation.
    next: u64,
    known: LiteMap<u64, OperationStatus>,
    /// For running operations.
    on_failure: LiteMap<u64, OnFailure>,
}

type OnFailure = Box<dyn FnOnce(&AdminError) + Send>;

impl Default for State {
    fn default() -> Self {
        Self { next: runtime::random_u64() >> 1, known: LiteMap::new(), on_failure: LiteMap::new() }
    }
}

/// Records the progress of a running operation.
#[derive(Clone)]
pub(crate) struct Reporter {
    state: Arc<Mutex<State>>,
    id: u64,
}

impl Operations {
    pub(crate) fn begin(&self, phase: &str) -> Reporter {
        let mut state = self.state.lock();
        let id = state.next;
        state.next += 1;
        state.known.insert(id, OperationStatus::running(phase, Progress::default()));
        forget_old(&mut state.known);
        Reporter { state: Arc::clone(&self.state), id }
    }

    /// Calls `notify` if the operation has failed, or when it does.
    pub(crate) fn on_failure(&self, id: OperationId, notify: OnFailure) {
        let mut state = self.state.lock();
        match state.known.get(&id.0).map(|status| &status.finished) {
            Some(None) => drop(state.on_failure.insert(id.0, notify)),
            Some(Some(Err(error))) => notify(error),
            _ => {}
        }
    }

    /// Answers with the progress of an operation.
    pub(crate) fn status(&self, id: OperationId) -> Result<OperationStatus, AdminError> {
        let progress = self.state.lock().known.get(&id.0).cloned();
        let unknown =
            || AdminError::not_found(format!("operation {} is not known to this node (any more)", id.0));
        progress.ok_or_else(unknown)
    }
}

impl Reporter {
    pub(crate) fn id(&self) -> OperationId {
        OperationId(self.id)
    }

    pub(crate) fn finish(&self, outcome: Result<Outcome, AdminError>) {
        self.change(|status| status.finished = Some(outcome.clone()));
        let notify = self.state.lock().on_failure.remove(&self.id);
        if let (Some(notify), Err(error)) = (notify, outcome) {
            notify(&error);
        }
    }

    pub(crate) fn phase(&self, phase: &str) {
        self.change(|status| *status = OperationStatus::running(phase, Progress::default()));
    }

    /// Records the progress on a table's records; `what` names the work.
    pub(crate) fn working(&self, what: &str, table: &TableName, mut done: Progress) {
        done.records_total = done.records_total.max(done.records);
        done.bytes_total = done.bytes_total.max(done.bytes);
        self.change(|status| (status.phase, status.progress) = (format!("{what} {table}"), done));
    }

    fn change(&self, change: impl FnOnce(&mut OperationStatus)) {
        if let Some(progress) = self.state.lock().known.get_mut(&self.id) {
            change(progress);
        }
    }
}

fn forget_old(known: &mut LiteMap<u64, OperationStatus>) {
    while known.len() > REMEMBERED_MAX {
        let Some(oldest) = known.iter().find(|(_, progress)| progress.finished.is_some()).map(|(id, _)| *id)
        else {
            return;
        };
        known.remove(&oldest);
    }
}
