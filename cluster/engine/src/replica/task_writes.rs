//! The writes of background tasks, which try again at their next run.

use std::time::Duration;

use super::handle::Replica;
use crate::base::bulk_rests::BulkRests;
use crate::base::bulk_window::BulkWindow;
use crate::base::runtime::{self, Boxed};
use crate::base::simulation::{self, Mutation};
use crate::error::WriteError;
use crate::raft::Leadership;
use crate::rpc::leader::while_unchanged;
use crate::write::{Committed, Guard, Request, is_local};

/// How long a request may wait to be sent.
pub(super) const TASK_WRITE_TIMEOUT: Duration = Duration::from_secs(5);
/// How much longer a task waits for the outcome of a request that was sent.
const BACKLOG_TIMEOUT: Duration = Duration::from_secs(55);

impl Replica {
    /// As [`Replica::write`], for a background task.
    ///
    /// A request that was sent stays in the leader's queue after its timeout, and a change of members, tables or the clock takes
    /// a sync of its own. On slow disks the repetitions of a few tasks would fill that queue faster than the leader empties it.
    pub fn write_for_task(&self, mut request: Request) -> Boxed<'_, Result<Committed, WriteError>> {
        runtime::boxed(async move {
            let send_by = runtime::after(self.config.patience(TASK_WRITE_TIMEOUT));
            if is_local(&self.store.read(), &request) {
                return self.write(request, send_by).await;
            }

            let submitted = self.submit(&mut request, true, send_by).await?;
            submitted.outcome_after_deadline(BACKLOG_TIMEOUT).await.map_err(|error| self.explain(error))
        })
    }

    /// As [`Replica::write_for_task`], for what this node has decided because it leads. Writes are forwarded, and the
    /// reason may not hold under the next leader: that one may have given a vote to the member that this one removes.
    pub fn write_as_leader(&self, request: Request) -> Boxed<'_, Result<Committed, WriteError>> {
        runtime::boxed(async move {
            let leadership = self.leadership.borrow().clone();
            let writing = self.write_for_task(self.in_this_term(request)?);
            let outcome = while_unchanged(&self.leadership, &leadership, writing).await;
            outcome
                .unwrap_or_else(|| Err(WriteError::Unknown { why: "this node no longer leads".to_owned() }))
        })
    }

    /// Makes a request fail under any later leader.
    pub fn in_this_term(&self, mut request: Request) -> Result<Request, WriteError> {
        let Leadership::Leading { term } = *self.leadership.borrow() else {
            return Err(WriteError::NoLeader);
        };
        if !simulation::has(Mutation::TermUnchecked) {
            request.guards.push(Guard::Term(term));
        }
        Ok(request)
    }
}

/// Independent requests of a background task. After an error nothing is in flight, so the task's next run repeats nothing
/// that the leader still has in its queue.
pub(super) struct BulkWriter<'a> {
    replica: &'a Replica,
    window: BulkWindow<'a, Result<Committed, WriteError>>,
}

impl<'a> BulkWriter<'a> {
    pub(super) fn new(replica: &'a Replica) -> Self {
        Self { replica, window: BulkWindow::for_background() }
    }

    /// Waits only for room. An error is that of an earlier request.
    pub(super) async fn send(&mut self, request: Request) -> Result<(), WriteError> {
        while self.window.is_full() {
            if let Some(Err(error)) = self.window.next_outcome().await {
                let _ = self.flush().await;
                return Err(error);
            }
        }

        self.window.start(request.bytes(), Box::pin(self.replica.write_for_task(request))).await;
        Ok(())
    }

    /// As [`send`](Self::send), after a rest if callers need one. The requests must raise no version. Expiry never rests,
    /// because expiry has to keep up with the writers.
    pub(super) async fn send_after_callers(
        &mut self,
        request: Request,
        rests: &mut BulkRests,
    ) -> Result<(), WriteError> {
        let last_version = self.replica.store.read().last_version();
        if self.window.is_full() && rests.is_due(&mut self.window, last_version) {
            self.flush().await?;
            rests.rest().await;
        }
        self.send(request).await
    }

    /// Waits for all requests, and returns the first error.
    pub(super) async fn flush(&mut self) -> Result<(), WriteError> {
        let mut first = Ok(());
        while let Some(outcome) = self.window.next_outcome().await {
            first = first.and(outcome.map(drop));
        }
        first
    }
}
