//! How a caller hands a request to the proposer, and waits for its outcome.

use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::time::{Duration, Instant};

use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};

use super::rejection::Rejection;
use super::request::{Committed, Request};
use super::size::REQUEST_BYTES_MAX;
use crate::base::counters::Counters;
use crate::base::runtime;
use crate::engine::error::WriteError;

/// Requests that may wait in the proposer, sent or not. The exactly-once window of an incarnation is larger.
pub(super) const WAITING_MAX: usize = 16_384;
/// How many bytes they may have together.
pub(crate) const WAITING_BYTES_MAX: usize = 64 * 1024 * 1024;
/// What a small request counts for, so that neither of the limits is exceeded.
const REQUEST_BYTES_MIN: usize = WAITING_BYTES_MAX / WAITING_MAX;

/// The callers' end of the proposer.
pub(crate) struct Proposer {
    /// One permit for each byte that may wait; callers beyond it wait in the order in which they came.
    room: Arc<Semaphore>,
    /// It has a place for each request that has room.
    submissions: mpsc::Sender<Submission>,
    counters: Arc<Counters>,
}

pub(super) struct Submission {
    pub(super) request: Request,
    pub(super) reply: oneshot::Sender<Result<Committed, WriteError>>,
    pub(super) state: Arc<SendState>,
    /// Whether it need not be sent once its caller has gone.
    pub(super) is_droppable: bool,
    /// It is not sent for the first time after this, whether or not its caller is polled.
    pub(super) deadline: Instant,
    /// Its share of the bytes that may wait.
    pub(super) _room: Option<OwnedSemaphorePermit>,
}

/// Whether a request may have reached the leader: from then on a missing outcome means unknown, not rejected. The
/// caller that gives up and the task that sends agree through this atomic, so that a request that was reported as
/// not written is never sent.
#[derive(Debug, Default)]
pub(super) struct SendState(AtomicU8);

const WAITS: u8 = 0;
const SENT: u8 = 1;
const GIVEN_UP: u8 = 2;

impl SendState {
    /// Marks the request as sent; `false` if its caller has already given it up, so that it must not be sent.
    pub(super) fn mark_sent(&self) -> bool {
        self.0.compare_exchange(WAITS, SENT, Ordering::AcqRel, Ordering::Acquire) != Err(GIVEN_UP)
    }

    /// Gives the request up. Returns whether it was never sent; then it never will be.
    fn give_up(&self) -> bool {
        self.0.compare_exchange(WAITS, GIVEN_UP, Ordering::AcqRel, Ordering::Acquire).is_ok()
    }

    pub(super) fn was_sent(&self) -> bool {
        self.0.load(Ordering::Acquire) == SENT
    }
}

impl Proposer {
    pub(super) fn channel(counters: Arc<Counters>) -> (Self, mpsc::Receiver<Submission>) {
        let (submissions, incoming) = mpsc::channel(WAITING_MAX);
        let room = Arc::new(Semaphore::new(WAITING_BYTES_MAX));
        (Self { room, submissions, counters }, incoming)
    }

    /// How much of [`WAITING_BYTES_MAX`] is taken.
    pub(crate) fn waiting_bytes(&self) -> usize {
        WAITING_BYTES_MAX - self.room.available_permits()
    }

    /// Takes a place in the order of this node's requests: whatever is submitted later is decided later. The
    /// deadline also applies to the outcome. A request that is not droppable is sent even if its caller has gone
    /// by then, since others may be based on it.
    pub(crate) async fn submit(
        &self,
        request: Request,
        is_droppable: bool,
        deadline: Instant,
    ) -> Result<Submitted<'_>, WriteError> {
        let counters = &*self.counters;
        let began = runtime::now();
        let overloaded = || count(counters, WriteError::Overloaded { waiting: WAITING_MAX });
        let (bytes, limit) = (request.bytes() as u64, REQUEST_BYTES_MAX as u64);
        if bytes > limit {
            return Err(count(counters, Rejection::RequestTooLarge { bytes, limit }.into()));
        }
        let bytes = request.room_bytes().clamp(REQUEST_BYTES_MIN, WAITING_BYTES_MAX) as u32;
        let room = match Arc::clone(&self.room).try_acquire_many_owned(bytes) {
            Ok(room) => room,
            Err(_) => {
                let room = runtime::until(deadline, Arc::clone(&self.room).acquire_many_owned(bytes)).await;
                room.ok_or_else(overloaded)?.map_err(|_| WriteError::Stopped)?
            }
        };
        let (reply, outcome) = oneshot::channel();
        let state = Arc::new(SendState::default());
        let submission = Submission {
            request,
            reply,
            state: Arc::clone(&state),
            is_droppable,
            deadline,
            _room: Some(room),
        };
        self.submissions.try_send(submission).map_err(|_| WriteError::Stopped)?;
        Ok(Submitted { outcome, state, deadline, began, counters })
    }
}

/// A request that has its place in the order.
pub(crate) struct Submitted<'p> {
    outcome: oneshot::Receiver<Result<Committed, WriteError>>,
    state: Arc<SendState>,
    deadline: Instant,
    began: Instant,
    counters: &'p Counters,
}

impl Submitted<'_> {
    /// Waits until the write is applied on this node, or certainly will not be.
    ///
    /// # Cancel safety
    ///
    /// A dropped future may or may not have written.
    pub(crate) async fn outcome(self) -> Result<Committed, WriteError> {
        let counters = self.counters;
        let outcome = match runtime::until(self.deadline, self.outcome).await {
            Some(Ok(outcome)) => outcome,
            // The replica stopped, or time ran out, with the request on its way.
            Some(Err(_)) if !self.state.give_up() => Err(unknown("this node stopped before the answer came")),
            None if !self.state.give_up() => Err(unknown("no answer came before the deadline")),
            Some(Err(_)) => Err(WriteError::Stopped),
            None => Err(WriteError::NoLeader),
        };
        let committed = outcome.map_err(|error| count(counters, error))?;
        counters.writes_committed.add(1);
        counters.write_times.note(runtime::now() - self.began);
        Ok(committed)
    }

    /// As [`outcome`](Self::outcome), but a request that was sent by its deadline gets `extension` more for its answer.
    pub(crate) async fn outcome_after_deadline(
        mut self,
        extension: Duration,
    ) -> Result<Committed, WriteError> {
        // The proposer keeps its own copy of the deadline, and fails the request if it comes to send the request later.
        self.deadline += extension;
        self.outcome().await
    }
}

/// Counts a write that has failed.
fn count(counters: &Counters, error: WriteError) -> WriteError {
    let outcome = match &error {
        WriteError::Rejected(Rejection::Conflict { .. }) => &counters.writes_conflicted,
        WriteError::Unknown { .. } => &counters.writes_unknown,
        WriteError::Overloaded { .. } => &counters.writes_overloaded,
        WriteError::NoLeader | WriteError::Stopped => &counters.writes_without_quorum,
        _ => &counters.writes_rejected,
    };
    outcome.add(1);
    error
}

pub(super) fn unknown(why: &str) -> WriteError {
    WriteError::Unknown { why: why.to_owned() }
}

#[cfg(test)]
mod tests {
    use tabularaft_store::LogIndex;

    use super::*;
    use crate::engine::write::Op;

    #[tokio::test(start_paused = true)]
    async fn an_extension_lets_a_late_answer_arrive_and_does_not_delay_the_sending() {
        let (proposer, mut submissions) = Proposer::channel(Arc::default());
        let deadline = runtime::after(Duration::from_secs(5));
        let submitted = proposer.submit(Request::one(Op::Nothing), true, deadline).await.unwrap();

        let leader = async {
            let submission = submissions.recv().await.unwrap();
            assert_eq!(submission.deadline, deadline);
            assert!(submission.state.mark_sent());
            runtime::sleep(Duration::from_secs(20)).await;
            let _ = submission.reply.send(Ok(Committed { index: LogIndex(7), results: Vec::new() }));
        };
        let (outcome, ()) = tokio::join!(submitted.outcome_after_deadline(Duration::from_secs(30)), leader);

        assert_eq!(outcome.unwrap().index, LogIndex(7));
    }
}
