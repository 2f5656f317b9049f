//! The writes of background tasks, which try again at their next run.

use std::time::Duration;

use super::handle::Replica;
use crate::base::runtime;
use crate::base::simulation::{self, Mutation};
use crate::engine::error::WriteError;
use crate::engine::raft::Leadership;
use crate::engine::write::{Committed, Guard, Request, is_local};

const TASK_WRITE_TIMEOUT: Duration = Duration::from_secs(5);
/// How much longer [`Replica::write_patiently`] waits for the outcome of a request that was sent.
const BACKLOG_TIMEOUT: Duration = Duration::from_secs(55);

impl Replica {
    /// As [`Replica::write`], with the timeout of a background task.
    pub(crate) async fn write_for_task(&self, request: Request) -> Result<Committed, WriteError> {
        self.write(request, runtime::after(self.config.patience(TASK_WRITE_TIMEOUT))).await
    }

    /// As [`Replica::write_for_task`], for a task that nobody waits for and that would send the same request again.
    ///
    /// A request that was sent stays in the leader's queue after its timeout, and a change of members, tables or the clock takes
    /// a sync of its own. On slow disks the repetitions of a few tasks would fill that queue faster than the leader empties it.
    pub(crate) async fn write_patiently(&self, mut request: Request) -> Result<Committed, WriteError> {
        if is_local(&self.store.read(), &request) {
            return self.write_for_task(request).await;
        }

        let send_by = runtime::after(self.config.patience(TASK_WRITE_TIMEOUT));
        let submitted = self.submit(&mut request, true, send_by).await?;
        submitted.outcome_after_deadline(BACKLOG_TIMEOUT).await.map_err(|error| self.explain(error))
    }

    /// As [`Replica::write_for_task`], for what this node has decided because it leads. Writes are forwarded, and the
    /// reason may not hold under the next leader: that one may have given a vote to the member that this one removes.
    pub(crate) async fn write_as_leader(&self, request: Request) -> Result<Committed, WriteError> {
        self.write_for_task(self.in_this_term(request)?).await
    }

    /// Makes a request fail under any later leader.
    pub(crate) fn in_this_term(&self, mut request: Request) -> Result<Request, WriteError> {
        let Leadership::Leading { term } = *self.leadership.borrow() else {
            return Err(WriteError::NoLeader);
        };
        if !simulation::has(Mutation::TermUnchecked) {
            request.guards.push(Guard::Term(term));
        }
        Ok(request)
    }
}
